/**
 * Tracks the leaders of the run's topic. It sends Metadata requests to the brokers in turn, and never waits for one before it asks the
 * next. So a lost machine, which sends no TCP reset, does not delay noticing a failover, and the bench does not lengthen a stall.
 */
import { keepTrouble } from "../../base/trouble.ts";
import { ClientConnection, formatPlace, type Place } from "../../client/client-connection.ts";
import type { KafkaClientOptions } from "../../client/kafka-client.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import { type MetadataResponse, metadataApi, newMetadataRequest, newMetadataRequestTopic } from "../../protocol/messages/metadata.ts";

const REFRESH_MS = 1_000;
const EARLY_REFRESH_MS = 50;
const REMEMBERED_CHANGES = 4;
/**
 * The bench concludes that its topic was deleted once Metadata responses have reported it as unknown for at least `afterMs`, and at least
 * `responses` times in a row. One response is not enough, because a broker's metadata can lag.
 */
const DELETED = { afterMs: 3_000, responses: 10 };
/** The Metadata versions that identify topics by name. */
const METADATA_VERSIONS = { min: 4, max: 12 };

export interface Leader {
  readonly nodeId: number;
  readonly epoch: number;
  /** Since when the broker is the leader, by the monotonic clock. */
  readonly sinceMs: number;
}

interface Source {
  connection: ClientConnection | undefined;
  isAsked: boolean;
}

const NO_LEADER: Leader = { nodeId: -1, epoch: -1, sinceMs: Number.NEGATIVE_INFINITY };

export class Leaders {
  readonly options: KafkaClientOptions;
  readonly topic: string;
  /** The address of the broker that last answered a Metadata request. New clients try it first. */
  lastPlace: Place | undefined;
  onDeleted: (() => void) | undefined;
  /** The leaders of each partition, the latest last. */
  readonly #leaders: Leader[][];
  readonly #places = new Map<number, Place>();
  readonly #sources = new Map<string, Source>();
  #askedMs = Number.NEGATIVE_INFINITY;
  #unknown: { readonly sinceMs: number; responses: number } | undefined;
  #turn = 0;
  #wantsEarlyRefresh = false;
  #isClosed = false;

  constructor(options: KafkaClientOptions, topic: string, partitions: number) {
    this.options = options;
    this.topic = topic;
    this.#leaders = Array.from({ length: partitions }, () => [NO_LEADER]);
  }

  get(partition: number): Leader {
    return this.#leaders[partition]!.at(-1)!;
  }

  listNodeIds(): Set<number> {
    return new Set(this.#leaders.map((known) => known.at(-1)!.nodeId));
  }

  hasAll(): boolean {
    return this.#leaders.every((known) => known.at(-1) !== NO_LEADER);
  }

  /** Returns the node id of the partition's leader at the monotonic time `atMs`, or -1 if that is unknown. */
  getNodeIdAt(partition: number, atMs: number): number {
    return (this.#leaders[partition]!.findLast(({ sinceMs }) => sinceMs <= atMs) ?? NO_LEADER).nodeId;
  }

  getPlace(nodeId: number): Place | undefined {
    return this.#places.get(nodeId);
  }

  listPlaces(): Place[] {
    const all = [...this.#places.values(), ...this.options.bootstrap];
    return [...new Map(all.map((place) => [formatPlace(place), place])).values()];
  }

  /** Requests an early metadata refresh, because a request has failed or is waiting. */
  refreshSoon(): void {
    this.#wantsEarlyRefresh = true;
    this.tick();
  }

  tick(): void {
    const nowMs = this.options.clock.monotonicMs();
    if (this.#isClosed || nowMs - this.#askedMs < (this.#wantsEarlyRefresh ? EARLY_REFRESH_MS : REFRESH_MS)) return;
    this.#askedMs = nowMs;
    this.#wantsEarlyRefresh = false;
    const places = this.listPlaces().filter((place) => this.#sources.get(formatPlace(place))?.isAsked !== true);
    if (places.length > 0) void this.#ask(places[this.#turn++ % places.length]!);
  }

  /**
   * Applies a Metadata response. A leader with an older epoch than the known one is ignored, because one broker's metadata can lag behind
   * another's.
   */
  take({ brokers, topics }: MetadataResponse): void {
    const sinceMs = this.options.clock.monotonicMs();
    if (topics[0]?.errorCode === ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION && this.hasAll()) this.#noteUnknown(sinceMs);
    else this.#unknown = undefined;
    for (const { nodeId, host, port } of brokers) this.#places.set(nodeId, { host, port });
    for (const { partitionIndex, leaderId: nodeId, leaderEpoch: epoch } of topics[0]?.partitions ?? []) {
      const known = this.#leaders[partitionIndex];
      const last = known?.at(-1);
      if (last === undefined || nodeId < 0 || (epoch >= 0 && epoch < last.epoch) || (nodeId === last.nodeId && epoch === last.epoch))
        continue;
      if (known!.push({ nodeId, epoch, sinceMs }) > REMEMBERED_CHANGES) known!.shift();
    }
    // Forgets the addresses of node ids that are gone, because brokers without a fixed node id come back under a new one.
    const used = new Set([...brokers.map(({ nodeId }) => nodeId), ...this.#leaders.map((known) => known.at(-1)!.nodeId)]);
    for (const nodeId of this.#places.keys()) if (!used.has(nodeId)) this.#places.delete(nodeId);
  }

  close(): void {
    this.#isClosed = true;
    for (const { connection } of this.#sources.values()) connection?.close();
  }

  #noteUnknown(nowMs: number): void {
    this.#unknown ??= { sinceMs: nowMs, responses: 0 };
    if (++this.#unknown.responses >= DELETED.responses && nowMs - this.#unknown.sinceMs >= DELETED.afterMs) this.onDeleted?.();
  }

  async #ask(place: Place): Promise<void> {
    const source = this.#sources.getOrInsert(formatPlace(place), { connection: undefined, isAsked: false });
    source.isAsked = true;
    try {
      if (source.connection?.isOpen !== true) source.connection = await ClientConnection.open(place, this.options);
      if (this.#isClosed) return source.connection.close();
      const request = newMetadataRequest({ topics: [newMetadataRequestTopic({ name: this.topic })], allowAutoTopicCreation: false });
      this.take(await source.connection.request(metadataApi, request, METADATA_VERSIONS));
      this.lastPlace = place;
    } catch (error) {
      keepTrouble(error);
      source.connection?.close();
      this.#sources.delete(formatPlace(place));
    }
    source.isAsked = false;
  }
}
