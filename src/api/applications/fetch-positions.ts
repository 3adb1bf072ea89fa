/**
 * Tracks the offsets at which each open connection fetches. A group's coordinator asks for them (`group/lag/fetch-probes.ts`), because
 * committed offsets alone do not distinguish a stuck consumer from one that seldom commits.
 *
 * A Fetch request without a session lists all its partitions, so only the latest request matters. That request is kept, and its offsets are
 * examined only every 5 s or when a coordinator asks. Examining a request costs a lookup for each partition, and allocates only for a
 * partition that is new to the connection.
 */
import { toJavaAddress } from "../../base/ip-address.ts";
import { ANY_HOST, type ConsumedPartition, cutClientId, type Fetcher, type FetcherSource } from "../../group/fetcher-source.ts";
import type { FetchRequest, FetchResponse } from "../../protocol/messages/fetch.ts";
import type { ListOffsetsRequest } from "../../protocol/messages/list-offsets.ts";

/** The maximum number of tracked fetch positions of all connections together. Each takes about 150 bytes. */
export const MAX_POSITIONS = 100_000;
/** The maximum number of connections of one client id and host that are reported for a partition. */
const MAX_FETCHERS = 8;
/**
 * The maximum number of topics in a ListOffsets request that is tracked. A consumer asks for the end offsets of a few topics, whereas a
 * monitoring tool asks for all.
 */
const MAX_LISTED_TOPICS = 8;
const MAX_TOPIC_KEY_CHARS = 255;
const READ_EVERY_MS = 5_000;
/**
 * For this long after a ListOffsets request, the offsets in every Fetch request of the connection are recorded, instead of one sample every
 * 5 s. This captures the exact offset at which the consumer starts.
 */
const BEGINNING_MS = 10_000;
/**
 * The maximum size of a Fetch request that is kept in memory so that its offsets can be recorded later. The offsets of a larger request are
 * recorded at once.
 */
const MAX_KEPT_BYTES = 4_096;
const LATEST_TIMESTAMP = -1n;
const NO_OFFSET = -1n;

interface FetchingClient {
  readonly clientId: string | null;
  readonly host: string;
}

/** The offset from which one connection fetches one partition, and how that offset has moved. Times come from the monotonic clock. */
class FetchPosition {
  offset = NO_OFFSET;
  firstOffset = NO_OFFSET;
  firstMs = 0;
  listedMs = 0;
  /** True if the partition is in the connection's fetch session. Each Fetch request then includes it, even without listing it. */
  isInSession = false;
  /** The time when the client first asked for the partition's end offset. */
  askedForEndMs: number | undefined;
  /** The offset that the client last seeked back to, and how many times in a row it did so. */
  rewind: { readonly offset: bigint; count: number; lastMs: number } | undefined;

  moveTo(offset: bigint, nowMs: number): void {
    if (this.offset === NO_OFFSET) {
      this.firstOffset = offset;
      this.firstMs = nowMs;
    } else if (offset < this.offset) {
      if (this.rewind?.offset !== offset) this.rewind = { offset, count: 0, lastMs: nowMs };
      this.rewind.count++;
      this.rewind.lastMs = nowMs;
    }
    this.offset = offset;
  }
}

export class FetchPositions implements FetcherSource {
  readonly connections = new Set<ConnectionPositions>();
  count = 0;

  /**
   * Finds the connections on which given consumers fetch given partitions. Each entry of `partitions` names a partition, a client id and a
   * host, and gets one list of connections.
   * The list is null if it may be incomplete. That happens if the broker has dropped one of the client's fetch offsets, because it tracks
   * at most `MAX_POSITIONS`.
   */
  findFetchers(partitions: readonly ConsumedPartition[], nowMs: number): (readonly Fetcher[] | null)[] {
    const wanted = new Map(partitions.map(([, , , clientId]) => [clientId, [] as ConnectionPositions[]]));
    for (const connection of this.connections) wanted.get(cutClientId(connection.client.clientId ?? ""))?.push(connection);
    const indexes = new Map<string, ClientIndex>();
    return partitions.map(([topicId, name, partition, clientId, host]) => {
      const index = indexes.getOrInsertComputed(`${host} ${clientId}`, () => indexClient(wanted.get(clientId)!, host));
      if (index.isIncomplete) return null;
      const fetchers: Fetcher[] = [];
      for (const connection of new Set([...(index.byTopic.get(topicId) ?? []), ...(index.byTopic.get(name) ?? [])])) {
        const fetcher = connection.describe(topicId, name, partition, nowMs);
        if (fetcher !== undefined && fetchers.push(fetcher) === MAX_FETCHERS) break;
      }
      return fetchers;
    });
  }
}

interface ClientIndex {
  readonly byTopic: ReadonlyMap<string, readonly ConnectionPositions[]>;
  readonly isIncomplete: boolean;
}

/**
 * Indexes the connections from one host by topic, because thousands of connections can share a client id, such as "rdkafka". `host` has the
 * format of a group member's host, such as "/10.0.0.1".
 */
function indexClient(connections: readonly ConnectionPositions[], host: string): ClientIndex {
  const byTopic = new Map<string, ConnectionPositions[]>();
  let isIncomplete = false;
  for (const connection of connections) {
    if (host !== ANY_HOST && connection.memberHost !== host) continue;
    connection.readLatest();
    isIncomplete ||= connection.isIncomplete;
    for (const key of connection.topics.keys()) byTopic.getOrInsertComputed(key, () => []).push(connection);
  }
  return { byTopic, isIncomplete };
}

export class ConnectionPositions {
  readonly client: FetchingClient;
  readonly memberHost: string;
  /** The fetch positions by topic and partition. The topic's key is its name or id, whichever the request has. */
  readonly topics = new Map<string, Map<number, FetchPosition>>();
  isIncomplete = false;
  readonly #all: FetchPositions;
  #count = 0;
  #fetchedMs = 0;
  /** The connection's most recent Fetch request. It is undefined if that request used a fetch session, or was too large to keep. */
  #latest: FetchRequest | undefined;
  #isLatestRead = false;
  #readMs = Number.NEGATIVE_INFINITY;
  #beginningUntilMs = 0;

  constructor(all: FetchPositions, client: FetchingClient) {
    this.#all = all;
    this.client = client;
    this.memberHost = `/${toJavaAddress(client.host)}`;
    all.connections.add(this);
  }

  /**
   * Records a Fetch request. Comparing object references is enough to recognize a repeated request, because equal requests are often
   * decoded to the same object (`api/fetch/repeated-requests.ts`).
   */
  noteFetch(request: FetchRequest, requestBytes: number, { sessionId }: FetchResponse, nowMs: number): void {
    const isKept = sessionId === 0 && requestBytes <= MAX_KEPT_BYTES;
    const isDue = request !== this.#latest && (nowMs < this.#beginningUntilMs || nowMs - this.#readMs >= READ_EVERY_MS);
    if (isDue || !isKept) {
      // The offsets of the previous request are recorded before those of this one. If an offset decreases between the two, the consumer has
      // seeked back.
      this.readLatest();
      this.#read(request, sessionId !== 0, nowMs);
      this.#readMs = nowMs;
    }
    this.#latest = isKept ? request : undefined;
    this.#isLatestRead = isDue;
    this.#fetchedMs = nowMs;
  }

  readLatest(): void {
    if (this.#latest !== undefined && !this.#isLatestRead) this.#read(this.#latest, false, this.#fetchedMs);
    this.#isLatestRead = true;
  }

  #read({ topics, forgottenTopicsData }: FetchRequest, isInSession: boolean, nowMs: number): void {
    for (const { topic, topicId, partitions } of topics) {
      const key = topic === "" ? topicId : topic;
      const known = this.topics.get(key);
      for (const { partition, fetchOffset } of partitions) {
        const position = known?.get(partition) ?? this.#tryAdd(key, partition);
        if (position === undefined) continue;
        position.listedMs = nowMs;
        position.isInSession = isInSession;
        if (fetchOffset !== position.offset) position.moveTo(fetchOffset, nowMs);
      }
    }
    for (const { topic, topicId, partitions } of forgottenTopicsData) {
      for (const partition of partitions) {
        const position = this.topics.get(topic === "" ? topicId : topic)?.get(partition);
        if (position === undefined) continue;
        position.listedMs = nowMs;
        position.isInSession = false;
      }
    }
  }

  /**
   * Records the partitions whose end offset the client asks for in a ListOffsets request. The returned offsets are not recorded, because
   * the response is encoded while it is built and cannot be read back.
   */
  noteListOffsets({ topics }: ListOffsetsRequest, nowMs: number): void {
    if (topics.length > MAX_LISTED_TOPICS) return;
    this.#beginningUntilMs = nowMs + BEGINNING_MS;
    for (const { name, partitions } of topics) {
      for (const { partitionIndex, timestamp } of partitions) {
        const position = timestamp === LATEST_TIMESTAMP ? this.#tryAdd(name, partitionIndex) : undefined;
        if (position !== undefined) position.askedForEndMs ??= nowMs;
      }
    }
  }

  end(): void {
    this.#all.connections.delete(this);
    this.#all.count -= this.#count;
    this.#count = 0;
  }

  /** Reports the offset from which this connection fetches a partition, or returns undefined if it has not fetched the partition. */
  describe(topicId: string, name: string, partition: number, nowMs: number): Fetcher | undefined {
    const byName = this.topics.get(name)?.get(partition);
    const position = this.topics.get(topicId)?.get(partition) ?? byName;
    if (position === undefined || position.offset === NO_OFFSET) return undefined;
    const { offset, firstOffset, firstMs, listedMs, isInSession, rewind } = position;
    const toAge = (atMs: number): number => Math.round(nowMs - atMs);
    return {
      offset: Number(offset),
      idleMs: toAge(isInSession ? this.#fetchedMs : listedMs),
      firstOffset: Number(firstOffset),
      ageMs: toAge(firstMs),
      hasAskedForEnd: (byName?.askedForEndMs ?? Number.POSITIVE_INFINITY) <= firstMs,
      ...(rewind && { rewind: { offset: Number(rewind.offset), count: rewind.count, idleMs: toAge(rewind.lastMs) } }),
    };
  }

  /**
   * Returns this connection's fetch position for a partition, and creates it if there is room. One connection gets at most half of
   * `MAX_POSITIONS`, so that a client that lists nonexistent partitions cannot use them all.
   */
  #tryAdd(topicKey: string, partition: number): FetchPosition | undefined {
    const known = this.topics.get(topicKey)?.get(partition);
    if (known !== undefined || topicKey.length > MAX_TOPIC_KEY_CHARS) return known;
    if (this.#all.count + this.#count >= MAX_POSITIONS) {
      this.isIncomplete = true;
      return undefined;
    }
    this.#all.count++;
    this.#count++;
    return this.topics.getOrInsertComputed(topicKey, () => new Map()).getOrInsert(partition, new FetchPosition());
  }
}
