/**
 * Decides which committed Kafka transactions belong to a backup point, and whether all their commit markers were seen. It does no I/O.
 *
 * A transaction is identified by its producer id and its commit time, which the coordinator's record and all its markers have. Each
 * producer has a time limit. Its transactions up to that time belong to the point, and later ones do not. The limit is never below a commit
 * that the point's metadata image includes in any partition. So clocks choose which other transactions belong to the point, but they cannot
 * split one.
 *
 * A rewrite of the coordinator's log may have removed the list of a transaction's partitions. Such a transaction counts as complete once
 * every broker has uploaded a newer record.
 */
import type { TopicPartition } from "../../coordinator/topic-partition.ts";
import { partitionKey, type TransactionFields } from "../../transaction/transaction-entry.ts";
import type { PartialTransactions } from "../point-format.ts";

export interface CommitTrackerOptions {
  /**
   * Until `closeLimits` is called, transactions that were committed up to this time are added to the point too. A pipeline's later step is
   * then not saved without its earlier one.
   */
  readonly pointMs: number;
  /** The caller passes all commit markers from this time on to `noteMarker`. */
  readonly sinceMs: number;
  /** Returns the newest timestamp in the partition by the point's image, or undefined if no marker is expected there. */
  readonly findNewestMs: (place: TopicPartition) => number | undefined;
  /** Returns a time such that each WAL that owns partitions has uploaded a record of that time or a newer one. */
  readonly getUploadedMs: () => number;
}

interface Producer {
  limitMs: number;
  transactionalId: string | null;
  /** The newest timestamp of the producer's records in the transaction coordinator's log. */
  loggedMs: number;
  /** The partitions of each transaction, by commit time. */
  readonly commits: Map<number, readonly TopicPartition[]>;
  /** When each transaction began, by commit time. This has only recent commits. */
  readonly startsMs: Map<number, number>;
  /**
   * The start times of the transactions for which the coordinator's log has an Ongoing record. For those, the log also has the first
   * PrepareCommit record, which lists all their partitions.
   */
  readonly ongoing: Set<number>;
  /** The offsets of the producer's commit markers, by `partitionKey` and commit time. */
  readonly markers: Map<string, Map<number, number>>;
  /**
   * The time of the producer's last transaction marker that each partition's checkpoint (saved producer state) records, by `partitionKey`.
   */
  readonly lastMarkersMs: Map<string, number>;
}

/** A commit whose marker was not seen in `place`. Without a place, the commit's partitions are unknown. */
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

  /** Whether any transaction that belongs to the point was committed shortly before it. */
  get hasRecentCommits(): boolean {
    return this.#producers.values().some(({ limitMs }) => limitMs >= this.#options.sinceMs);
  }

  /** Whether the partitions of some commit are unknown, so that older records of the coordinators would help. */
  get lacksPartitions(): boolean {
    const uploadedMs = this.#options.getUploadedMs();
    return this.#producers.values().some((producer) => listUnknown(producer, uploadedMs).some((timeMs) => timeMs <= producer.loggedMs));
  }

  /**
   * Stops adding transactions that appear only in later uploads to the point. Otherwise a coordinator whose clock is behind would keep
   * adding them for as long as it is behind.
   */
  closeLimits(): void {
    this.#areLimitsOpen = false;
  }

  /** Notes a record of a transaction coordinator. `isInImage` says that the point's image has it. */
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
    // An old marker is taken as uploaded if its partition has a record that is at least as new.
    const isExpected = (place: TopicPartition): boolean => {
      const newestMs = findNewestMs(place);
      return newestMs !== undefined && (timeMs >= sinceMs || newestMs < timeMs);
    };
    const expected = [...partitions.values()].filter(isExpected);
    // Keep the longest list of partitions. A rewrite of the coordinator's log repeats this record without the partitions that have their
    // marker by then.
    if (expected.length > (producer.commits.get(timeMs)?.length ?? 0)) producer.commits.set(timeMs, expected);
  }

  noteMarker(place: TopicPartition, producerId: number, timeMs: number, offset: number, isInImage: boolean): void {
    const producer = this.#get(producerId);
    this.#raise(producer, timeMs, isInImage);
    // A coordinator may write a marker twice.
    producer.markers.getOrInsertComputed(partitionKey(place), () => new Map()).getOrInsert(timeMs, offset);
  }

  /**
   * Records that the point's metadata image includes, or once included, the producer's commit or abort marker of that time. The producer's
   * earlier markers in that partition were then uploaded too.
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

  /** Returns the offset after the last marker of a transaction that belongs to the point, by `partitionKey`. */
  listEnds(): ReadonlyMap<string, number> {
    const ends = new Map<string, number>();
    for (const { limitMs, markers } of this.#producers.values()) {
      for (const [key, offsets] of markers) {
        for (const [timeMs, offset] of offsets) if (timeMs <= limitMs) ends.set(key, Math.max(ends.get(key) ?? 0, offset + 1));
      }
    }
    return ends;
  }

  /** Returns the partitions that lack a marker of a commit from `fromMs` on, by `partitionKey`. */
  listLacking(fromMs: number): ReadonlyMap<string, TopicPartition> {
    const doubts = [...this.#producers.values()].flatMap((producer) => this.#listDoubts(producer));
    const places = doubts.flatMap(({ timeMs, place }) => (timeMs >= fromMs && place !== undefined ? [place] : []));
    return new Map(places.map((place) => [partitionKey(place), place]));
  }

  /** Whether a later upload may complete a recent commit. `isFollowed` says whether the point can still get batches of a partition. */
  awaitsUploads(isFollowed: (place: TopicPartition) => boolean): boolean {
    const isAwaited = ({ timeMs, place }: Doubt): boolean => timeMs >= this.#options.sinceMs && (place === undefined || isFollowed(place));
    return this.#producers.values().some((producer) => this.#listDoubts(producer).some(isAwaited));
  }

  /** Returns the transactions of the point that are not proven to be whole. */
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
    // A producer's markers are written in order. So a later marker in a partition proves that the earlier ones were uploaded, even if
    // they can no longer be found, as after a rewrite of `__consumer_offsets`.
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
 * Returns the times of the point's commits that may have a marker in any WAL, because the records that name their partitions were not seen.
 */
function listUnknown({ limitMs, startsMs, ongoing, markers }: Producer, uploadedMs: number): number[] {
  const isUnknown = (timeMs: number): boolean => !startsMs.has(timeMs) || !ongoing.has(startsMs.get(timeMs)!);
  const times = markers.values().flatMap((offsets) => offsets.keys());
  return [...times.filter((timeMs) => timeMs >= uploadedMs && timeMs <= limitMs && isUnknown(timeMs))];
}
