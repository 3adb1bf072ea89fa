/**
 * Maintains the open logs of topics that a cluster link copies from a source cluster. It has two jobs:
 * - It ends the copying when such a topic is promoted or failed over to this cluster.
 * - It advances each log start offset to the source's, but not past records that an Iceberg table still needs. After a promotion or
 *   failover, it continues up to the log start offset that the source had at that time.
 *
 * Its timers run only while there are such logs.
 */
import type { Clock } from "../../base/clock.ts";
import type { PeriodicTask, PeriodicTasks } from "../../base/periodic.ts";
import { Trouble } from "../../base/trouble.ts";
import type { ClusterMetadata, LogStart } from "../../metadata/cluster-metadata.ts";
import { findCopy, isCopy, LINKED_TOPICS } from "../../metadata/topics/copied-topics.ts";
import { findRestoreMark } from "../../metadata/topics/restoring-topics.ts";
import type { Storage } from "../../storage/storage.ts";
import type { Logger } from "../../telemetry/telemetry.ts";
import type { PartitionLog } from "../partition-log.ts";
import type { RecordHold } from "../record-hold.ts";
import { MARKER_BATCH_BYTES } from "../transaction-ports.ts";

export interface CopyUpkeepOptions {
  readonly metadata: Pick<ClusterMetadata, "image" | "advanceLogStarts">;
  readonly storage: Pick<Storage, "tryReserve">;
  readonly clock: Clock;
  readonly logger: Logger;
}

const FOLLOW_STARTS_MS = 5_000;
/**
 * When a linked topic fails over to this cluster, each partition must append a few batches. That is not possible while the partition is
 * moving to another broker, or while the WAL is full. The append is then retried at this interval.
 */
const RETRY_FAILOVER_MS = 50;
const STARTS_PER_CHANGE = 1_000;
const CHANGE_DEADLINE_MS = 60_000;

export class CopyUpkeep {
  readonly #options: CopyUpkeepOptions;
  readonly #logs = new Set<PartitionLog>();
  /**
   * After a linked topic is promoted or failed over, each of its logs must still catch up with the source's last log start offset. This
   * maps the log to that offset. The entry is removed when the local log start has reached it.
   */
  readonly #lastStarts = new Map<PartitionLog, number>();
  readonly #failingOver = new Set<PartitionLog>();
  readonly #following: PeriodicTask;
  readonly #retrying: PeriodicTask;
  #linksToken: object | undefined;
  hold: RecordHold | undefined;

  constructor(options: CopyUpkeepOptions, tasks: PeriodicTasks) {
    this.#options = options;
    this.#following = tasks.every(
      () => (this.#logs.size + this.#lastStarts.size === 0 ? undefined : FOLLOW_STARTS_MS),
      () => this.#followLogStarts(),
    );
    this.#retrying = tasks.every(
      () => (this.#failingOver.size === 0 ? undefined : RETRY_FAILOVER_MS),
      () => {
        for (const log of this.#failingOver) this.#tryFailOver(log);
      },
    );
  }

  /**
   * Returns whether the log must be treated as a cluster link's copy. After a topic has failed over to this cluster, its partitions still
   * count as copies when they are opened, so that `add` can complete the failover. A partition that was added to the topic after the
   * failover does not count. It is recognized by a leader epoch below `firstTerm`, the first leader epoch of the copy.
   */
  isLinked({ topicId, leaderEpoch }: PartitionLog): boolean {
    const entry = LINKED_TOPICS.get(this.#options.metadata.image, topicId);
    // `firstTerm` is the first leader epoch of the copied records. It is 0 if the topic has none, because it is an ordinary topic whose
    // writes `weir link resync` has stopped.
    if (entry?.state === "failed-over") return entry.firstTerm > 0 && leaderEpoch >= entry.firstTerm;
    return isCopy(entry);
  }

  /**
   * Puts the log into copy mode, in which batches keep their original offsets, if a cluster link copies its topic or it is being restored
   * from a backup. Call it before the log serves requests.
   */
  prepare(log: PartitionLog): void {
    const mark = this.#findRestoreMark(log);
    if (mark !== undefined) log.beginCopy(mark.leaderEpoch);
    else if (this.isLinked(log)) log.beginCopy(LINKED_TOPICS.get(this.#options.metadata.image, log.topicId)!.firstTerm);
  }

  /**
   * Returns the metadata of the backup restore that is writing to the log's topic, or undefined if there is none. During a restore, the log
   * accepts copied batches until it is closed. This class does nothing more for such a log.
   */
  #findRestoreMark({ topicId }: PartitionLog) {
    return findRestoreMark(this.#options.metadata.image.getTopicById(topicId));
  }

  /** Registers a partition log that has begun to serve requests. */
  add(log: PartitionLog): void {
    this.#noteLastStart(log);
    if (log.copy === undefined || this.#findRestoreMark(log) !== undefined) return;
    this.#logs.add(log);
    this.#followState(log);
    if (this.#logs.size === 1) this.#following.wake();
  }

  remove(log: PartitionLog): void {
    this.#logs.delete(log);
    this.#lastStarts.delete(log);
    this.#failingOver.delete(log);
  }

  onMetadataChange(open: Iterable<PartitionLog>): void {
    const token = this.#options.metadata.image.getConfigsToken(LINKED_TOPICS.layout.type);
    if (token === this.#linksToken) return;
    this.#linksToken = token;
    for (const log of this.#logs) this.#followState(log);
    // When a cluster link resyncs an ordinary topic, that topic becomes a copy of the source topic. Its open logs must then be switched to
    // copying.
    for (const log of open) {
      if (log.isCopy || findCopy(this.#options.metadata.image, log.topicId) === undefined) continue;
      this.#failingOver.delete(log);
      this.prepare(log);
      this.add(log);
    }
  }

  #followState(log: PartitionLog): void {
    if (findCopy(this.#options.metadata.image, log.topicId) !== undefined) return;
    this.#logs.delete(log);
    this.#noteLastStart(log);
    if (!this.isLinked(log)) {
      log.endCopy();
      return;
    }
    log.copy!.beginFailover();
    this.#failingOver.add(log);
    if (!this.#tryFailOver(log)) this.#retrying.wake();
  }

  #noteLastStart(log: PartitionLog): void {
    const offset = LINKED_TOPICS.get(this.#options.metadata.image, log.topicId)?.startOffsets?.[log.partition] ?? 0;
    if (offset <= log.logStartOffset) return;
    this.#lastStarts.set(log, offset);
    this.#following.wake();
  }

  #tryFailOver(log: PartitionLog): boolean {
    const { metadata, storage, clock } = this.#options;
    const sourceEndOffset = LINKED_TOPICS.get(metadata.image, log.topicId)?.sourceEnds?.[log.partition];
    const reserve = () => (log.isFrozen ? undefined : storage.tryReserve(MARKER_BATCH_BYTES, 1));
    if (!log.copy!.tryFailOver(reserve, clock.latestWallMs(), sourceEndOffset)) return false;
    this.#failingOver.delete(log);
    log.endCopy();
    return true;
  }

  /**
   * Advances the log start offsets of copied partitions to those of the source cluster. A log start never passes the end of the uploaded
   * records. So if the WAL is lost, the link can resume copying from that end.
   */
  async #followLogStarts(): Promise<void> {
    const { metadata, logger } = this.#options;
    const starts: LogStart[] = [];
    const asked: Promise<void>[] = [];
    for (const [log, offset] of this.#lastStarts) if (log.logStartOffset >= offset) this.#lastStarts.delete(log);
    const ofCopies = Array.from(this.#logs, (log) => [log, log.copy!.sourceLogStartOffset] as const);
    for (const [{ topicId, partition, leaderEpoch, stream, logStartOffset }, sourceStart] of new Map([...ofCopies, ...this.#lastStarts])) {
      const wanted = Math.min(sourceStart, stream.committedEndOffset);
      const advance = (limit: number): void => {
        const offset = Math.min(wanted, limit);
        if (offset > logStartOffset) starts.push({ topicId, partition, leaderEpoch, offset, releaseBelow: 0 });
      };
      const topic = wanted > logStartOffset ? metadata.image.getTopicById(topicId) : undefined;
      if (topic !== undefined && this.hold?.covers(topic))
        asked.push(this.hold.findLimit(topic, partition, "retention", wanted).then(advance));
      else advance(wanted);
    }
    if (asked.length > 0) await Promise.all(asked);
    try {
      for (let at = 0; at < starts.length; at += STARTS_PER_CHANGE) {
        await metadata.advanceLogStarts(starts.slice(at, at + STARTS_PER_CHANGE), CHANGE_DEADLINE_MS);
      }
    } catch (error) {
      if (!(error instanceof Trouble)) throw error;
      logger.warn("retention.failed", `the log start offset of a linked topic could not be advanced: ${error.message}`, {
        code: error.code,
        partitions: starts.length,
      });
    }
  }
}
