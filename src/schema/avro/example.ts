/** Makes an example record of an Avro schema. It shows every field, so a union takes a branch other than null where it can. */
import { type ExactJson, ExactNumber } from "../exact-json.ts";
import { MAX_EXAMPLE_VALUES } from "../limits.ts";
import { tryGetBytesNotation, tryGetTimeNotation } from "./logical-types.ts";
import { type AvroType, type Branch, getBranchName, type RecordType } from "./model.ts";

const ZERO = new ExactNumber("0");
const UUID = "00000000-0000-0000-0000-000000000000";

export function makeExample(root: AvroType): ExactJson {
  const open = new Set<RecordType>();
  let valuesLeft = MAX_EXAMPLE_VALUES;

  /**
   * Makes an example value of a type. Returns undefined for a record that is nested inside itself, or once the example has
   * `MAX_EXAMPLE_VALUES` values.
   */
  const tryMake = (type: AvroType): ExactJson | undefined => {
    if (type.kind === "null") return null;
    if (valuesLeft-- <= 0) return undefined;
    if (type.kind === "union") {
      const others = type.branches.filter(({ kind }) => kind !== "null");
      for (const branch of others) {
        const value = tryMake(branch);
        if (value !== undefined) return others.length === 1 ? value : new Map([[getBranchName(branch), value]]);
      }
      return others.length < type.branches.length ? null : undefined;
    }
    if ("element" in type) {
      const item = tryMake(type.element);
      const items = item === undefined ? [] : [item];
      return type.kind === "array" ? items : new Map(items.map((each) => ["key", each]));
    }
    if (type.kind !== "record") return makeScalar(type);
    if (open.has(type)) return undefined;
    open.add(type);
    const members = new Map([...type.fields].map(([name, field]) => [name, tryMake(field.type) ?? null]));
    open.delete(type);
    return members;
  };
  return tryMake(root) ?? null;
}

function makeScalar(type: Branch): ExactJson {
  const time = tryGetTimeNotation(type);
  if (time !== undefined) return time.example;
  const shownAs = tryGetBytesNotation(type)?.shownAs;
  if (shownAs === "object") return new Map(["months", "days", "milliseconds"].map((name) => [name, ZERO]));
  if (shownAs !== undefined) return shownAs === "number" ? ZERO : UUID;
  if (type.kind === "enum") return type.symbols[0] ?? "";
  if (type.kind === "fixed") return "0".repeat(Math.min(type.size, MAX_EXAMPLE_VALUES));
  if (type.kind === "string" || type.kind === "bytes") return type.properties.get("logicalType") === "uuid" ? UUID : "";
  return type.kind === "boolean" ? false : ZERO;
}
