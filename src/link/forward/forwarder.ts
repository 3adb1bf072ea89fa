/**
 * When a client produces to a topic that a cluster link copies, this forwards the batches to the source cluster. A batch is acknowledged
 * only when it has been copied back and is durable. So no promotion, link failover or broker failure loses an acknowledged batch.
 *
 * Neighbours: `api/produce/linked-produce.ts` decides what is forwarded, held or rejected. `source-routes.ts` has the connections.
 */
import type { Clock } from "../../base/clock.ts";
import { withDeadline } from "../../base/waits/deadline.ts";
import type { ClusterMetadata } from "../../metadata/cluster-metadata.ts";
import { LINKS, type Link } from "../../metadata/links/link-maps.ts";
import { PRODUCER_ID_FLOOR } from "../../metadata/maps/producer-id-floor.ts";
import { isCopy, LINKED_TOPICS, type LinkedTopic } from "../../metadata/topics/copied-topics.ts";
import type { CheckedBatch } from "../../partition/batch/batch-validation.ts";
import type { PartitionLog } from "../../partition/partition-log.ts";
import { type StreamId, type StreamKey, streamKey } from "../../storage/types.ts";
import type { Logger, Metrics } from "../../telemetry/telemetry.ts";
import type { LocalCopies } from "../link-ports.ts";
import { SOURCE_ANSWER_MS } from "../source/link-files.ts";
import { ForwardMetrics } from "./forward-metrics.ts";
import { type ForwardFailure, type ForwardOutcome, isFailure, notWritten, unknown } from "./source-answers.ts";
import type { ChannelBatch } from "./source-channel.ts";
import { SourceRoutes, type SourceRoutesOptions } from "./source-routes.ts";
import { UNKNOWN_OUTCOME_MS, UnknownOutcomes } from "./unknown-outcomes.ts";

export interface ForwarderOptions extends SourceRoutesOptions {
  readonly metadata: Pick<ClusterMetadata, "image" | "onChange">;
  readonly copies: LocalCopies;
  readonly clock: Clock;
  readonly metrics: Metrics;
  readonly logger: Logger;
}

export interface Forward {
  readonly link: Link;
  readonly entry: LinkedTopic;
  readonly topicName: string;
  readonly log: PartitionLog;
  /** The produced batch. The caller may reuse its memory once the outcome is known. */
  readonly batch: CheckedBatch;
  /** Called just before the produced batch is forwarded to the source cluster. If it returns false, the batch is not sent. */
  isWanted(): boolean;
  /** Called as soon as forwarding this batch has failed, before any later batch is sent to the source cluster. */
  onFailure(): void;
}

/**
 * The limit for the bytes of forwarded batches that wait for the source's response or to be copied back. It is checked before a request is
 * forwarded, so one request may exceed it.
 */
export const MAX_FORWARDED_BYTES = 32 * 1024 * 1024;
export const MOVE_WAIT_MS = 1_000;
/** How long a promotion waits at most for forwarded batches to finish. The link controller aborts a promotion after 10 s anyway. */
const PROMOTION_WAIT_MS = 10_000;
/**
 * The minimum time to wait for a batch that the source cluster has acknowledged to be copied back here. The wait may exceed the producer's
 * timeout, because an error would make the producer retry, and the batch could be written twice.
 */
const LEAST_COPY_WAIT_MS = 1_000;

export class Forwarder {
  /** Whether the cluster has ever had a cluster link. While this is false, Produce skips the forwarder. */
  isInUse = false;
  readonly #options: ForwarderOptions;
  readonly #routes: SourceRoutes;
  readonly #metrics: ForwardMetrics;
  readonly #unknown = new UnknownOutcomes();
  /**
   * The forwarded batches that are still in progress: the source has not responded, or the producer has no response yet. For each topic id,
   * it maps the promise of each such batch to its partition.
   */
  readonly #unfinished = new Map<string, Map<Promise<unknown>, number>>();
  readonly #moving = new Set<StreamKey>();
  #change: PromiseWithResolvers<void> | undefined;
  #bytes = 0;

  constructor(options: ForwarderOptions) {
    const { metadata, copies } = options;
    this.#options = options;
    this.#routes = new SourceRoutes(options);
    this.#metrics = new ForwardMetrics(options, (name) => LINKS.get(metadata.image, name) !== undefined);
    const follow = (): void => {
      this.isInUse ||= PRODUCER_ID_FLOOR.get(metadata.image, null) !== undefined;
      this.#tellChange();
    };
    metadata.onChange(follow);
    follow();
    copies.beforePromotion(
      (topicId) => this.#settle(topicId),
      (topicId) => this.#getDoubtMs(topicId),
    );
  }

  get isFull(): boolean {
    return this.#bytes >= MAX_FORWARDED_BYTES;
  }

  isFollowing(id: StreamId): boolean {
    return this.#options.copies.isFollowing(id);
  }

  isMoving(id: StreamId): boolean {
    return this.#moving.size > 0 && this.#moving.has(streamKey(id));
  }

  /** Resolves at the next change of the cluster metadata, or when a move of partitions to another leader has ended. */
  awaitChange(): Promise<void> {
    this.#change ??= Promise.withResolvers();
    return this.#change.promise;
  }

  /**
   * Forwards the batches of one Produce request. Their partitions must be caught up with the source. `closed` is the abort signal of the
   * client's connection, and identifies that connection. None of the returned promises rejects.
   */
  forward(forwards: readonly Forward[], closed: AbortSignal, timeoutMs: number): Promise<ForwardOutcome>[] {
    const begun = forwards.map((forward) => this.#begin(forward, timeoutMs));
    for (const [link, ofLink] of Map.groupBy(begun, ({ link }) => link)) {
      const batches = ofLink.map(({ batch }) => batch);
      this.#routes.send(link, closed, batches);
    }
    return begun.map(({ outcome }) => outcome);
  }

  /** Counts a batch that could not be forwarded at all. */
  countRefusal(link: string, topicName: string, failure: ForwardFailure): void {
    this.#metrics.count(link, topicName, failure, 0, 0);
  }

  /**
   * Prepares linked partitions for a move to another leader, by holding back newly produced batches. It waits up to 1 s for the batches
   * that are already forwarded to the source, because a producer without idempotence would send those again to the next leader. Resolves
   * with a function that releases the held batches. Returns undefined if a link copies none of the partitions.
   */
  holdForMove(partitions: readonly StreamId[]): Promise<() => void> | undefined {
    const { metadata, clock } = this.#options;
    const copies = this.isInUse ? partitions.filter(({ topicId }) => isCopy(LINKED_TOPICS.get(metadata.image, topicId))) : [];
    if (copies.length === 0) return undefined;
    for (const id of copies) this.#moving.add(streamKey(id));
    const work = copies.flatMap((id) => this.#listUnfinished(id));
    return withDeadline(clock, MOVE_WAIT_MS, Promise.all(work)).then(() => () => {
      for (const id of copies) this.#moving.delete(streamKey(id));
      this.#tellChange();
    });
  }

  /**
   * Blocks a promotion of the topic for 15 s (`UNKNOWN_OUTCOME_MS`). A former leader, or an earlier process of this broker, may have
   * forwarded batches that can still arrive at the source cluster. Once the former leader has reported the true remaining time, the caller
   * passes it to the returned function.
   */
  inheritUnknownOutcome(topicId: string): (doubtMs: number) => void {
    const key = Symbol();
    const set = (doubtMs: number): void => this.#unknown.set(topicId, key, doubtMs, this.#options.clock.monotonicMs());
    set(UNKNOWN_OUTCOME_MS);
    return set;
  }

  /**
   * Returns how much longer a batch that this broker has forwarded could still arrive at the source cluster. The partition's next leader
   * asks for this time, and delays any promotion until it has passed. If a batch still awaits its response, the time is the request timeout
   * plus 15 s (`UNKNOWN_OUTCOME_MS`).
   */
  getHandedDoubtMs(id: StreamId): number {
    return this.#listUnfinished(id).length > 0 ? SOURCE_ANSWER_MS + UNKNOWN_OUTCOME_MS : this.#getDoubtMs(id.topicId);
  }

  close(): void {
    this.#routes.close();
  }

  #getDoubtMs(topicId: string): number {
    return this.#unknown.getLeftMs(topicId, this.#options.clock.monotonicMs());
  }

  #listUnfinished({ topicId, partition }: StreamId): Promise<unknown>[] {
    return [...(this.#unfinished.get(topicId) ?? [])].flatMap(([done, of]) => (of === partition ? [done] : []));
  }

  #tellChange(): void {
    this.#change?.resolve();
    this.#change = undefined;
  }

  /**
   * Waits until the topic's forwarded batches have finished. Returns true if none is left that could still reach the source. The topic is
   * in the state "promoting", so nothing new is forwarded meanwhile.
   */
  async #settle(topicId: string): Promise<boolean> {
    const { clock } = this.#options;
    const work = this.#unfinished.get(topicId);
    if (work !== undefined) await withDeadline(clock, PROMOTION_WAIT_MS, Promise.all(work.keys()));
    return !this.#unfinished.has(topicId) && this.#getDoubtMs(topicId) === 0;
  }

  #begin(forward: Forward, timeoutMs: number): { link: Link; batch: ChannelBatch; outcome: Promise<ForwardOutcome> } {
    const { clock, copies } = this.#options;
    const { link, entry, topicName, log, batch } = forward;
    const [begunMs, endBefore, sizeBytes] = [clock.monotonicMs(), log.logEndOffset, batch.bytes.length];
    const answered = Promise.withResolvers<ForwardOutcome>();
    copies.noteForwarding(log);
    let [isSent, isOver] = [false, false];
    const settle = (said: ForwardOutcome, isInTransit = false): void => {
      if (said.kind === "unknown") this.#unknown.note(log, batch, isInTransit, clock.monotonicMs());
      if (said.kind === "written") {
        this.#unknown.noteWritten(log, batch, begunMs, said.baseOffset >= endBefore);
        copies.noteForwarded(log, said.baseOffset, said.baseOffset + batch.recordCount);
      }
      if (isFailure(said) && !isOver) forward.onFailure();
      answered.resolve(said);
    };
    const leftMs = (): number => Math.max(LEAST_COPY_WAIT_MS, begunMs + timeoutMs - clock.monotonicMs());
    // Runs when the producer's timeout expires. If the batch has not been sent to the source cluster yet, it fails. If it has been sent, it
    // keeps waiting for the source's response or the connection's timeout. Failing it now would be unsafe, because the source could still
    // append it after the producer's later batches.
    const giveUp = (): ForwardOutcome | Promise<ForwardOutcome> => {
      if (isSent) return answered.promise;
      isOver = true;
      forward.onFailure();
      return notWritten(`the source was not reached within ${timeoutMs} ms`);
    };
    const outcome = withDeadline(clock, timeoutMs, answered.promise)
      .then((said) => said ?? giveUp())
      .then((said) => this.#awaitCopy(forward, said, endBefore, leftMs()))
      .then((result) => {
        isOver = true;
        if (isFailure(result)) forward.onFailure();
        this.#metrics.count(link.name, topicName, result, sizeBytes, clock.monotonicMs() - begunMs);
        return result;
      });
    this.#track(log, sizeBytes, Promise.all([answered.promise, outcome]));
    const takeBytes = (): Uint8Array | undefined => {
      isSent = !isOver && forward.isWanted() && this.#isCopy(log) && this.isFollowing(log);
      return isSent ? batch.bytes : undefined;
    };
    const place = { topicName, sourceTopicId: entry.sourceTopicId, partition: log.partition };
    return { link, batch: { ...place, recordCount: batch.recordCount, takeBytes, settle }, outcome };
  }

  #isCopy({ topicId }: StreamId): boolean {
    return isCopy(LINKED_TOPICS.get(this.#options.metadata.image, topicId));
  }

  #track({ topicId, partition }: StreamId, sizeBytes: number, work: Promise<unknown>): void {
    const ofTopic = this.#unfinished.getOrInsertComputed(topicId, () => new Map());
    const done: Promise<void> = work.catch(this.#options.onBug).then(() => {
      this.#bytes -= sizeBytes;
      ofTopic.delete(done);
      if (ofTopic.size === 0) this.#unfinished.delete(topicId);
    });
    this.#bytes += sizeBytes;
    ofTopic.set(done, partition);
  }

  /**
   * Waits until a batch that the source has written is copied back and durable. `said` is the source's response. `endBefore` is the copy's
   * log end offset when the batch was forwarded.
   */
  async #awaitCopy({ log, batch }: Forward, said: ForwardOutcome, endBefore: number, leftMs: number): Promise<ForwardOutcome> {
    if (said.kind !== "written" && said.kind !== "duplicate") return said;
    // The source may report a duplicate, or an offset that the copy had already passed when the batch was forwarded. Both are valid only if
    // the batch is a producer's retry, and the copy then already has its sequence number. If it does not, the source has lost records or
    // recreated the topic, and is reusing offsets at which the copy has other records.
    const isOld = said.kind === "duplicate" || said.baseOffset < endBefore;
    if (isOld && !log.hasSequenceOf(batch)) return unknown("the source reports an offset for the batch at which the copy does not have it");
    const endOffset = said.kind === "written" ? said.baseOffset + batch.recordCount : log.logEndOffset;
    if (!(await this.#options.copies.awaitCopied(log, endOffset, leftMs)))
      return unknown("the source has the batch, and the copy does not yet");
    const entry = LINKED_TOPICS.get(this.#options.metadata.image, log.topicId);
    // The local log has reached the batch's offset. That proves that the batch was copied only while the link still copies the topic. After
    // a promotion or failover, the log also grows by local writes and by skipped offsets.
    const isCopied = entry?.state === "promoted" ? endOffset <= (entry.endOffsets?.[log.partition] ?? 0) : isCopy(entry);
    return isCopied ? said : unknown("the topic was switched before the batch was copied");
  }
}
