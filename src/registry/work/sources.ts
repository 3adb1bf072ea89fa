/** Prepares stored schemas and their references for the schema parser, and maps its errors to Confluent's error codes. */
import { Trouble } from "../../base/trouble.ts";
import { MAX_REFERENCED_BYTES, MAX_REFERENCES } from "../../schema/limits.ts";
import { walkReferences } from "../../schema/references.ts";
import { SCHEMA_TYPES, type SchemaForm, type SchemaSource } from "../../schema/schema.ts";
import { quote, RegistryError } from "../registry-error.ts";
import type { RegistryState } from "../state/registry-state.ts";
import type { Reference, SchemaContent } from "../state/stored-records.ts";
import type { Asked } from "./asked.ts";

export const invalidSchema = (reason: string): RegistryError => new RegistryError("INVALID_SCHEMA", `Invalid schema: ${reason}`);

/**
 * Builds the schema parser's input from a stored schema and all schemas that it refers to. The parser will parse them leniently. Throws a
 * RegistryError.
 */
export function toSource(state: RegistryState, subject: string, { type, text, references }: SchemaContent): SchemaSource {
  const known = SCHEMA_TYPES.find((each) => each === type);
  if (known === undefined) throw invalidSchema(`the type ${quote(type)} is none of ${SCHEMA_TYPES.join(", ")}`);
  const walk = walkReferences(subject, references);
  let step = walk.next();
  while (!step.done) {
    const [from, reference] = step.value;
    const target = state.findReferenced(from, reference);
    if (target === undefined) throw missingReference(reference);
    const { content } = target;
    if (content.type !== type) throw invalidSchema(`the reference ${quote(reference.name)} has the type ${content.type}, not ${type}`);
    step = walk.next({ ...content, subject: target.subject });
  }
  if (step.value !== undefined) return { type: known, text, references: step.value, isLenient: true };
  const limits = `${MAX_REFERENCES} schemas and ${MAX_REFERENCED_BYTES} bytes`;
  throw new RegistryError("SCHEMA_TOO_LARGE", `A schema may refer to at most ${limits}, directly or indirectly.`);
}

export function missingReference({ name, subject, version }: Reference): RegistryError {
  return invalidSchema(`the reference ${quote(name)} names version ${version} of subject ${quote(subject)}, which does not exist`);
}

/**
 * Awaits a call to the schema parser. If the parser rejects the schema, that becomes the RegistryError INVALID_SCHEMA. Other errors pass
 * through.
 */
export async function askDecoder<Result>(work: Promise<Result>): Promise<Result> {
  try {
    return await work;
  } catch (error) {
    if (error instanceof Trouble && !error.retryable) throw invalidSchema(error.message);
    throw error;
  }
}

export function printSchema(asked: Asked, subject: string, content: SchemaContent, form: SchemaForm): Promise<string> {
  return askDecoder(asked.getDecoder().print(toSource(asked.state, subject, content), form));
}
