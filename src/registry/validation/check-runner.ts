/** Validates produced values against their schemas, in a child process. `schema/decoder/batch-checker.ts` has the protocol. */
import type { Clock } from "../../base/clock.ts";
import { BoundedMap } from "../../base/collections/bounded-map.ts";
import { LruCache } from "../../base/collections/lru-cache.ts";
import type { Decompress } from "../../partition/batch/record-content.ts";
import { DecodeError } from "../../protocol/codec-error.ts";
import { asBuffer } from "../../schema/avro/binary.ts";
import { type BatchResult, type Fault, LATEST } from "../../schema/decoder/batch-checker.ts";
import { encodeFailure } from "../../schema/decoder/format-runner.ts";
import { makeValueCheck } from "../../schema/decoder/formats.ts";
import { type CheckTask, decodeRequest, encodeAnswer } from "../../schema/decoder/frames.ts";
import { SchemaError, type SchemaSource } from "../../schema/schema.ts";
import type { ValueCheck } from "../../schema/value-check.ts";
import { measureSchemaId, SCHEMA_ID_HEADERS, type SchemaId } from "../../schema/wire-format.ts";
import { openRecords, visitIds } from "./record-ids.ts";

/** The limits for validating one produced batch: its distinct schema ids, the invalid records reported, and the length of each message. */
const MAX_IDS = 1_000;
const MAX_FAULTS = 100;
const MAX_MESSAGE_CHARACTERS = 1_000;
const MAX_KNOWN_IDS = 100_000;
const MAX_CACHED_SCHEMAS = 2_000;
/** The size limit of the cache, in characters of schema text. A parsed schema can be 70 times larger. */
const MAX_CACHED_CHARACTERS = 2 * 1024 ** 2;

export class CheckRunner {
  readonly #decompress: Decompress;
  readonly #clock: Pick<Clock, "monotonicMs">;
  readonly #write: (response: Buffer) => void;
  /**
   * Maps a scope and a schema id to the hash of the schema. A request's `scope` names the topic, and changes every 30 s so that ids are
   * resolved again. Compiled schemas are cached by hash (`#checks`), so a new scope does not compile them again.
   */
  readonly #digests = new BoundedMap<string, string>(MAX_KNOWN_IDS);
  readonly #checks = new LruCache<ValueCheck>(MAX_CACHED_CHARACTERS, { maxEntries: MAX_CACHED_SCHEMAS });

  constructor(decompress: Decompress, clock: Pick<Clock, "monotonicMs">, write: (response: Buffer) => void) {
    this.#decompress = decompress;
    this.#clock = clock;
    this.#write = write;
  }

  run(request: Buffer): void {
    const startMs = this.#clock.monotonicMs();
    const { task, schemas, records } = decodeRequest(request);
    const { scope, ids } = task as CheckTask;
    try {
      // Keep the schemas that came with this request in a map of their own, because the cache may be too small for all schemas of one
      // batch.
      const sent = new Map<SchemaId, ValueCheck>();
      for (const [index, id] of ids.entries()) {
        sent.set(id, this.#learn(`${scope} ${id}`, schemas[index]!));
        this.#write(encodeAnswer("parsed"));
      }
      const result = this.#check(records[0]!, (id) => sent.get(id) ?? this.#checks.get(this.#digests.get(`${scope} ${id}`) ?? ""));
      this.#write(encodeAnswer("value", JSON.stringify({ ...result, usedMs: this.#clock.monotonicMs() - startMs } satisfies BatchResult)));
    } catch (error) {
      // The broker has already decompressed this batch once. So a decoding error here can only mean that this process is out of memory.
      this.#write(error instanceof DecodeError ? encodeAnswer("exhausted") : encodeFailure(error));
    }
  }

  #learn(key: string, response: string): ValueCheck {
    const digest = Bun.SHA256.hash(response, "base64");
    let check = this.#checks.get(digest);
    if (check === undefined) {
      const { source }: { source?: SchemaSource } = JSON.parse(response);
      check = source === undefined ? () => {} : makeValueCheck(source);
      this.#checks.set(digest, check, Math.min(response.length, MAX_CACHED_CHARACTERS / 2));
    }
    this.#digests.set(key, digest);
    return check;
  }

  #check(batch: Buffer, findCheck: (id: SchemaId) => ValueCheck | undefined): Omit<BatchResult, "usedMs"> {
    const records = openRecords(batch, this.#decompress);
    const bytes = asBuffer(records.bytes);
    const seen = new Map<SchemaId, { readonly index: number; readonly check: ValueCheck | undefined }>();
    const faults: Fault[] = [];
    let lacksSchema = false;
    let blamesLatest = false;
    const addFault = (...[index, message, ...mismatched]: Fault): void => {
      if (faults.length < MAX_FAULTS && faults.at(-1)?.[0] !== index)
        faults.push([index, message.slice(0, MAX_MESSAGE_CHARACTERS), ...mismatched]);
    };
    visitIds(records, "value", (named, index, isInHeader, { valueAt, valueLength }, at, length) => {
      if (named === undefined && isInHeader) return addFault(index, `The header ${SCHEMA_ID_HEADERS.value} holds no schema id.`);
      const id = named ?? LATEST;
      if (!seen.has(id)) {
        if (seen.size >= MAX_IDS) return addFault(index, `The batch has more than ${MAX_IDS} schema ids.`);
        seen.set(id, { index, check: findCheck(id) });
      }
      const { check } = seen.get(id)!;
      lacksSchema ||= check === undefined;
      if (lacksSchema || faults.length >= MAX_FAULTS) return;
      const restAt = named === undefined ? at : at + measureSchemaId(named);
      const valueEnd = valueAt + valueLength;
      try {
        if (!isInHeader) check!(bytes, restAt, valueEnd);
        else if (restAt === at + length) check!(bytes, valueAt, valueEnd);
        else {
          // For Protobuf, the header has the message indexes after the schema id. They belong in front of the value.
          const payload = Buffer.concat([bytes.subarray(restAt, at + length), bytes.subarray(valueAt, valueEnd)]);
          check!(payload, 0, payload.length);
        }
      } catch (error) {
        if (!(error instanceof SchemaError)) throw error;
        blamesLatest ||= named === undefined;
        const schema = named === undefined ? "has no schema id, and does not match the latest JSON Schema" : `does not match schema ${id}`;
        addFault(index, `The value ${schema}. ${error.message}`, id);
      }
    });
    if (lacksSchema) return { needs: [...seen].map(([id, { index }]) => [id, index]), faults: [], blamesLatest: false };
    return { needs: [], faults, blamesLatest };
  }
}
