/**
 * Checks at the partition leader that each record of a produced batch has the id of a schema that is registered under its topic's subject.
 *
 * Confirmed ids are cached. A permanent deletion of a schema is recorded in the metadata log, and clears the cache at once. A soft
 * deletion, a changed alias and the changes of another registry are not recorded there. So each id is also confirmed again after 30 s. If
 * the registry does not respond then, the id stays accepted.
 *
 * `api/produce/schema-demands.ts` calls this check, and `id-route.ts` answers its look-ups at the leader of `_schemas`.
 */
import type { Clock } from "../../base/clock.ts";
import { SCHEMAS_TOPIC } from "../../config/topics/topic-names.ts";
import type { ClusterMetadata } from "../../metadata/cluster-metadata.ts";
import { getRegistryNote } from "../../metadata/registry-notes.ts";
import type { BatchRefusal, Decompress, RecordError } from "../../partition/batch/batch-validation.ts";
import type { SchemaDemand, UnverifiedId } from "../../partition/topic-rules.ts";
import { SCHEMA_ID_HEADERS, type SchemaId } from "../../schema/wire-format.ts";
import type { Counter } from "../../telemetry/telemetry.ts";
import type { RegistryPort } from "../registry.ts";
import { AcceptedIds } from "./accepted-ids.ts";
import { IdLookups, LOOKUP_TIMEOUT_MS, type Verdict } from "./id-lookups.ts";
import { type Records, useRecords, visitIds } from "./record-ids.ts";

export interface BatchCheckOptions {
  readonly registry: RegistryPort;
  readonly metadata: Pick<ClusterMetadata, "image">;
  readonly clock: Clock;
  readonly decompress: Decompress;
  readonly lookUps: Counter;
}

export interface TryAgain {
  readonly kind: "unavailable";
  readonly message: string;
}

/**
 * If a produced batch has a schema id that the registry last confirmed longer ago than this, the id is confirmed again in the background.
 */
export const REFRESH_MS = 30_000;
/**
 * The maximum age of the registry's confirmation of a schema id. Ids in use are refreshed sooner. A batch with an id that was confirmed
 * longer ago waits for a new confirmation.
 */
const TRUSTED_MS = 60_000;
export const RECONFIRM_WITHIN_MS = 500;
/**
 * The maximum number of schema ids that are looked up for one batch. A batch with more gets a retriable error. The producer's retry finds
 * these ids cached, and continues with the next ones.
 */
const MAX_UNVERIFIED = 1_000;
const MAX_RECORD_ERRORS = 1_000;
const NO_BODY = new Uint8Array();
const ACCEPTED: Verdict = { kind: "accepted" };

export class BatchCheck {
  readonly #options: BatchCheckOptions;
  readonly #lookUps: IdLookups;
  #accepted = new AcceptedIds();
  /**
   * The cache `#accepted` is valid only while these two values stay the same: the topic id of `_schemas`, and the number of permanent
   * schema deletions.
   */
  #topicId: string | undefined;
  #purges = 0;

  constructor(options: BatchCheckOptions) {
    this.#options = options;
    this.#lookUps = new IdLookups(options.clock, (demand, id) => this.#ask(demand, id));
  }

  get cachedCount(): number {
    return this.#accepted.size;
  }

  /**
   * Checks a batch against the cache. Returns undefined if all its schema ids are known to be registered, a rejection if a record has no
   * id, and otherwise the ids to look up. `batch` must have passed `validateFramedBatch`.
   */
  check(batch: Uint8Array, demands: readonly SchemaDemand[]): BatchRefusal | readonly UnverifiedId[] | undefined {
    return useRecords(batch, this.#options.decompress, (records) => this.#checkRecords(records, demands));
  }

  #checkRecords(records: Records, demands: readonly SchemaDemand[]): BatchRefusal | readonly UnverifiedId[] | undefined {
    const accepted = this.#getAccepted();
    const nowMs = this.#options.clock.monotonicMs();
    const unverified: UnverifiedId[] = [];
    const aging: UnverifiedId[] = [];
    for (const demand of demands) {
      let last: SchemaId | undefined;
      let listed: Set<SchemaId> | undefined;
      let lacksId = false;
      visitIds(records, demand.part, (id) => {
        lacksId ||= id === undefined;
        if (id === undefined || id === last) return;
        last = id;
        const ageMs = nowMs - (accepted.getConfirmedMs(demand, id) ?? Number.NEGATIVE_INFINITY);
        if (ageMs < REFRESH_MS || listed?.has(id) === true || unverified.length > MAX_UNVERIFIED) return;
        listed ??= new Set();
        listed.add(id);
        (ageMs < TRUSTED_MS ? aging : unverified).push({ demand, id });
      });
      if (lacksId) return refuseRecords(records, demand, undefined, (isInHeader) => describeMissing(demand, isInHeader));
    }
    for (const { demand, id } of aging) void this.#lookUps.enqueue(demand, id);
    return unverified.length === 0 ? undefined : unverified;
  }

  /**
   * Asks the registry about the batch's uncached schema ids. Returns undefined if all are registered, and otherwise a rejection or a
   * retriable error. It stops at the first id that is not registered, so a bad batch costs one look-up. Never rejects.
   */
  async confirm(batch: Uint8Array, unverified: readonly UnverifiedId[], timeoutMs: number): Promise<BatchRefusal | TryAgain | undefined> {
    const { clock, decompress } = this.#options;
    const deadlineMs = clock.monotonicMs() + Math.min(timeoutMs, LOOKUP_TIMEOUT_MS);
    const reconfirmByMs = Math.min(deadlineMs, clock.monotonicMs() + RECONFIRM_WITHIN_MS);
    for (const { demand, id } of unverified) {
      const wasAccepted = (): boolean => this.#getAccepted().getConfirmedMs(demand, id) !== undefined;
      const verdict = await this.#lookUps.lookUp(demand, id, (wasAccepted() ? reconfirmByMs : deadlineMs) - clock.monotonicMs());
      if (verdict.kind === "accepted") continue;
      if (verdict.kind === "refused")
        return useRecords(batch, decompress, (records) => refuseRecords(records, demand, id, () => verdict.message));
      if (!wasAccepted()) return { kind: "unavailable", message: `Schema id ${id} cannot be checked now. ${verdict.message}` };
      // The registry is unavailable, so a schema id that it has confirmed earlier stays accepted. The cache records it as confirmed 30 s
      // ago. Later batches then do not wait for the registry, but still start a look-up in the background.
      this.#accepted.set(demand, id, clock.monotonicMs() - REFRESH_MS);
    }
    if (unverified.length <= MAX_UNVERIFIED) return undefined;
    return { kind: "unavailable", message: `The batch has more than ${MAX_UNVERIFIED} schema ids that were not checked before.` };
  }

  #getAccepted(): AcceptedIds {
    const { image } = this.#options.metadata;
    const topicId = image.getTopic(SCHEMAS_TOPIC)?.topicId;
    const purges = getRegistryNote(image, "purges");
    if (topicId === this.#topicId && purges === this.#purges) return this.#accepted;
    this.#topicId = topicId;
    this.#purges = purges;
    this.#accepted = new AcceptedIds();
    return this.#accepted;
  }

  async #ask(demand: SchemaDemand, id: SchemaId): Promise<Verdict> {
    const { registry, clock, lookUps } = this.#options;
    // Get the cache object before the look-up. A permanent deletion of a schema replaces that object. So if one happens during the look-up,
    // the outdated response goes into the old cache, which is no longer used.
    const accepted = this.#getAccepted();
    const askedMs = clock.monotonicMs();
    if (askedMs - (accepted.getConfirmedMs(demand, id) ?? Number.NEGATIVE_INFINITY) < REFRESH_MS) return ACCEPTED;
    lookUps.add(1);
    const query = new URLSearchParams({ topic: demand.topicName, part: demand.part, strategy: demand.strategy });
    const { status, body } = await registry.ask({ method: "GET", target: `/validation/${id}?${query}`, body: NO_BODY }, "broker");
    const { refusal, message = "" }: { refusal?: string; message?: string } = JSON.parse(Buffer.from(body).toString());
    if (status !== 200) return { kind: "unavailable", message: `The schema registry has responded with ${status}: ${message}` };
    if (refusal === undefined) accepted.set(demand, id, askedMs);
    else accepted.delete(demand, id);
    return refusal === undefined ? ACCEPTED : { kind: "refused", message: refusal };
  }
}

function describeMissing({ topicName, part }: SchemaDemand, isInHeader: boolean): string {
  const found = isInHeader ? `The header ${SCHEMA_ID_HEADERS[part]} holds no schema id` : `The ${part} does not begin with a schema id`;
  return `${found}, and topic ${topicName} has confluent.${part}.schema.validation=true. Write it with a serializer for a schema registry.`;
}

/** Builds the rejection of a batch, with an error for each record whose schema id is `refused`. */
function refuseRecords(
  records: Records,
  { part }: SchemaDemand,
  refused: SchemaId | undefined,
  describe: (isInHeader: boolean) => string,
): BatchRefusal {
  const recordErrors: RecordError[] = [];
  visitIds(records, part, (id, batchIndex, isInHeader) => {
    if (id !== refused || recordErrors.length >= MAX_RECORD_ERRORS || recordErrors.at(-1)?.batchIndex === batchIndex) return;
    recordErrors.push({ batchIndex, message: describe(isInHeader) });
  });
  return refuseBatch(recordErrors);
}

/**
 * Builds the rejection of a batch from the errors of its records. There must be at least one error. If the first error is a value that does
 * not match its schema, `mismatched` is that schema's id, or null for the latest schema.
 */
export function refuseBatch(recordErrors: readonly RecordError[], mismatched?: SchemaId | null): BatchRefusal {
  const { batchIndex, message } = recordErrors[0]!;
  return {
    kind: "refused",
    reason: "invalid-record",
    stage: "records",
    message: `Record ${batchIndex} of the batch is invalid. ${message}`,
    recordErrors,
    cause: mismatched === undefined ? { kind: "schema-rejected", detail: message } : { kind: "value-mismatch", schemaId: mismatched },
  };
}
