/** The path to a value within an Avro record, for the errors of the decoder and the encoder. */
import { MAX_DEPTH } from "../limits.ts";
import { SchemaError } from "../schema.ts";
import { type AvroType, isNamed } from "./model.ts";
import { invalid } from "./names.ts";
import { quote } from "./wording.ts";

/** One step of a path into an Avro value: the name of a record field, the index of an array item, or the key of a map entry. */
export type Step = string | number | { readonly key: string };

export function checkDepth(path: readonly Step[]): void {
  if (path.length >= MAX_DEPTH) throw new SchemaError(`The values of the record are nested more than ${MAX_DEPTH} levels deep.`);
}

/** Creates the error for an invalid value, with a path such as Order.items[2].tags["colour"]. */
export function invalidValue(root: AvroType, path: readonly Step[], problem: string): SchemaError {
  const steps = path.map((step) => (typeof step === "string" ? `.${step}` : `[${typeof step === "number" ? step : quote(step.key)}]`));
  return invalid(`${isNamed(root) ? root.name : ""}${steps.join("")}`.replace(/^\./, ""), problem);
}
