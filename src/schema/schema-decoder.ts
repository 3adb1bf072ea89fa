/**
 * The interface of the decoder, a child process that parses the schemas and records of users. Its methods are those of `SchemaFormat`.
 *
 * Each rejects with a `Trouble` error:
 * - "schema-invalid": a schema does not parse. The message says why.
 * - "schema-too-costly": the work has exceeded the limit of time or memory.
 * - "decoder-unavailable" (retryable): the process cannot be started, or too much work is waiting.
 */
import type {
  Dialect,
  Direction,
  EntityTags,
  Incompatibility,
  MapPositions,
  Policy,
  SchemaForm,
  SchemaSource,
  TagChange,
} from "./schema.ts";

/** The result of decoding or encoding one record: the converted value, or a message that says why it failed. */
export type Converted<Value> = { readonly value: Value } | { readonly problem: string };

export interface SchemaDecoder {
  print(schema: SchemaSource, form: SchemaForm): Promise<string>;
  /** Returns the incompatibilities of the newer schema with the older one. Both must have the same type, such as Avro. */
  compare(newer: SchemaSource, older: SchemaSource, direction: Direction, policy?: Policy): Promise<readonly Incompatibility[]>;
  listNames(schema: SchemaSource): Promise<readonly string[]>;
  /** Returns the names of the fields of the outermost record. */
  listFields(schema: SchemaSource): Promise<readonly string[]>;
  locateMaps(schema: SchemaSource): Promise<MapPositions>;
  listTags(schema: SchemaSource): Promise<readonly EntityTags[]>;
  /** Returns the text of the changed schema. */
  changeTags(schema: SchemaSource, changes: readonly TagChange[]): Promise<string>;
  /**
   * Decodes payloads to JSON text. A record that is invalid, or exceeds the time or memory limit, gets a `problem` and does not affect the
   * others.
   */
  decode(schema: SchemaSource, payloads: readonly Uint8Array[], messageName?: string): Promise<readonly Converted<string>[]>;
  encode(
    schema: SchemaSource,
    texts: readonly string[],
    messageName?: string,
    dialect?: Dialect,
  ): Promise<readonly Converted<Uint8Array>[]>;
  makeExample(schema: SchemaSource, messageName?: string): Promise<string>;
  /** Ends the child process. Calls in progress and later calls reject. */
  close(): void;
}
