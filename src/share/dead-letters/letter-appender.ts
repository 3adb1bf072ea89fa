/**
 * Appends a share group's dead letters to a partition of its dead-letter topic, on whichever broker leads it. That leader builds the record
 * batches, because the defaults of topic configs can differ between brokers.
 */

import type { Clock } from "../../base/clock.ts";
import type { Crc32c } from "../../base/crc32c.ts";
import { BATCH_HEADROOM_BYTES, buildPlainBatch, inBatches, type PlainRecord, recordBytes } from "../../coordinator/plain-batch.ts";
import type { ClusterMetadata } from "../../metadata/cluster-metadata.ts";
import { type BatchRules, type CheckedBatch, type Decompress, validateFramedBatch } from "../../partition/batch/batch-validation.ts";
import type { Compress } from "../../partition/batch/record-content.ts";
import { PartitionLog } from "../../partition/partition-log.ts";
import type { PartitionRegistry } from "../../partition/partition-registry.ts";
import type { TopicRulesCache } from "../../partition/topic-rules.ts";
import { peerCall } from "../../peer/peer-call.ts";
import type { PeerNetwork } from "../../peer/peer-network.ts";
import type { TenantLookup } from "../../security/tenant-lookup.ts";
import type { Storage } from "../../storage/storage.ts";
import type { Reservation } from "../../storage/types.ts";
import { type Letter, type LetterSource, toLetterRecord } from "./letter-records.ts";
import { type LetterTarget, notNow, takesLetters } from "./letter-targets.ts";

/**
 * Writes a batch of dead letters to a dead-letter topic that is a cluster link's mirror topic, by forwarding it over the link. Resolves
 * with undefined when the batch is durable in the mirror topic, and otherwise with the reason for the failure.
 */
export type ForwardLetters = (topicName: string, log: PartitionLog, batch: CheckedBatch) => Promise<string | undefined>;

export interface LetterAppenderOptions {
  readonly nodeId: number;
  readonly clock: Clock;
  readonly metadata: Pick<ClusterMetadata, "image" | "readOn">;
  readonly tenants: TenantLookup;
  readonly peers: Pick<PeerNetwork, "request" | "handle">;
  readonly partitions: PartitionRegistry;
  readonly storage: Storage;
  readonly topicRules: TopicRulesCache;
  readonly crc32c: Crc32c;
  readonly decompress: Decompress;
  /** Compresses a batch of dead letters. If it is absent, they stay uncompressed, whatever the topic's `compression.type` is. */
  readonly compress?: Compress | undefined;
}

export interface LetterBundle {
  readonly target: LetterTarget;
  readonly source: LetterSource;
  readonly letters: readonly Letter[];
}

/**
 * What happened to one record for the dead-letter topic. With "headers", its key and value were too large, so only the headers were
 * written. With "no-key" and "too-large", the topic cannot accept the record.
 */
export type LetterFate = "whole" | "headers" | "no-key" | "too-large";

/**
 * The request that asks another broker to append dead letters to a partition that it leads. The reply says what happened to each record, in
 * the order of the request. It is sent when the records are durable.
 */
export const DEAD_LETTERS = peerCall<LetterBundle, readonly LetterFate[]>("dead-letters");

const ANSWER_WITHIN_MS = 30_000;
/**
 * The longest time that a write of dead letters waits for space in the WAL. It is below `ANSWER_WITHIN_MS`, so the write fails before the
 * broker that requested it times out and retries.
 */
const ROOM_WITHIN_MS = 10_000;

export class LetterAppender {
  forward: ForwardLetters = async () => "it is a copy that a cluster link writes";
  readonly #options: LetterAppenderOptions;

  constructor(options: LetterAppenderOptions) {
    this.#options = options;
    options.peers.handle(DEAD_LETTERS, (_from, bundle) => this.#appendHere(bundle));
  }

  /**
   * Appends dead letters to their partition, here or at its leader. Rejects with a Trouble on a failure, after which some of them may have
   * been appended.
   */
  async append(bundle: LetterBundle): Promise<readonly LetterFate[]> {
    const { metadata, peers, nodeId } = this.#options;
    const owner = metadata.image.getPartition(bundle.target.topicId, bundle.target.partition)?.ownerNodeId ?? -1;
    if (owner < 0) throw notNow("the partition of the dead-letter topic has no leader");
    return owner === nodeId ? this.#appendHere(bundle) : peers.request(owner, DEAD_LETTERS, bundle, ANSWER_WITHIN_MS);
  }

  async #appendHere({ target: { topicId, partition }, source, letters }: LetterBundle): Promise<readonly LetterFate[]> {
    const { metadata, partitions, storage, topicRules, clock, crc32c } = this.#options;
    if (metadata.image.getPartition(topicId, partition) === undefined) await metadata.readOn();
    const log = await partitions.open(topicId, partition);
    const topic = metadata.image.getTopicById(topicId);
    if (!(log instanceof PartitionLog) || topic === undefined) throw notNow("the partition of the dead-letter topic has moved");
    if (!takesLetters(topic)) throw notNow(`the settings of topic ${topic.name} have changed`);
    const rules = topicRules.get(topic);
    const namePrefix = this.#options.tenants.findNamePrefix(source.groupId);
    const fitted = letters.map((letter) => fitLetter(toLetterRecord(source, letter, namePrefix), rules));
    const records = fitted.flatMap(({ record }) => record ?? []);
    for (const together of inBatches(records, rules.maxMessageBytes)) {
      const nowMs = clock.latestWallMs();
      const { bytes } = buildPlainBatch(together, nowMs, crc32c);
      const context = { ...this.#options, nowMs, topicName: topic.name, partition, isZstdAllowed: true };
      // The batch is compressed with the topic's codec. Incompressible records can grow beyond `max.message.bytes` by that, and are then
      // written uncompressed.
      let batch = validateFramedBatch(bytes, rules, context);
      if (batch.kind === "refused") batch = validateFramedBatch(bytes, rules, { ...context, compress: undefined });
      if (batch.kind === "refused") throw notNow(batch.message);
      if (log.isCopy) {
        const reason = await this.forward(topic.name, log, batch);
        if (reason !== undefined) throw notNow(`the dead-letter topic ${topic.name} accepts no records now: ${reason}`);
      } else await this.#appendBatch(log, batch);
    }
    await storage.whenDurable();
    return fitted.map(({ fate }) => fate);
  }

  async #appendBatch(log: PartitionLog, batch: CheckedBatch): Promise<void> {
    const { storage, clock } = this.#options;
    const reservation = storage.tryReserve(batch.bytes.length, 1) ?? (await this.#reserve(batch.bytes.length));
    const outcome = log.append(batch, reservation, clock.latestWallMs());
    reservation.release();
    if (outcome.kind !== "appended") throw notNow("the partition of the dead-letter topic is moving");
  }

  async #reserve(sizeBytes: number): Promise<Reservation> {
    const { storage, clock } = this.#options;
    const waiting = new AbortController();
    const timer = clock.schedule(ROOM_WITHIN_MS, () => waiting.abort(notNow("the WAL is full")));
    try {
      return await storage.reserve(sizeBytes, 1, waiting.signal);
    } finally {
      timer.cancel();
    }
  }
}

function fitLetter(whole: PlainRecord, rules: BatchRules): { readonly fate: LetterFate; readonly record?: PlainRecord } {
  const fits = (record: PlainRecord): boolean => BATCH_HEADROOM_BYTES + recordBytes(record) <= rules.maxMessageBytes;
  const record = fits(whole) ? whole : { ...whole, key: null, value: null };
  if (!fits(record)) return { fate: "too-large" };
  if (rules.isCompacted && record.key === null) return { fate: "no-key" };
  return { fate: record === whole ? "whole" : "headers", record };
}
