/**
 * Maintains the open logs of topics that a cluster link copies. It ends the copying at a promotion or failover. It advances each log start
 * offset to the source's, but not past records that an Iceberg table still needs. After the topic has switched to this cluster, it goes on
 * until the source's last log start is reached. Without such logs it has no timer.
 */
import type { Clock } from "../../base/clock.ts";
import type { PeriodicTask, PeriodicTasks } from "../../base/periodic.ts";
import { Trouble } from "../../base/trouble.ts";
import type { ClusterMetadata, LogStart } from "../../metadata/cluster-metadata.ts";
import { findCopy, isCopy, LINKED_TOPICS } from "../../metadata/links/link-maps.ts";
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
/** The interval at which a failover is retried while the partition is frozen or the WAL is full. */
const RETRY_FAILOVER_MS = 50;
const STARTS_PER_CHANGE = 1_000;
const CHANGE_DEADLINE_MS = 60_000;

export class CopyUpkeep {
  readonly #options: CopyUpkeepOptions;
  readonly #logs = new Set<PartitionLog>();
  /**
   * For topics that have switched from a link's source to this cluster: the source's log start offset at the switch, until the local one
   * has reached it.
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
   * Returns whether the log is treated as a cluster link's copy. A failed-over partition counts as a copy until `add` has found its
   * failover complete. A partition that was added to the topic after the failover does not count, and is recognized by its lower leader
   * epoch.
   */
  isLinked({ topicId, leaderEpoch }: PartitionLog): boolean {
    const entry = LINKED_TOPICS.get(this.#options.metadata.image, topicId);
    // `firstTerm` is 0 for an ordinary topic whose writes a link's resync has stopped. Such a topic has no copied records.
    if (entry?.state === "failed-over") return entry.firstTerm > 0 && leaderEpoch >= entry.firstTerm;
    return isCopy(entry);
  }

  /** Makes the log a copy if its topic is linked or being restored. Call it before the log serves. */
  prepare(log: PartitionLog): void {
    const mark = this.#findRestoreMark(log);
    if (mark !== undefined) log.beginCopy(mark.leaderEpoch);
    else if (this.isLinked(log)) log.beginCopy(LINKED_TOPICS.get(this.#options.metadata.image, log.topicId)!.firstTerm);
  }

  /**
   * Returns the mark of a topic that is being restored from a backup, or undefined. Its log stays a copy until it is closed, and this class
   * does nothing more for it.
   */
  #findRestoreMark({ topicId }: PartitionLog) {
    return findRestoreMark(this.#options.metadata.image.getTopicById(topicId));
  }

  /** Registers a log that has begun to serve. */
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
    // A link's resync can turn an ordinary topic into a copy, so logs that are already open may have to become copies.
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
   * Advances the log start offsets to those of the source. A log start offset never passes the committed end, so a copy whose WAL is lost
   * can fetch again from there.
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
