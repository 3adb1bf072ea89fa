/**
 * Routes Kafka requests to any broker, the controller, a partition's leader or a group's coordinator. Bootstrap addresses are tried in
 * order, and then the addresses from metadata. Only retryable `Trouble` errors are retried, a limited number of times, with backoff and
 * jitter.
 */

import { type Backoff, drawPauseMs } from "../base/backoff.ts";
import type { Clock } from "../base/clock.ts";
import { collectInSlices } from "../base/collections/in-slices.ts";
import type { Random } from "../base/random.ts";
import { Trouble } from "../base/trouble.ts";
import { withDeadline } from "../base/waits/deadline.ts";
import { ErrorCodes } from "../protocol/error-codes.ts";
import { findCoordinatorApi, newFindCoordinatorRequest } from "../protocol/messages/find-coordinator.ts";
import { type MetadataResponse, metadataApi, newMetadataRequest, newMetadataRequestTopic } from "../protocol/messages/metadata.ts";
import { OWNER_LISTING } from "../protocol/own-tags.ts";
import { ClientConnection, type ConnectionOptions, formatPlace, type Place } from "./client-connection.ts";
import { expectNone, isCoordinatorLoading, isEndedByTakeover, kafkaTrouble, peerTrouble } from "./client-troubles.ts";
import { connectFirst } from "./connect-first.ts";
import { task } from "./plain-errors.ts";
import { startListing } from "./start-listing.ts";

export interface KafkaClientOptions extends ConnectionOptions {
  readonly clock: Clock;
  readonly random: Random;
  readonly bootstrap: readonly Place[];
  /** The number of attempts after the first one. */
  readonly retries: number;
  /**
   * For how many milliseconds after the first failure a request is retried if a leader or coordinator is unavailable, even when `retries`
   * is used up. That gives a failover time to finish.
   */
  readonly takeoverWaitMs?: number;
  /**
   * For how many milliseconds after the first failure a request is retried on COORDINATOR_LOAD_IN_PROGRESS, even when `retries` is used up.
   */
  readonly loadWaitMs?: number;
  /** The client gives up on an unresponsive broker this long after the first failure, even if retries are left. */
  readonly silenceMs?: number;
  /** The backoff before the second attempt. It doubles up to `MAX_PAUSE_MS`. */
  readonly retryBackoffMs: number;
  /** When this signal aborts, the client closes its connections and stops retrying. */
  readonly signal?: AbortSignal;
  /**
   * Lets the caller show that a request is being retried. It is called at the first retry, with a function that returns the latest error.
   * The object that it returns is disposed when the retries end.
   */
  readonly onRetrying?: (getTrouble: () => Trouble) => Disposable;
  /** Called with a warning for the user if a connection has still not opened after 5 s. It is called at most once for each address. */
  readonly onSilence?: (text: string) => void;
  /** A custom function to open a connection. The default is `ClientConnection.open` with these options. */
  readonly openConnection?: (place: Place) => Promise<ClientConnection>;
}

export interface TopicPartitionInfo {
  readonly partition: number;
  readonly leaderId: number;
  readonly leaderEpoch: number;
  readonly replicas: readonly number[];
  readonly isr: readonly number[];
}

export interface TopicInfo {
  readonly name: string;
  readonly topicId: string;
  readonly isInternal: boolean;
  /** Sorted by partition number. */
  readonly partitions: readonly TopicPartitionInfo[];
}

/**
 * How long to retry an unavailable leader or coordinator. The takeover of a lost machine takes up to 5 s, and longer on busy brokers. In a
 * lasting outage, a listing waits this long before it shows a partial result.
 */
export const TAKEOVER_WAIT_MS = 10_000;
const MAX_PAUSE_MS = 1000;
const CHECK_LISTED_MS = 1000;
/**
 * How long a connection attempt may hang before the user is warned through `onSilence`. If a firewall drops the packets, the user would
 * otherwise see nothing for the minute that all attempts take.
 */
const SAY_SILENCE_MS = 5000;
/** The highest Metadata version that is used. Topics are requested by name, not by id. */
const METADATA_MAX_VERSION = 12;
const METADATA_TAGS_FROM_VERSION = 9;
const FIRST_WITH_MANY_KEYS = 4;

const notListed = (nodeId: number): Trouble =>
  kafkaTrouble(ErrorCodes.LEADER_NOT_AVAILABLE, `broker ${nodeId} is not in the cluster's metadata`);

export class KafkaClient {
  readonly options: KafkaClientOptions;
  readonly #connections = new Map<string, Promise<ClientConnection>>();
  readonly #brokers = new Map<number, Place>();
  readonly #saidSilent = new Set<string>();
  #bootstrapPlace: Place | undefined;
  #controllerId = -1;

  constructor(options: KafkaClientOptions) {
    this.options = options;
    options.signal?.addEventListener("abort", () => this.close(), { once: true });
  }

  /** Retries `body` while it rejects with a retryable Trouble. `body` must refresh the metadata itself. */
  async retrying<T>(body: () => Promise<T>): Promise<T> {
    const { clock, random, retries, retryBackoffMs, takeoverWaitMs = 0, loadWaitMs = 0 } = this.options;
    const { silenceMs = Number.POSITIVE_INFINITY } = this.options;
    const backoff: Backoff = { firstPauseMs: retryBackoffMs, maxPauseMs: MAX_PAUSE_MS, shares: [0.8, 1.2] };
    let firstFailureMs: number | undefined;
    let newest: Trouble;
    using shown = new DisposableStack();
    for (let tries = 1; ; tries++) {
      try {
        return await body();
      } catch (error) {
        if (!(error instanceof Trouble) || !error.retryable || this.options.signal?.aborted === true) throw error;
        firstFailureMs ??= clock.monotonicMs();
        const patienceMs = isCoordinatorLoading(error)
          ? Math.max(loadWaitMs, takeoverWaitMs)
          : isEndedByTakeover(error)
            ? takeoverWaitMs
            : 0;
        if (error.code === "broker-unreachable" && clock.monotonicMs() - firstFailureMs >= silenceMs) throw error;
        if (tries > retries && clock.monotonicMs() - firstFailureMs >= patienceMs) throw error;
        newest = error;
        if (tries === 1) shown.use(this.options.onRetrying?.(() => newest));
        await clock.sleep(drawPauseMs(backoff, tries, random));
      }
    }
  }

  /**
   * Returns a connection to any broker. It prefers the one that responded last, then the bootstrap servers, and then the brokers from
   * metadata. If none responds, it rejects with the error "broker-unreachable", which names all of them.
   */
  async any(): Promise<ClientConnection> {
    const { bootstrap, clock } = this.options;
    const all = [...(this.#bootstrapPlace === undefined ? [] : [this.#bootstrapPlace]), ...bootstrap, ...this.#brokers.values()];
    const places = [...new Map(all.map((place) => [formatPlace(place), place])).values()];
    using _ = this.#watchSilence("the cluster", places);
    const connection = await connectFirst(places, (place) => this.#connectTo(place), clock);
    this.#bootstrapPlace = connection.place;
    return connection;
  }

  /** Connects to a broker at its address from metadata. Rejects with a retryable Trouble when the cluster does not list it. */
  async broker(nodeId: number): Promise<ClientConnection> {
    let place = this.#brokers.get(nodeId);
    if (place === undefined) {
      await this.metadata([]);
      place = this.#brokers.get(nodeId);
    }
    if (place === undefined) throw notListed(nodeId);
    return this.#reach(`broker ${nodeId}`, nodeId, place);
  }

  async controller(): Promise<ClientConnection> {
    await this.metadata([]);
    return this.#controllerId < 0 ? this.any() : this.broker(this.#controllerId);
  }

  /** Returns the node ids of the brokers. */
  async listBrokers(): Promise<readonly number[]> {
    await this.metadata([]);
    return [...this.#brokers.keys()];
  }

  async coordinator(groupId: string): Promise<ClientConnection> {
    const connection = await this.any();
    const request = (version: number) =>
      newFindCoordinatorRequest(version >= FIRST_WITH_MANY_KEYS ? { coordinatorKeys: [groupId] } : { key: groupId });
    const answer = await connection.request(findCoordinatorApi, request);
    const found = connection.pickVersion(findCoordinatorApi, {}) >= FIRST_WITH_MANY_KEYS ? answer.coordinators[0] : answer;
    expectNone(
      found?.errorCode ?? ErrorCodes.COORDINATOR_NOT_AVAILABLE,
      task(`group ${groupId}`, `see group ${groupId}`, ["DESCRIBE", "group", groupId]),
      found?.errorMessage,
    );
    const { nodeId = -1, host = "", port = 0 } = found ?? {};
    return this.#reach(`broker ${nodeId}, which coordinates group ${groupId}`, nodeId, { host, port });
  }

  /** Sends a Metadata request for `topics`, or for all if that is null. The topics' error codes are left to the caller. */
  async metadata(topics: readonly string[] | null, allowAutoTopicCreation = false, wantsOwners = false): Promise<MetadataResponse> {
    const connection = await this.any();
    const request = (version: number) =>
      newMetadataRequest({
        topics: topics === null ? null : topics.map((name) => newMetadataRequestTopic({ name })),
        allowAutoTopicCreation,
        unknownTaggedFields: wantsOwners && version >= METADATA_TAGS_FROM_VERSION ? OWNER_LISTING.write(null) : [],
      });
    const answer = await connection.request(metadataApi, request, { min: 4, max: METADATA_MAX_VERSION });
    this.#brokers.clear();
    for (const { nodeId, host, port } of answer.brokers) this.#brokers.set(nodeId, { host, port });
    this.#controllerId = answer.controllerId;
    return answer;
  }

  /** Like `topics`, but also returns the leaders of topics that are being restored. */
  owners(names: readonly string[] | null): Promise<readonly TopicInfo[]> {
    return this.topics(names, false, true);
  }

  /**
   * Returns the metadata of the topics `names`, or of all topics if that is null. If any topic has an error code, it rejects with the
   * Trouble for the first one.
   */
  async topics(names: readonly string[] | null, allowAutoTopicCreation = false, wantsOwners = false): Promise<readonly TopicInfo[]> {
    const { topics } = await this.metadata(names, allowAutoTopicCreation, wantsOwners);
    return collectInSlices(startListing(this.options), topics, (topic) => {
      if (topic.errorCode !== ErrorCodes.NONE) {
        const seeing = task(`topic ${topic.name}`, `see or use topic ${topic.name}`, ["DESCRIBE", "topic", `${topic.name}`]);
        throw kafkaTrouble(topic.errorCode, seeing, undefined, allowAutoTopicCreation);
      }
      const partitions = topic.partitions.map((each) => ({
        partition: each.partitionIndex,
        leaderId: each.leaderId,
        leaderEpoch: each.leaderEpoch,
        replicas: each.replicaNodes,
        isr: each.isrNodes,
      }));
      return {
        name: topic.name ?? "",
        topicId: topic.topicId,
        isInternal: topic.isInternal,
        partitions: partitions.sort((left, right) => left.partition - right.partition),
      };
    });
  }

  close(): void {
    for (const connecting of this.#connections.values()) {
      connecting.then(
        (connection) => connection.close(),
        () => {},
      );
    }
    this.#connections.clear();
  }

  /**
   * Connects to a broker at an address that another broker has given, as in Metadata. If it is unreachable, the error names it as `who`,
   * and points to its advertised address instead of the bootstrap servers.
   */
  async #reach(who: string, nodeId: number, place: Place): Promise<ClientConnection> {
    using _ = this.#watchSilence(`broker ${nodeId}`, [place]);
    try {
      return await this.#connectWhileListed(nodeId, place);
    } catch (error) {
      if (!(error instanceof Trouble) || error.code !== "broker-unreachable") throw error;
      throw peerTrouble(who, error);
    }
  }

  #watchSilence(who: string, places: readonly Place[]): Disposable | undefined {
    const { clock, onSilence } = this.options;
    if (onSilence === undefined) return undefined;
    const timer = clock.schedule(SAY_SILENCE_MS, () => {
      const addresses = places.map(formatPlace).join(", ");
      if (this.#saidSilent.has(addresses)) return;
      this.#saidSilent.add(addresses);
      onSilence(`${who} has not responded at ${addresses} for ${SAY_SILENCE_MS / 1000} s; check that firewalls let this machine reach it`);
    });
    return { [Symbol.dispose]: () => timer.cancel() };
  }

  /**
   * Connects to a broker, and gives up as soon as the metadata no longer lists it. A lost machine sends no TCP reset, but its failover
   * removes it from the metadata before the connection attempt times out.
   */
  async #connectWhileListed(nodeId: number, place: Place): Promise<ClientConnection> {
    const connecting = this.#connectTo(place);
    for (;;) {
      const connection = await withDeadline(this.options.clock, CHECK_LISTED_MS, connecting);
      if (connection !== undefined) return connection;
      await Promise.race([connecting, this.metadata([]).catch(() => {})]);
      if (!this.#brokers.has(nodeId)) throw notListed(nodeId);
    }
  }

  async #connectTo(place: Place): Promise<ClientConnection> {
    const key = formatPlace(place);
    const known = this.#connections.get(key);
    if (known !== undefined) {
      const connection = await known.catch(() => undefined);
      if (connection?.isOpen === true) return connection;
    }
    const opening = this.options.openConnection?.(place) ?? ClientConnection.open(place, this.options);
    this.#connections.set(key, opening);
    return opening;
  }
}
