/**
 * Decides which committed Kafka transactions belong to a backup's restore point, and whether all their commit markers were seen. It does no
 * I/O.
 *
 * A transaction is identified by its producer id and its commit time. The coordinator's record and all commit markers carry both. Each
 * producer has a cutoff time (`limitMs`). Its transactions up to that time belong to the restore point, and later ones do not. If the
 * point's metadata includes a commit in any partition, the cutoff is at least that commit's time. So a wrong clock can change which other
 * transactions are included, but cannot split a transaction.
 *
 * A rewrite of the coordinator's log may have removed the list of a transaction's partitions. Such a transaction counts as complete once
 * every broker has uploaded a newer record.
 */
import type { TopicPartition } from "../../coordinator/topic-partition.ts";
import { partitionKey, type TransactionFields } from "../../transaction/transaction-entry.ts";
import type { PartialTransactions } from "../point-format.ts";

export interface CommitTrackerOptions {
  /**
   * Transactions that were committed up to this time belong to the restore point, even if they are uploaded later. Such late uploads are
   * accepted until `closeLimits` is called. Otherwise the backup could have a pipeline's later transaction but lack an earlier one from
   * another producer.
   */
  readonly pointMs: number;
  /** The caller passes all commit markers from this time on to `noteMarker`. */
  readonly sinceMs: number;
  /**
   * Returns the newest record timestamp that the restore point's metadata has for the partition. Returns undefined if no commit marker is
   * expected there, for example because the partition was deleted.
   */
  readonly findNewestMs: (place: TopicPartition) => number | undefined;
  /**
   * Returns the timestamp up to which all partition leaders have uploaded their WALs. Each leader has uploaded a record with this timestamp
   * or a later one.
   */
  readonly getUploadedMs: () => number;
}

interface Producer {
  limitMs: number;
  transactionalId: string | null;
  /** The newest timestamp of the producer's records in the transaction coordinator's log. */
  loggedMs: number;
  /** The partitions of each transaction, by commit time. */
  readonly commits: Map<number, readonly TopicPartition[]>;
  /** Maps the commit time of each recent transaction of this producer to its start time. */
  readonly startsMs: Map<number, number>;
  /**
   * The start times of the transactions for which the coordinator's log has an Ongoing record. For those, the log also has the first
   * PrepareCommit record, which lists all their partitions.
   */
  readonly ongoing: Set<number>;
  /** The offsets of the producer's commit markers, by `partitionKey` and commit time. */
  readonly markers: Map<string, Map<number, number>>;
  /**
   * For each partition (by `partitionKey`), the time of this producer's last commit or abort marker there, according to the partition's
   * saved producer state.
   */
  readonly lastMarkersMs: Map<string, number>;
}

/**
 * A reason why a transaction may be incomplete in the backup: its commit marker was not seen in the partition `place`. If `place` is
 * absent, the transaction's partitions are unknown. `timeMs` is its commit time.
 */
interface Doubt {
  readonly timeMs: number;
  readonly place?: TopicPartition;
}

const max = (left: number, right: number): number => Math.max(left, right);

export class CommitTracker {
  readonly #options: CommitTrackerOptions;
  readonly #producers = new Map<number, Producer>();
  /** When a topic of each name was last deleted. */
  readonly #deletionsMs = new Map<string, number>();
  #areLimitsOpen = true;

  constructor(options: CommitTrackerOptions) {
    this.#options = options;
  }

  /**
   * Whether any transaction of the restore point was committed at or after `sinceMs`, so that some of its markers may not be uploaded yet.
   */
  get hasRecentCommits(): boolean {
    return this.#producers.values().some(({ limitMs }) => limitMs >= this.#options.sinceMs);
  }

  /** Whether the list of partitions is unknown for some committed transaction, and older records of `__transaction_state` may have it. */
  get lacksPartitions(): boolean {
    const uploadedMs = this.#options.getUploadedMs();
    return this.#producers.values().some((producer) => listUnknown(producer, uploadedMs).some((timeMs) => timeMs <= producer.loggedMs));
  }

  /**
   * Fixes the set of transactions that belong to the restore point: commits that appear in later uploads are no longer added. Otherwise a
   * coordinator whose clock is behind would keep adding commits with timestamps before the point.
   */
  closeLimits(): void {
    this.#areLimitsOpen = false;
  }

  /** Processes one record of `__transaction_state`. `isInImage` is true if the record was uploaded before the restore point was taken. */
  noteState(transactionalId: string, fields: TransactionFields, isInImage: boolean): void {
    const { producerId, previousProducerId, state, lastUpdateTimestampMs: timeMs, partitions } = fields;
    for (const id of previousProducerId < 0 ? [producerId] : [producerId, previousProducerId]) {
      const producer = this.#get(id);
      producer.transactionalId = transactionalId;
      producer.loggedMs = Math.max(producer.loggedMs, timeMs);
    }
    if (state === "Ongoing") this.#get(producerId).ongoing.add(fields.startTimestampMs);
    if (state !== "PrepareCommit") return;
    const producer = this.#get(producerId);
    this.#raise(producer, timeMs, isInImage);
    const { sinceMs, findNewestMs } = this.#options;
    if (timeMs >= sinceMs) producer.startsMs.set(timeMs, fields.startTimestampMs);
    // Returns whether the transaction's commit marker must still be found in this partition. A commit before `sinceMs` needs no search if
    // the partition has a record from the commit time or later. Its marker is then assumed to be uploaded.
    const isExpected = (place: TopicPartition): boolean => {
      const newestMs = findNewestMs(place);
      return newestMs !== undefined && (timeMs >= sinceMs || newestMs < timeMs);
    };
    const expected = [...partitions.values()].filter(isExpected);
    // The same PrepareCommit record may be seen twice, so the longer list of partitions is kept. A rewrite of `__transaction_state` repeats
    // the record without the partitions that already have their marker.
    if (expected.length > (producer.commits.get(timeMs)?.length ?? 0)) producer.commits.set(timeMs, expected);
  }

  noteMarker(place: TopicPartition, producerId: number, timeMs: number, offset: number, isInImage: boolean): void {
    const producer = this.#get(producerId);
    this.#raise(producer, timeMs, isInImage);
    // A transaction coordinator may write the same commit marker twice. The offset of the first one seen is kept.
    producer.markers.getOrInsertComputed(partitionKey(place), () => new Map()).getOrInsert(timeMs, offset);
  }

  /**
   * Records the time of the producer's last commit or abort marker in a partition, as of the restore point. The marker may since have been
   * deleted. It still proves that the producer's earlier markers in that partition were uploaded too.
   */
  noteLastMarker(place: TopicPartition, producerId: number, timeMs: number): void {
    this.#get(producerId).lastMarkersMs.set(partitionKey(place), timeMs);
  }

  /** Records that a topic was deleted. Transactions from before that time need no marker in a later topic of the same name. */
  noteDeletion(topic: string, timeMs: number): void {
    this.#deletionsMs.set(topic, Math.max(timeMs, this.#deletionsMs.get(topic) ?? timeMs));
  }

  belongs(producerId: number, commitMs: number): boolean {
    return commitMs <= (this.#producers.get(producerId)?.limitMs ?? Number.NEGATIVE_INFINITY);
  }

  /**
   * Returns for each partition (by `partitionKey`) the offset after its last commit marker that belongs to the restore point. The point
   * must extend at least to there.
   */
  listEnds(): ReadonlyMap<string, number> {
    const ends = new Map<string, number>();
    for (const { limitMs, markers } of this.#producers.values()) {
      for (const [key, offsets] of markers) {
        for (const [timeMs, offset] of offsets) if (timeMs <= limitMs) ends.set(key, Math.max(ends.get(key) ?? 0, offset + 1));
      }
    }
    return ends;
  }

  /**
   * Returns the partitions, by `partitionKey`, in which the marker of a transaction that was committed at or after `fromMs` has not been
   * seen.
   */
  listLacking(fromMs: number): ReadonlyMap<string, TopicPartition> {
    const doubts = [...this.#producers.values()].flatMap((producer) => this.#listDoubts(producer));
    const places = doubts.flatMap(({ timeMs, place }) => (timeMs >= fromMs && place !== undefined ? [place] : []));
    return new Map(places.map((place) => [partitionKey(place), place]));
  }

  /**
   * Returns whether it is worth waiting for further uploads. That is so if a recently committed transaction still lacks markers that they
   * may bring. `isFollowed` says whether new batches of a partition can still be added to the restore point.
   */
  awaitsUploads(isFollowed: (place: TopicPartition) => boolean): boolean {
    const isAwaited = ({ timeMs, place }: Doubt): boolean => timeMs >= this.#options.sinceMs && (place === undefined || isFollowed(place));
    return this.#producers.values().some((producer) => this.#listDoubts(producer).some(isAwaited));
  }

  /** Returns the committed transactions that the restore point may contain only in part, with one entry for each producer. */
  listPartial(): readonly PartialTransactions[] {
    return [...this.#producers].flatMap(([producerId, producer]) => {
      const doubts = this.#listDoubts(producer).sort((left, right) => left.timeMs - right.timeMs);
      if (doubts.length === 0) return [];
      const partitions = new Set(doubts.flatMap(({ place }) => (place === undefined ? [] : `${place.topic}-${place.partition}`)));
      const [fromMs, toMs] = [doubts[0]!.timeMs, doubts.at(-1)!.timeMs];
      return { transactionalId: producer.transactionalId, producerId, fromMs, toMs, partitions: [...partitions].sort() };
    });
  }

  #listDoubts(producer: Producer): Doubt[] {
    const { limitMs, loggedMs, commits, markers, lastMarkersMs } = producer;
    const doubts: Doubt[] = markers.size === 0 ? [] : listUnknown(producer, this.#options.getUploadedMs()).map((timeMs) => ({ timeMs }));
    // A producer's commit markers are written in order. So one marker in a partition proves that the producer's earlier markers in that
    // partition were uploaded too. That holds even if they can no longer be found, for example after `__consumer_offsets` was rewritten.
    const isInPoint = (timeMs: number): boolean => timeMs <= limitMs && commits.has(timeMs);
    const lastMs = new Map(Array.from(markers, ([key, offsets]) => [key, offsets.keys().filter(isInPoint).reduce(max, -1)]));
    const findProvenMs = (place: TopicPartition, key = partitionKey(place)): number =>
      Math.max(lastMs.get(key) ?? -1, lastMarkersMs.get(key) ?? -1, this.#deletionsMs.get(place.topic) ?? -1);
    for (const [timeMs, places] of commits) {
      if (timeMs <= limitMs) for (const place of places) if (findProvenMs(place) < timeMs) doubts.push({ timeMs, place });
    }
    // The coordinator has not uploaded its record of the producer's last commit, so that transaction's partitions are unknown.
    if (loggedMs < limitMs) doubts.push({ timeMs: limitMs });
    return doubts;
  }

  #raise(producer: Producer, timeMs: number, isInImage: boolean): void {
    if (isInImage || (this.#areLimitsOpen && timeMs <= this.#options.pointMs)) producer.limitMs = Math.max(producer.limitMs, timeMs);
  }

  #get(producerId: number): Producer {
    return this.#producers.getOrInsertComputed(producerId, () => ({
      limitMs: Number.NEGATIVE_INFINITY,
      transactionalId: null,
      loggedMs: Number.NEGATIVE_INFINITY,
      commits: new Map(),
      startsMs: new Map(),
      ongoing: new Set(),
      markers: new Map(),
      lastMarkersMs: new Map(),
    }));
  }
}

/**
 * Returns the commit times of this producer's transactions whose partitions are unknown. They are unknown if the transaction's records in
 * `__transaction_state` were not seen. Any broker's WAL could then still hold one of its markers. Commits before `uploadedMs` are left out,
 * because all brokers have uploaded their records up to that time.
 */
function listUnknown({ limitMs, startsMs, ongoing, markers }: Producer, uploadedMs: number): number[] {
  const isUnknown = (timeMs: number): boolean => !startsMs.has(timeMs) || !ongoing.has(startsMs.get(timeMs)!);
  const times = markers.values().flatMap((offsets) => offsets.keys());
  return [...times.filter((timeMs) => timeMs >= uploadedMs && timeMs <= limitMs && isUnknown(timeMs))];
}
