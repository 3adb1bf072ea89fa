/** Caches the partition leaders of a link's source cluster, for forwarding produced batches. */
import type { Clock } from "../../base/clock.ts";
import { ClientConnection, type Place } from "../../client/client-connection.ts";
import type { KafkaClient } from "../../client/kafka-client.ts";
import { ErrorCodes, errorInfo } from "../../protocol/error-codes.ts";
import { ZERO_UUID } from "../../protocol/reader.ts";

/** The minimum interval between Metadata requests for one topic, however many producers retry. */
const LEAST_AGE_MS = 100;
/**
 * How long the source's partition leaders are cached at most. They are refreshed even without an error, because a Weir source may advertise
 * a proxy broker in the client's zone as the leader, and the best such broker can change.
 */
const MAX_AGE_MS = 300_000;

interface TopicLeaders {
  readonly errorCode: number;
  readonly topicId: string;
  readonly places: ReadonlyMap<number, Place | undefined>;
}

interface Asked {
  readonly atMs: number;
  readonly answer: Promise<TopicLeaders>;
  isStale: boolean;
}

export class SourceLeaders {
  readonly #client: KafkaClient;
  readonly #clock: Clock;
  /** The cached leaders by topic name, the oldest first. */
  readonly #topics = new Map<string, Asked>();

  constructor(client: KafkaClient, clock: Clock) {
    this.#client = client;
    this.#clock = clock;
  }

  /** The number of cached topics. */
  get size(): number {
    return this.#topics.size;
  }

  /** Finds the partition's leader. A string result says why there is none. Rejects with a Trouble. */
  async find(topic: string, sourceTopicId: string | null, partition: number): Promise<Place | string> {
    const { errorCode, topicId, places } = await this.#ask(topic);
    const isOther = sourceTopicId !== null && topicId !== ZERO_UUID && topicId !== sourceTopicId;
    const place = isOther ? undefined : places.get(partition);
    if (place !== undefined) return place;
    if (errorCode !== ErrorCodes.NONE) return `the source has responded with ${errorInfo(errorCode)?.name ?? errorCode} for the topic`;
    return isOther ? "the source has another topic of this name now" : "the partition has no leader at the source";
  }

  /** Marks the topic's cached leaders as stale, so that a later `find` sends a new Metadata request. */
  forget(topic: string): void {
    const asked = this.#topics.get(topic);
    if (asked !== undefined) asked.isStale = true;
  }

  /** Opens a new connection to a broker of the source cluster. The caller must close it. Rejects with a Trouble. */
  async connect(place: Place): Promise<ClientConnection> {
    const { options } = this.#client;
    return options.openConnection?.(place) ?? ClientConnection.open(place, options);
  }

  close(): void {
    this.#client.close();
  }

  #ask(topic: string): Promise<TopicLeaders> {
    const atMs = this.#clock.monotonicMs();
    const known = this.#topics.get(topic);
    if (known !== undefined && atMs - known.atMs < (known.isStale ? LEAST_AGE_MS : MAX_AGE_MS)) return known.answer;
    this.#topics.delete(topic);
    // Expired entries are dropped, because their topics may be gone.
    for (const [name, asked] of this.#topics) {
      if (atMs - asked.atMs < MAX_AGE_MS) break;
      this.#topics.delete(name);
    }
    const answer = this.#read(topic);
    this.#topics.set(topic, { atMs, answer, isStale: false });
    return answer;
  }

  async #read(name: string): Promise<TopicLeaders> {
    const { brokers, topics } = await this.#client.metadata([name]);
    const byId = new Map(brokers.map(({ nodeId, host, port }) => [nodeId, { host, port }]));
    const { errorCode = ErrorCodes.NONE, topicId = ZERO_UUID, partitions = [] } = topics.find((topic) => topic.name === name) ?? {};
    return { errorCode, topicId, places: new Map(partitions.map(({ partitionIndex, leaderId }) => [partitionIndex, byId.get(leaderId)])) };
  }
}
