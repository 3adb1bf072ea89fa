/**
 * Whether the default of an Avro field fits the field's type, by the rules of Avro's Java library. The schema parser does not check this,
 * because other registries hold schemas with defaults that do not fit. Code that needs a default treats a field with an invalid default as
 * if it had no default.
 */

import type { Budget } from "../budget.ts";
import { type ExactJson, ExactNumber } from "../exact-json.ts";
import { MAX_DEPTH } from "../limits.ts";
import { isIntegerOf, isNonFiniteName } from "../numbers.ts";
import type { AvroType, Field } from "./model.ts";

export function hasValidDefault(field: Field, budget: Budget): boolean {
  return isValid(field, { budget, open: [] }, 0);
}

interface Walk {
  readonly budget: Budget;
  /** The fields whose defaults are being checked. A record's default may depend on itself, and its check would otherwise never end. */
  readonly open: readonly Field[];
}

function isValid(field: Field, { budget, open }: Walk, depth: number): boolean {
  const { type, default: value } = field;
  if (value === undefined || open.includes(field)) return false;
  if ((type.kind === "float" || type.kind === "double") && isNonFiniteName(value)) return true;
  return fits(type, value, { budget, open: [...open, field] }, depth);
}

function fits(type: AvroType, value: ExactJson, walk: Walk, depth: number): boolean {
  walk.budget.spend();
  if (depth > MAX_DEPTH) return false;
  switch (type.kind) {
    case "null":
      return value === null;
    case "boolean":
      return typeof value === "boolean";
    case "int":
      return isIntegerOf(value, 32);
    case "long":
      return isIntegerOf(value, 64);
    case "float":
    case "double":
      return value instanceof ExactNumber;
    case "string":
    case "bytes":
    case "enum":
    case "fixed":
      return typeof value === "string";
    case "array":
      return Array.isArray(value) && value.every((item) => fits(type.element, item, walk, depth + 1));
    case "map":
      return value instanceof Map && value.values().every((item) => fits(type.element, item, walk, depth + 1));
    case "union":
      return type.branches.some((branch) => fits(branch, value, walk, depth));
    case "record":
      if (!(value instanceof Map)) return false;
      return type.fields.values().every((field) => {
        const member = value.get(field.name);
        return member === undefined ? isValid(field, walk, depth + 1) : fits(field.type, member, walk, depth + 1);
      });
  }
}

/**
 * Suggests a short default value for the type, as JSON text. For a union it is a value of the first branch, as older Avro libraries demand.
 */
export function trySuggestDefault(type: AvroType): string | undefined {
  switch (type.kind) {
    case "null":
      return "null";
    case "boolean":
      return "false";
    case "int":
    case "long":
    case "float":
    case "double":
      return "0";
    case "string":
    case "bytes":
      return type.properties.get("logicalType") === "decimal" ? '"\\u0000"' : '""';
    case "enum":
      return type.symbols.length === 0 ? undefined : JSON.stringify(type.default ?? type.symbols[0]);
    case "array":
      return "[]";
    case "map":
      return "{}";
    case "union":
      return type.branches[0] && trySuggestDefault(type.branches[0]);
    case "fixed":
    case "record":
      return undefined;
  }
}
