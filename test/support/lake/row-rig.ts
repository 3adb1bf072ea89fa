/** A row builder with a registry in memory, and a catalog that accepts each wanted schema and renumbers it. */
import { strict as assert } from "node:assert";
import type { TableMode } from "../../../src/config/table-config.ts";
import { findEvolutionError } from "../../../src/schema/columns/check-evolution.ts";
import { printType } from "../../../src/schema/columns/print-type.ts";
import type { Field, TableSchema } from "../../../src/schema/columns/table-schema.ts";
import type { SchemaSource, SchemaType } from "../../../src/schema/schema.ts";
import { prefixSchemaId, type SchemaId } from "../../../src/schema/wire-format.ts";
import { createRowBuilder } from "../../../src/table/rows/create-row-builder.ts";
import { FIRST_SCHEMA, KAFKA_OPERATION, KAFKA_SOURCE_TIMESTAMP, KAFKA_VALUE_TYPE } from "../../../src/table/rows/kafka-columns.ts";
import type { FoundSchema, RecordView, RowBuilder, RowOutcome } from "../../../src/table/rows/row-builder.ts";
import { assembleRows } from "./assemble-rows.ts";
import type { Row } from "./readers.ts";

type Part = Uint8Array | string | null;

const KAFKA_COLUMNS = [...FIRST_SCHEMA.fields.map(({ name }) => name), KAFKA_VALUE_TYPE, KAFKA_OPERATION, KAFKA_SOURCE_TIMESTAMP];
const isOwn = (name: string): boolean => !KAFKA_COLUMNS.includes(name);

export interface Sent {
  readonly key?: Part;
  readonly value?: Part;
  readonly headers?: readonly (readonly [Part, Part])[];
  readonly timestampMs?: number;
  readonly offset?: number;
}

/** Each part has other bytes before and behind it, which a walk must not read. */
export function toRecordView({ key = null, value = null, headers = [], timestampMs = 0, offset = 0 }: Sent): RecordView {
  const gap = Buffer.from('1"}]\0\0');
  const chunks: Uint8Array[] = [gap];
  let length = gap.length;
  const bounds = [key, value, ...headers.flat()].flatMap((part) => {
    if (part === null) return [-1, -1];
    const bytes = Buffer.from(part);
    chunks.push(bytes, gap);
    length += bytes.length + gap.length;
    return [length - gap.length - bytes.length, length - gap.length];
  });
  const [keyStart, keyEnd, valueStart, valueEnd] = bounds as [number, number, number, number];
  const place = { bytes: Buffer.concat(chunks), partition: 3, offset, timestampMs, keyStart, keyEnd, valueStart, valueEnd };
  return { ...place, headerCount: headers.length, headerBounds: Int32Array.from(bounds.slice(4)) };
}

export class RowRig {
  schema = FIRST_SCHEMA;
  builder: RowBuilder;
  /** By id, and under "key" and "value" the latest JSON Schema. */
  readonly registry = new Map<SchemaId, FoundSchema>();
  readonly questions: string[] = [];
  commitCount = 0;
  readonly #mode: TableMode;
  #rows: Row[] = [];

  constructor(mode: TableMode = "append") {
    this.#mode = mode;
    this.builder = this.#createBuilder();
  }

  /** Returns the function that puts its id before a payload. */
  register(
    type: SchemaType,
    schema: string | object,
    references: SchemaSource["references"] = [],
  ): (payload: Uint8Array | string) => Uint8Array {
    const id = this.registry.size + 1;
    this.registry.set(id, { source: { type, text: typeof schema === "string" ? schema : JSON.stringify(schema), references } });
    return (payload) => prefixSchemaId(id, Buffer.from(payload));
  }

  /** Fails if the record is not accepted after one commit. */
  send(sent: Sent): Exclude<RowOutcome, TableSchema> {
    const record = toRecordView(sent);
    const first = this.builder.add(record);
    if (typeof first === "string") return first;
    this.commit(first);
    const second = this.builder.add(record);
    assert(typeof second === "string", "the record wants columns again");
    return second;
  }

  commit(wanted: TableSchema): void {
    const text = JSON.stringify(wanted);
    assert.equal(findEvolutionError(this.schema, JSON.parse(text)), undefined);
    this.#flush();
    let id = 5000 * ++this.commitCount;
    this.schema = JSON.parse(text, (key, value) => (/^(?:element-|key-|value-)?id$/.test(key) ? id-- : value));
    this.builder = this.#createBuilder();
  }

  /** Those since the last call, each with the columns that the table had then. */
  takeRows(): Row[] {
    this.#flush();
    return this.#rows.splice(0);
  }

  /** The row without the `_kafka_*` columns. `raw` and `error` are there if those two columns are not null. */
  convert(value: Part, key: Part = null): Row {
    this.send({ key, value });
    return toShortRow(this.takeRows().at(-1)!);
  }

  /** Those that the schemas of keys and values have added. */
  get ownFields(): readonly Field[] {
    return this.schema.fields.filter(({ name }) => isOwn(name));
  }

  /** Of `ownFields`, by name. */
  get types(): Record<string, string> {
    return Object.fromEntries(this.ownFields.map(({ name, type }) => [name, printType(type)]));
  }

  #flush(): void {
    this.#rows = this.#rows.concat(assembleRows(this.schema, this.builder.takeRowGroup()));
  }

  #createBuilder(): RowBuilder {
    return createRowBuilder({
      mode: this.#mode,
      schema: this.schema,
      findSchema: (part, id) => {
        this.questions.push(`${part} ${id}`);
        return this.registry.get(id ?? part) ?? (id === undefined ? undefined : { refusal: `Schema id ${id} is not registered.` });
      },
    });
  }
}

export function toShortRow(row: Row): Row {
  const own = Object.entries(row).filter(([name]) => isOwn(name));
  return {
    ...Object.fromEntries(own),
    ...(row._kafka_value !== null && { raw: true }),
    ...(row._kafka_error !== null && { error: row._kafka_error }),
  };
}
