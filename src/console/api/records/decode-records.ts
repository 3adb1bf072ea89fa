/**
 * Decodes the records of one HTTP read by their schemas, with the user's permissions. A slow registry or decoder delays the read only
 * briefly. The affected records then carry an error message instead of their JSON.
 */

import { keepTrouble, Trouble } from "../../../base/trouble.ts";
import { withDeadline } from "../../../base/waits/deadline.ts";
import {
  type ChosenSchema,
  type CodedRecord,
  type Decoded,
  RecordCodec,
  type SubjectChoice,
} from "../../../client/registry/record-codec.ts";
import { RegistryClient } from "../../../client/registry/registry-client.ts";
import { answerError, RegistryErrorCodes } from "../../../protocol/registry-request.ts";
import { type RecordPart, splitSchemaId } from "../../../schema/wire-format.ts";
import { ApiProblem } from "../problems.ts";
import { askAsUser } from "../schemas/user-registry.ts";
import type { UserScope } from "../scope.ts";
import type { OneRecordQuery } from "./record-schemas.ts";

export const RECORDS_AT_ONCE = 500;
const REGISTRY_WITHIN_MS = 2000;
const DECODED_WITHIN_MS = 5000;
/**
 * How long an HTTP read caches the schemas from the schema registry. A long-running response then fetches them again, because the user's
 * permissions may have changed.
 */
const SCHEMAS_KEPT_MS = 10_000;
/** The maximum characters of JSON that one call of `decode` produces. A few bytes can decode to megabytes. */
const MAX_CHARACTERS = 32 * 1024 ** 2;
/** What is charged while the decoder works. It is one process, so only a few results can arrive before their true size is charged. */
const RESERVED_BYTES = MAX_CHARACTERS / 2;

export interface DecodedParts {
  readonly key: Decoded;
  readonly value: Decoded;
}

type ByPart<Value> = Readonly<Partial<Record<RecordPart, Value | undefined>>>;

interface Opened {
  readonly codec: RecordCodec;
  readonly chosen: Promise<ByPart<ChosenSchema | Trouble>>;
  readonly sinceMs: number;
}

const SLOW_REGISTRY = answerError(RegistryErrorCodes.TIMEOUT, `The schema registry did not respond within ${REGISTRY_WITHIN_MS} ms.`);
const LATE = `decoding took more than ${DECODED_WITHIN_MS} ms`;
const FULL = "the decoded records are too large for one response; request fewer";

function readChoice(query: OneRecordQuery, part: RecordPart): SubjectChoice | undefined {
  const [subject, version, message] = [query[`${part}Subject`], query[`${part}Version`], query[`${part}Message`]];
  if ((subject ?? version ?? message) === undefined) return undefined;
  const reject = (text: string) => new ApiProblem(400, "invalid-subject", text, { field: `${part}Subject` });
  if (subject === undefined) throw reject(`${part}Version and ${part}Message need ${part}Subject`);
  if (query.decode !== "true") throw reject(`${part}Subject needs decode=true`);
  return { subject, version: version ?? "latest", message };
}

function failPart(record: CodedRecord, part: RecordPart, outage: Trouble): Decoded {
  return record[part] === null ? { kind: "plain" } : { kind: "problem", problem: outage.message, outage, id: undefined };
}

function giveUp(record: CodedRecord, outage: Trouble, choices: ByPart<SubjectChoice>): DecodedParts {
  const toDecoded = (part: RecordPart): Decoded => {
    if (choices[part] !== undefined) return failPart(record, part, outage);
    const split = record[part] === null ? undefined : splitSchemaId(part, record[part], record.headers);
    return split === undefined
      ? { kind: "plain" }
      : { kind: "problem", problem: outage.message, outage, id: split === "bad-header" ? undefined : split.id };
  };
  return { key: toDecoded("key"), value: toDecoded("value") };
}

export class RecordDecoding {
  readonly #scope: UserScope;
  readonly #topic: string;
  readonly #choices: ByPart<SubjectChoice>;
  #kept: Opened | undefined;

  constructor(scope: UserScope, topic: string, choices: ByPart<SubjectChoice> = {}) {
    this.#scope = scope;
    this.#topic = topic;
    this.#choices = choices;
  }

  /** Creates the decoder for the records of one HTTP read. Rejects if the query names a schema registry subject that cannot be used. */
  static async open(scope: UserScope, topic: string, query: OneRecordQuery): Promise<RecordDecoding> {
    const choices = { key: readChoice(query, "key"), value: readChoice(query, "value") };
    const decoding = new RecordDecoding(scope, topic, choices);
    if ((choices.key ?? choices.value) === undefined) return decoding;
    const failure = Object.values(await decoding.#open().chosen).find((each) => each instanceof Trouble);
    if (failure !== undefined) throw failure;
    return decoding;
  }

  /** Returns whether the query names a subject for the key or value (`part`). That part is then decoded even if it has no schema id. */
  hasSubject(part: RecordPart): boolean {
    return this.#choices[part] !== undefined;
  }

  /**
   * Decodes the key and the value of each record by their schemas. It never rejects. A key or value that cannot be decoded gets a result
   * that describes the problem.
   */
  async decode(records: readonly CodedRecord[]): Promise<DecodedParts[]> {
    const { clock } = this.#scope.services;
    const { memory } = this.#scope.user;
    const refusal = records.length === 0 ? undefined : await memory.reserve("decoded", RESERVED_BYTES)?.catch(keepTrouble);
    if (refusal !== undefined) return records.map((record) => giveUp(record, refusal, this.#choices));
    const { codec, chosen } = this.#open();
    const decodePart = async (part: RecordPart, some: readonly CodedRecord[]): Promise<Decoded[]> => {
      const schema = (await chosen)[part];
      return schema instanceof Trouble
        ? some.map((record) => failPart(record, part, schema))
        : codec.decode(this.#topic, part, some, schema);
    };
    const endMs = clock.monotonicMs() + DECODED_WITHIN_MS;
    const results: DecodedParts[] = [];
    let characters = 0;
    while (results.length < records.length && characters <= MAX_CHARACTERS) {
      const some = records.slice(results.length, results.length + RECORDS_AT_ONCE);
      const both = Promise.all([decodePart("key", some), decodePart("value", some)]);
      const [keys, values] = (await withDeadline(clock, Math.max(1, Math.ceil(endMs - clock.monotonicMs())), both)) ?? [];
      if (keys === undefined || values === undefined) break;
      for (let at = 0; at < some.length && characters <= MAX_CHARACTERS; at++) {
        const parts = { key: keys[at]!, value: values[at]! };
        for (const part of Object.values(parts)) characters += part.kind === "decoded" ? part.json.length : 0;
        results.push(parts);
      }
    }
    memory.hold("decoded", 2 * characters);
    const outage = new Trouble({ code: "not-decoded", message: characters > MAX_CHARACTERS ? FULL : LATE, retryable: true });
    return records.map((record, index) => results[index] ?? giveUp(record, outage, this.#choices));
  }

  #open(): Opened {
    const { services } = this.#scope;
    const { clock } = services;
    if (this.#kept === undefined || clock.monotonicMs() - this.#kept.sinceMs > SCHEMAS_KEPT_MS) {
      const ask = askAsUser(this.#scope);
      const registry = new RegistryClient((request) => withDeadline(clock, REGISTRY_WITHIN_MS, ask(request), () => SLOW_REGISTRY));
      const codec = new RecordCodec(registry, () => services.getSchemaDecoder(), clock);
      const choose = (choice: SubjectChoice | undefined) => choice && codec.choose(this.#topic, choice).catch(keepTrouble);
      const chosen = Promise.all([choose(this.#choices.key), choose(this.#choices.value)]).then(([key, value]) => ({ key, value }));
      this.#kept = { codec, chosen, sinceMs: clock.monotonicMs() };
    }
    return this.#kept;
  }
}
