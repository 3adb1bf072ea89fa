/**
 * Implements `weir.schema.check`: fetches the schemas of a produced batch from the registry, and has a child process validate the values.
 *
 * - A schema can cause a batch to be rejected only if the batch names its id, or if the schema was fetched after the batch arrived. So a
 *   newly registered latest version takes effect at once.
 * - A permanent deletion of a schema clears the caches. Other changes may go unnoticed for a while, because this process and the child each
 *   cache a schema for `REFRESH_MS`.
 * - A cached schema stays in use while the registry is unavailable.
 *
 * `api/produce/schema-demands.ts` calls this file, `id-route.ts` serves the schemas at the leader of `_schemas`, and `check-runner.ts` is
 * the child process.
 */
import { LruCache } from "../../base/collections/lru-cache.ts";
import { Trouble } from "../../base/trouble.ts";
import { withDeadline } from "../../base/waits/deadline.ts";
import { SCHEMAS_TOPIC } from "../../config/topics/topic-names.ts";
import { getRegistryNote } from "../../metadata/registry-notes.ts";
import type { BatchRefusal } from "../../partition/batch/batch-validation.ts";
import type { SchemaDemand } from "../../partition/topic-rules.ts";
import { RegistryErrorCodes } from "../../protocol/registry-request.ts";
import { BatchChecker, type BatchResult, LATEST } from "../../schema/decoder/batch-checker.ts";
import type { DecoderParts } from "../../schema/decoder/dispatcher.ts";
import type { SchemaId } from "../../schema/wire-format.ts";
import { type BatchCheckOptions, RECONFIRM_WITHIN_MS, REFRESH_MS, refuseBatch, type TryAgain } from "./batch-check.ts";
import { IdLookups, LOOKUP_TIMEOUT_MS, type Verdict } from "./id-lookups.ts";

export type ValueChecksOptions = Omit<BatchCheckOptions, "decompress"> & DecoderParts;

export interface ValueVerdict {
  /** The rejection of the batch, or the reason why it cannot be checked now. It is undefined if all values match their schemas. */
  readonly found: BatchRefusal | TryAgain | undefined;
  /** The time that the child process has used. */
  readonly usedMs: number;
}

/** The longest time that a batch waits for the validation of its values. The wait holds up all requests of the producer's connection. */
const MAX_WAIT_MS = 5_000;
/**
 * The maximum number of requests to the validating child process for one batch. The first request carries no schemas. The second carries
 * those that the child has reported missing. If values fail against the cached latest schema, the third carries a freshly read one. One
 * more is allowed in case the child is restarted in between.
 */
const MAX_ROUNDS = 4;
const MAX_CACHED_BYTES = 32 * 1024 ** 2;
const MAX_BATCH_SCHEMA_BYTES = 16 * 1024 ** 2;
const ENTRY_BYTES = 300;
const NO_BODY = new Uint8Array();
/** The schema registry's error codes for which a produced batch is rejected. After any other error, the producer is told to retry. */
const LASTING: readonly unknown[] = [
  RegistryErrorCodes.SCHEMA_NOT_FOUND,
  RegistryErrorCodes.INVALID_SCHEMA,
  RegistryErrorCodes.SCHEMA_TOO_LARGE,
  RegistryErrorCodes.TOO_LARGE,
];

const tryAgain = (why: string): TryAgain => ({ kind: "unavailable", message: `The values cannot be checked now. ${why}` });
const refuseRecord = (batchIndex: number, message: string): BatchRefusal => refuseBatch([{ batchIndex, message }]);

function refuseWhole(why: string): BatchRefusal {
  return { kind: "refused", reason: "invalid-record", stage: "records", message: `The values cannot be checked. ${why}`, recordErrors: [] };
}

export class ValueChecks {
  readonly #options: ValueChecksOptions;
  readonly #checker: BatchChecker;
  readonly #lookUps: IdLookups;
  /** The cache of schemas. The registry's responses are kept unparsed, because one may have megabytes. */
  readonly #schemas = new LruCache<{ readonly schema: Buffer; readMs: number }>(MAX_CACHED_BYTES);

  constructor(options: ValueChecksOptions) {
    this.#options = options;
    this.#checker = new BatchChecker(options);
    this.#lookUps = new IdLookups(options.clock, (demand, id) => this.#read(demand, id));
  }

  get waitingBytes(): number {
    return this.#checker.waitingBytes;
  }

  /** Validates the batch's values against their schemas. `batch` must have passed `validateFramedBatch`. Rejects only for a bug. */
  async check(batch: Uint8Array, demand: SchemaDemand, timeoutMs = MAX_WAIT_MS): Promise<ValueVerdict> {
    const { clock, limits } = this.#options;
    const startMs = clock.monotonicMs();
    const deadlineMs = startMs + Math.min(timeoutMs, MAX_WAIT_MS);
    const sent = new Map<SchemaId, Buffer>();
    let usedMs = 0;
    const end = (found: ValueVerdict["found"]): ValueVerdict => ({ found, usedMs });
    let isLatestFresh = false;
    try {
      for (let round = 0; round < MAX_ROUNDS; round++) {
        const scope = `${Math.floor(startMs / REFRESH_MS)} ${this.#getScope(demand)}`;
        const pending = this.#checker.check(
          { verb: "check", topic: demand.topicName, scope, ids: [...sent.keys()] },
          [...sent.values()],
          batch,
        );
        const result = await withDeadline(clock, Math.max(0, deadlineMs - clock.monotonicMs()), pending.result);
        if (result === undefined) {
          pending.abandon();
          return end(tryAgain("The checker process has not responded in time."));
        }
        if ("problem" in result) {
          usedMs += Math.min(clock.monotonicMs() - startMs, limits.timeoutMs);
          return end(refuseWhole(result.problem));
        }
        const { needs, faults, blamesLatest } = result.value;
        usedMs += result.value.usedMs;
        if (needs.length === 0 && faults.length === 0) return end(undefined);
        if (needs.length === 0 && (isLatestFresh || !blamesLatest)) {
          const [, , mismatched] = faults[0]!;
          const recordErrors = faults.map(([batchIndex, message]) => ({ batchIndex, message }));
          return end(refuseBatch(recordErrors, mismatched === LATEST ? null : mismatched));
        }
        const isRecheck = needs.length === 0;
        const failure = await this.#gather(demand, isRecheck ? [[LATEST, faults[0]![0]]] : needs, sent, deadlineMs, isRecheck);
        if (failure !== undefined) return end(failure);
        isLatestFresh ||= isRecheck;
      }
    } catch (error) {
      if (!(error instanceof Trouble)) throw error;
      return end(error.retryable ? tryAgain(error.message) : refuseWhole(error.message));
    }
    return end(tryAgain("The checker process was replaced."));
  }

  /**
   * Fetches the schemas that the child process needs, and adds them to `sent`. It stops at the first schema that does not exist, so a batch
   * with bad ids costs only one failed look-up.
   */
  async #gather(
    demand: SchemaDemand,
    needs: BatchResult["needs"],
    sent: Map<SchemaId, Buffer>,
    deadlineMs: number,
    skipsCache: boolean,
  ): Promise<ValueVerdict["found"]> {
    const { clock } = this.#options;
    let sizeBytes = 0;
    for (const [id, index] of needs) {
      if (sent.has(id) && !skipsCache) continue;
      const cached = skipsCache ? undefined : this.#schemas.get(`${this.#getScope(demand)} ${id}`);
      const nowMs = clock.monotonicMs();
      let schema = cached?.schema;
      if (cached === undefined || nowMs - cached.readMs >= REFRESH_MS) {
        const verdict = await this.#lookUps.lookUp(
          demand,
          id,
          Math.min(deadlineMs - nowMs, cached ? RECONFIRM_WITHIN_MS : LOOKUP_TIMEOUT_MS),
        );
        if (verdict.kind === "refused") return refuseRecord(index, verdict.message);
        if (verdict.kind === "accepted") schema = verdict.schema;
        else if (cached === undefined) return tryAgain(verdict.message);
        else cached.readMs = nowMs;
      }
      sent.set(id, schema!);
      sizeBytes += schema!.length;
      if (sizeBytes > MAX_BATCH_SCHEMA_BYTES)
        return refuseWhole(`The schemas of the batch have more than ${MAX_BATCH_SCHEMA_BYTES} bytes.`);
    }
    return undefined;
  }

  #getScope({ scope }: SchemaDemand): string {
    const { image } = this.#options.metadata;
    return `${image.getTopic(SCHEMAS_TOPIC)?.topicId} ${getRegistryNote(image, "purges")} ${scope}`;
  }

  async #read(demand: SchemaDemand, id: SchemaId): Promise<Verdict> {
    const { registry, clock, lookUps } = this.#options;
    // Build the cache key before the request. If a schema is permanently deleted meanwhile, the outdated response is then cached under a
    // key that is no longer used.
    const key = `${this.#getScope(demand)} ${id}`;
    const readMs = clock.monotonicMs();
    lookUps.add(1);
    const query = new URLSearchParams({ topic: demand.topicName, part: demand.part, strategy: demand.strategy, check: "true" });
    const { status, body } = await registry.ask({ method: "GET", target: `/validation/${id}/source?${query}`, body: NO_BODY }, "broker");
    const response = Buffer.from(body);
    if (status === 200) {
      this.#schemas.set(key, { schema: response, readMs }, ENTRY_BYTES + key.length + response.length);
      return { kind: "accepted", schema: response };
    }
    const { error_code: code, message = "" }: { error_code?: number; message?: string } = JSON.parse(response.toString());
    if (!LASTING.includes(code)) return { kind: "unavailable", message: `The schema registry has responded with ${status}: ${message}` };
    this.#schemas.delete(key);
    if (id !== LATEST) return { kind: "refused", message };
    return { kind: "refused", message: `The value has no schema id. ${message} Write it with a serializer for a schema registry.` };
  }
}
