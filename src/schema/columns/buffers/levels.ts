/**
 * Derives Parquet's definition and repetition levels from the positions at which column buffers have values. A column begins with the
 * levels of its parent, and raises them where it has a value. A column without values shares its parent's arrays.
 */
import type { LeafColumn, RowGroup } from "../row-group.ts";
import type { Column } from "./column.ts";
import { BytesColumn, type FixedColumn } from "./leaves.ts";
import { ListColumn, MapColumn, StructColumn } from "./nested.ts";

/**
 * The Parquet definition and repetition levels that a parent column passes down. A child column that is null everywhere has exactly these.
 */
interface Levels {
  readonly definition: Int16Array;
  readonly repetition: Int16Array | undefined;
  /**
   * Maps the number of a list element to its index in `definition` and `repetition`. It is undefined for columns outside lists, where the
   * index is the row number.
   */
  readonly entryIndexes: Int32Array | undefined;
  readonly maxDefinition: number;
  readonly maxRepetition: number;
}

/** Converts the column buffers to a Parquet row group. The fields of `table` are all optional, and their positions are row numbers. */
export function toRowGroup(table: StructColumn, rowCount: number): RowGroup {
  const top = { definition: new Int16Array(rowCount), repetition: undefined, entryIndexes: undefined, maxDefinition: 0, maxRepetition: 0 };
  return { rowCount, leaves: table.children.flatMap((column) => listLeaves(column, top)) };
}

function listLeaves(column: Column, parent: Levels): LeafColumn[] {
  if (column instanceof ListColumn) {
    const levels = expandLists(column, parent);
    const [first, second] = column.children as [Column, Column];
    return column instanceof MapColumn ? [toLeaf(first, levels), ...listLeaves(second, levels)] : listLeaves(first, levels);
  }
  const levels = { ...parent, definition: raiseLevels(column, parent), maxDefinition: parent.maxDefinition + 1 };
  return column instanceof StructColumn ? column.children.flatMap((child) => listLeaves(child, levels)) : [toLeaf(column, levels)];
}

function toLeaf(column: Column, { definition, repetition }: Levels): LeafColumn {
  const { values } = column as FixedColumn | BytesColumn;
  return {
    definitionLevels: definition,
    repetitionLevels: repetition,
    values,
    ends: column instanceof BytesColumn ? column.ends : undefined,
  };
}

function raiseLevels({ positions, count }: Column, { definition, entryIndexes, maxDefinition }: Levels): Int16Array {
  if (count === 0) return definition;
  if (count === definition.length) return new Int16Array(count).fill(maxDefinition + 1);
  const raised = definition.slice();
  for (let index = 0; index < count; index++)
    raised[entryIndexes === undefined ? positions[index]! : entryIndexes[positions[index]!]!] = maxDefinition + 1;
  return raised;
}

/**
 * Computes the Parquet definition and repetition levels for the elements of a list column, from the levels of its parent. A non-empty list
 * gets one entry for each element. An empty or null list keeps a single entry.
 */
function expandLists(column: ListColumn, parent: Levels): Levels {
  const { positions, count } = column;
  const maxDefinition = parent.maxDefinition + 2;
  const maxRepetition = parent.maxRepetition + 1;
  const entryIndexes = new Int32Array(column.getStart(count));
  const definition = new Int16Array(parent.definition.length + entryIndexes.length);
  const repetition = new Int16Array(definition.length);
  let length = 0;
  for (let entry = 0, index = 0; entry < parent.definition.length; entry++) {
    if (parent.repetition !== undefined) repetition[length] = parent.repetition[entry]!;
    if (index === count || entry !== (parent.entryIndexes === undefined ? positions[index] : parent.entryIndexes[positions[index]!])) {
      definition[length++] = parent.definition[entry]!;
      continue;
    }
    const start = column.getStart(index);
    const end = column.getStart(++index);
    if (start === end) definition[length++] = maxDefinition - 1;
    for (let position = start; position < end; position++) {
      if (position > start) repetition[length] = maxRepetition;
      entryIndexes[position] = length;
      definition[length++] = maxDefinition;
    }
  }
  return {
    definition: definition.subarray(0, length),
    repetition: repetition.subarray(0, length),
    entryIndexes,
    maxDefinition,
    maxRepetition,
  };
}
