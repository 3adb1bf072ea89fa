/**
 * Converts the keys and values of records to and from JSON, with the schemas of a schema registry. The conversion runs in a child process
 * (the decoder), which gets many records in one call.
 */

import type { Clock } from "../../base/clock.ts";
import { tryParseJson } from "../../base/text/json.ts";
import { escapeControls, keepTrouble, mistake, nonRetryable, Trouble } from "../../base/trouble.ts";
import { describeAmbiguity, isLikelyId, pickMessage } from "../../schema/chosen-schema.ts";
import { type SchemaSource, type SchemaType, UNKNOWN_FIELDS_MARK } from "../../schema/schema.ts";
import type { Converted, SchemaDecoder } from "../../schema/schema-decoder.ts";
import {
  type Header,
  prefixSchemaId,
  type RecordPart,
  readSchemaId,
  SCHEMA_ID_HEADERS,
  type SchemaId,
  splitSchemaId,
} from "../../schema/wire-format.ts";
import { decodeInternal, hasInternalFormat } from "../records/internal-decoders.ts";
import { RegistryRefusal } from "./answers.ts";
import type { RegistryClient, VersionName } from "./registry-client.ts";
import { type LoadedSchema, makeCache, SchemaCache } from "./schema-cache.ts";

export interface CodedRecord {
  readonly key: Uint8Array | null;
  readonly value: Uint8Array | null;
  readonly headers: readonly Header[];
}

export type Decoded =
  /**
   * The key or value was decoded, and `json` is valid JSON on one line. `id` is the schema's id, or its GUID if the registry has no id for
   * it. The type "INTERNAL" is for the records of internal topics such as __consumer_offsets, which have no id.
   */
  | {
      readonly kind: "decoded";
      readonly json: string;
      /** Set if the bytes have Protobuf fields that the schema lacks. `json` leaves them out. */
      readonly hasUnknownFields?: true;
      readonly id: SchemaId | undefined;
      readonly type: SchemaType | "INTERNAL";
      readonly chosen?: ChosenSchema;
    }
  /** The key or value is null, or names no schema. */
  | { readonly kind: "plain" }
  /** Decoding has failed. `outage` is set if the registry or the decoder is at fault, so that the record itself may be valid. */
  | {
      readonly kind: "problem";
      readonly problem: string;
      readonly id: SchemaId | undefined;
      readonly outage?: Trouble;
      /**
       * Set if the registry lacks the record's schema or one that it references. It is also set if the id was not looked up, because too
       * many other ids of these records were unknown.
       */
      readonly isSchemaUnknown?: true;
      readonly chosen?: ChosenSchema;
    };

/** The subject, version and Protobuf message with which the user wants to decode keys or values that carry no schema id. */
export interface SubjectChoice {
  readonly subject: string;
  readonly version: VersionName;
  readonly message: string | undefined;
}

/**
 * A schema that the user has chosen by subject and version. A decoding result includes it if the record was decoded with this schema, and
 * not by a schema id in the record.
 */
export interface ChosenSchema extends SubjectChoice {
  readonly version: number;
  readonly id: number;
  readonly source: SchemaSource;
}

/** Selects a schema by version or by id. With an id, `subject` only selects the registry context. */
export type SchemaChoice = { readonly subject: string; readonly version: VersionName } | { readonly subject: string; readonly id: number };

export interface RecordEncoder {
  readonly id: number;
  readonly type: SchemaType;
  /** Encodes each JSON text. Each result begins with the schema id. Rejects with a Trouble if the decoder fails. */
  encode(texts: readonly string[]): Promise<Converted<Uint8Array>[]>;
}

interface Group {
  readonly indexes: number[];
  readonly payloads: Uint8Array[];
}

const PLAIN: Decoded = { kind: "plain" };
/**
 * A JSON Schema that accepts everything. It is used for decoding in place of a record's own JSON Schema, because JSON is shown without
 * validation anyway. This avoids parsing the real schema, which could fail if it was imported.
 */
const ANY_JSON: SchemaSource = { type: "JSON", text: "true", references: [] };
/**
 * After this many unknown schema ids, one call of `decode` stops asking the registry. Binary data without a schema can look as if it began
 * with an id, and then every record has a different one.
 */
const MAX_MISSES_OF_A_CALL = 32;
/** After a schema could not be read from the registry, it is not requested again for this long. */
const FAILURE_KEPT_MS = 10_000;
/**
 * The most records and bytes that are sent to the decoder, the child process that converts records, in one call. They keep the call far
 * below that process's limits on time and output size.
 */
const MAX_RECORDS_OF_A_SLICE = 2_000;
const MAX_BYTES_OF_A_SLICE = 2 * 1024 ** 2;

const TOO_MANY_MISSES = nonRetryable(
  "schema-invalid",
  `it was not looked up, because ${MAX_MISSES_OF_A_CALL} other ids of these records are unknown`,
);

function isOutage(trouble: Trouble): boolean {
  if (trouble instanceof RegistryRefusal) return trouble.retryable || trouble.status === 401 || trouble.errorCode === 404;
  return !["schema-invalid", "schema-too-costly", "invalid-subject"].includes(trouble.code);
}

function isMiss(trouble: Trouble): boolean {
  return trouble === TOO_MANY_MISSES || ["schema-not-found", "subject-not-found", "version-not-found"].includes(trouble.code);
}

function toProblem(id: SchemaId, trouble: Trouble): Decoded {
  const problem = `schema ${id}: ${trouble.message}`;
  return { kind: "problem", id, problem, ...(isOutage(trouble) && { outage: trouble }), ...(isMiss(trouble) && { isSchemaUnknown: true }) };
}

/**
 * Returns whether this key or value probably has a schema but could not be decoded. A search through the records has then missed its
 * content. A decoding failure alone does not prove that there is a schema, because numbers and other binary data can begin like a schema
 * id.
 */
export function isUndecoded(result: Decoded, bytes: Uint8Array | null): boolean {
  if (result.kind !== "problem" || bytes === null) return false;
  const named = readSchemaId(bytes);
  if (named !== result.id || named === undefined) return true;
  if (typeof named !== "number") return result.outage !== undefined;
  return named > 0 && (result.outage !== undefined || (isLikelyId(named) && bytes.length !== 8));
}

const nameVersion = ({ subject, version }: SubjectChoice): string => `version ${version} of ${escapeControls(subject)}`;

function toChosenProblem(chosen: ChosenSchema, problem: string, outage?: Trouble): Decoded {
  return { kind: "problem", id: undefined, chosen, problem: `${nameVersion(chosen)}: ${problem}`, ...(outage && { outage }) };
}

function toJson(text: string): { json: string; hasUnknownFields?: true } {
  return text.endsWith(UNKNOWN_FIELDS_MARK) ? { json: text.trimEnd(), hasUnknownFields: true } : { json: text };
}

function fromInternal(result: Converted<string> | undefined): Decoded {
  if (result === undefined) return PLAIN;
  return "value" in result
    ? { kind: "decoded", json: result.value, id: undefined, type: "INTERNAL" }
    : { kind: "problem", id: undefined, ...result };
}

async function convertInSlices<Input extends { readonly length: number }, Output>(
  inputs: readonly Input[],
  convert: (slice: readonly Input[]) => Promise<readonly Output[]>,
): Promise<Output[]> {
  const outputs: Output[] = [];
  for (let start = 0, end = 0; start < inputs.length; start = end) {
    for (let size = 0; end < inputs.length && end - start < MAX_RECORDS_OF_A_SLICE && size < MAX_BYTES_OF_A_SLICE; end++) {
      size += inputs[end]!.length;
    }
    outputs.push(...(await convert(inputs.slice(start, end))));
  }
  return outputs;
}

/**
 * Decodes and encodes records for one user. It must not be shared, because it caches schemas that were read with that user's permissions.
 */
export class RecordCodec {
  readonly #registry: RegistryClient;
  readonly #schemas: SchemaCache;
  readonly #getDecoder: () => SchemaDecoder;
  readonly #clock: Pick<Clock, "monotonicMs">;
  readonly #failures = makeCache<{ readonly trouble: Trouble; readonly atMs: number }>();

  constructor(registry: RegistryClient, getDecoder: () => SchemaDecoder, clock: Pick<Clock, "monotonicMs">) {
    this.#registry = registry;
    this.#schemas = new SchemaCache(registry);
    this.#getDecoder = getDecoder;
    this.#clock = clock;
  }

  /**
   * Decodes the keys or the values of `records` to JSON, and returns one result for each record. It never rejects, and reports failures in
   * the results. The records' bytes must not be changed or reused until the promise has resolved.
   */
  async decode(topic: string, part: RecordPart, records: readonly CodedRecord[], chosen?: ChosenSchema): Promise<Decoded[]> {
    if (hasInternalFormat(topic)) return records.map((record) => fromInternal(decodeInternal(topic, part, record)));
    return chosen === undefined ? this.#decodeByIds(topic, part, records) : this.#decodeByChoice(topic, part, records, chosen);
  }

  /**
   * Loads the schema that the user has chosen for decoding records without a schema id. Rejects with a Trouble if it cannot be read, or if
   * it lacks the chosen Protobuf message.
   */
  async choose(topic: string, choice: SubjectChoice): Promise<ChosenSchema> {
    const reject = (message: string) => mistake("invalid-subject", message);
    if (hasInternalFormat(topic)) throw reject(`the records of ${topic} have Kafka's own format, so no subject applies`);
    const found = await this.#registry.readVersion(choice.subject, choice.version);
    const chosen = { ...choice, version: found.version, id: found.id, source: await this.#schemas.resolve(found.subject, found) };
    const { type } = chosen.source;
    if (type !== "PROTOBUF" && choice.message !== undefined)
      throw reject(`only Protobuf has messages, and ${nameVersion(chosen)} is ${type}`);
    if (type !== "PROTOBUF") return chosen;
    const picked = pickMessage(await this.#getDecoder().listNames(chosen.source), choice.message);
    if ("problem" in picked) throw reject(`${nameVersion(chosen)} ${escapeControls(picked.problem)}`);
    return { ...chosen, message: picked.name };
  }

  /**
   * Decodes records with the subject that the user has chosen. `schema/chosen-schema.ts` has the rules for records that also seem to have a
   * schema id.
   */
  async #decodeByChoice(topic: string, part: RecordPart, records: readonly CodedRecord[], chosen: ChosenSchema): Promise<Decoded[]> {
    const hasHeader = ({ headers }: CodedRecord) => headers.findLast(({ key }) => key === SCHEMA_ID_HEADERS[part])?.value != null;
    const tried = records.flatMap((record, index) => (record[part] === null || hasHeader(record) ? [] : [{ index, data: record[part] }]));
    const payloads = tried.map(({ data }) => data);
    const converted = await this.#convert(chosen.source, payloads, chosen.message).catch(keepTrouble);
    const byChoice = new Map(
      tried.map(({ index }, at): [number, Decoded] => {
        if (converted instanceof Trouble)
          return [index, toChosenProblem(chosen, converted.message, isOutage(converted) ? converted : undefined)];
        const result = converted[at]!;
        if ("problem" in result) return [index, toChosenProblem(chosen, result.problem)];
        return [index, { kind: "decoded", ...toJson(result.value), id: chosen.id, type: chosen.source.type, chosen }];
      }),
    );
    const needsLookup = (record: CodedRecord, index: number) =>
      byChoice.get(index)?.kind !== "decoded" || isLikelyId(readSchemaId(record[part]!));
    const named = records.map((record, index) => (needsLookup(record, index) ? record : { ...record, [part]: null }));
    return (await this.#decodeByIds(topic, part, named)).map((byId, index) => {
      const plain = byChoice.get(index);
      if (plain === undefined || byId.kind === "plain") return plain ?? byId;
      if (byId.kind === "decoded") return plain.kind === "decoded" ? toChosenProblem(chosen, describeAmbiguity(byId.id!)) : byId;
      if (byId.outage !== undefined) return byId;
      // If the chosen schema does not fit and the record has a plausible schema id, both errors are reported. The schema with that id may
      // be deleted, or the user may not be allowed to read it.
      if (plain.kind !== "problem" || !isLikelyId(byId.id)) return plain;
      return { ...byId, ...plain, problem: `${plain.problem} By its id, ${byId.problem}` };
    });
  }

  async #decodeByIds(topic: string, part: RecordPart, records: readonly CodedRecord[]): Promise<Decoded[]> {
    const groups = new Map<SchemaId, Group>();
    const results = records.map((record, index): Decoded => {
      const data = record[part];
      const split = data === null ? undefined : splitSchemaId(part, data, record.headers);
      if (split === "bad-header") return { kind: "problem", id: undefined, problem: `the header ${SCHEMA_ID_HEADERS[part]} holds no id` };
      if (split === undefined) return PLAIN;
      const group = groups.getOrInsertComputed(split.id, () => ({ indexes: [], payloads: [] }));
      group.indexes.push(index);
      group.payloads.push(split.payload);
      return PLAIN;
    });
    const subject = `${topic}-${part}`;
    let misses = 0;
    /**
     * Set once this call stops asking the schema registry, because the registry is failing or too many schema ids were unknown. The
     * remaining ids get this error.
     */
    let refusal: Trouble | undefined;
    for (const [id, { indexes, payloads }] of [...groups].sort(([, left], [, right]) => right.indexes.length - left.indexes.length)) {
      let schema = this.#schemas.tryGet(id, subject) ?? this.#tryGetFailure(id, subject) ?? refusal;
      if (schema === undefined) {
        schema = await this.#schemas.read(id, subject).catch(keepTrouble);
        if (schema instanceof Trouble) {
          this.#failures.set(`${id} ${subject}`, { trouble: schema, atMs: this.#clock.monotonicMs() }, schema.message.length);
          if (isOutage(schema)) refusal = schema;
          else if (++misses >= MAX_MISSES_OF_A_CALL) refusal = TOO_MANY_MISSES;
        }
      }
      const decoded = schema instanceof Trouble ? schema : await this.#decodeGroup(id, schema, payloads).catch(keepTrouble);
      for (const [at, index] of indexes.entries()) results[index] = decoded instanceof Trouble ? toProblem(id, decoded) : decoded[at]!;
    }
    return results;
  }

  /**
   * Loads a schema, and returns an encoder that converts JSON to records of that schema. For Protobuf, `messageName` selects the message
   * type. Rejects with a Trouble.
   */
  async openEncoder(choice: SchemaChoice, messageName?: string): Promise<RecordEncoder> {
    const { id, source } = await this.#readChosen(choice);
    const encode = async (texts: readonly string[]): Promise<Converted<Uint8Array>[]> => {
      const results = await convertInSlices(texts, (slice) => this.#getDecoder().encode(source, slice, messageName));
      return results.map((result) => ("value" in result ? { value: prefixSchemaId(id, result.value) } : result));
    };
    return { id, type: source.type, encode };
  }

  /** Returns an example record as JSON text, for a person to fill in. Rejects with a Trouble. */
  async makeExample(choice: SchemaChoice, messageName?: string): Promise<string> {
    return this.#getDecoder().makeExample((await this.#readChosen(choice)).source, messageName);
  }

  async #readChosen(choice: SchemaChoice): Promise<{ readonly id: number; readonly source: SchemaSource }> {
    if ("id" in choice) return { id: choice.id, source: (await this.#schemas.read(choice.id, choice.subject)).source };
    const found = await this.#registry.readVersion(choice.subject, choice.version);
    return { id: found.id, source: await this.#schemas.resolve(found.subject, found) };
  }

  #tryGetFailure(id: SchemaId, subject: string): Trouble | undefined {
    const failure = this.#failures.get(`${id} ${subject}`);
    return failure !== undefined && this.#clock.monotonicMs() - failure.atMs < FAILURE_KEPT_MS ? failure.trouble : undefined;
  }

  async #decodeGroup(named: SchemaId, schema: LoadedSchema, payloads: readonly Uint8Array[]): Promise<Decoded[]> {
    const { source, id = named } = schema;
    return (await this.#convert(source, payloads)).map((result) =>
      "value" in result
        ? { kind: "decoded", ...toJson(result.value), id, type: source.type }
        : { kind: "problem", id, problem: `schema ${id}: ${result.problem}` },
    );
  }

  async #convert(source: SchemaSource, payloads: readonly Uint8Array[], messageName?: string): Promise<Converted<string>[]> {
    const results = await convertInSlices(payloads, (slice) =>
      this.#getDecoder().decode(source.type === "JSON" ? ANY_JSON : source, slice, messageName),
    );
    // The decoder's output is checked to be valid JSON. That child process parses untrusted data, and callers embed its text in their own
    // JSON without escaping.
    return results.map((result) =>
      "value" in result && tryParseJson(result.value) === undefined ? { problem: "the decoder gave no JSON" } : result,
    );
  }
}
