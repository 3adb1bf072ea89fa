/**
 * The current routes between zones: which topics are relayed, and which broker is the relay for each leader (`relay-map.ts`).
 *
 * It also remembers when a route has changed, because that can reorder a producer's batches. Its first batch may still be on the old route
 * when its second arrives on the new one. A partition that does not know the producer yet would accept the second batch first.
 * `api/produce/batch-order.ts` prevents that.
 */
import type { Clock } from "../base/clock.ts";
import type { Config } from "../config/config.ts";
import type { RelayMode } from "../config/zones/traffic-settings.ts";
import { hasMark, isLeaving } from "../metadata/balance/marks.ts";
import { readUnreached } from "../metadata/balance/unreached.ts";
import { isRunning, isServing } from "../metadata/broker-status.ts";
import type { ImageView, TopicView } from "../metadata/cluster-metadata.ts";
import type { TopicRulesCache } from "../partition/topic-rules.ts";
import { mapRelays, type RelayMap, type ZonedBroker } from "./relay-map.ts";

export interface RelayRoutesOptions {
  readonly config: Pick<Config, "nodeId" | "revision">;
  readonly clock: Pick<Clock, "monotonicMs">;
  readonly metadata: {
    readonly image: ImageView & { getSuspicion(nodeId: number): object | undefined };
    onChange(listener: (topicIds: ReadonlySet<string>) => void): void;
  };
  readonly topicRules: Pick<TopicRulesCache, "get">;
  readonly isDown: (nodeId: number) => boolean;
}

/**
 * How long a broker keeps forwarding requests to a leader after another broker has replaced it as that leader's relay. Clients need
 * this time to learn of the new relay.
 */
const HAND_OVER_MS = 5_000;
/**
 * How long after a change of route a producer's first batch may still be under way on the old route. During this time,
 * `api/produce/batch-order.ts` keeps a later batch from overtaking it. A relay whose machine is lost sends no TCP reset, and
 * librdkafka may wait 90 s for its response.
 */
export const FIRST_BATCHES_MS = 120_000;
const NO_RELAYS: ReadonlyMap<string, number> = new Map();

export class RelayRoutes {
  readonly #options: RelayRoutesOptions;
  /** The relay mode of each topic, by topic id. Topics with the mode "none" are left out. */
  readonly #modes = new Map<string, RelayMode>();
  /** The ids of the relayed topics with `weir.zone.parcels=false`. */
  readonly #withoutParcels = new Set<string>();
  #revision = 0;
  /** The ids of topics for which relaying was turned off while this process ran. Their consumers may still fetch from a relay. */
  readonly #formerTopicIds = new Set<string>();
  /** The revision of the settings from which `#modes` was computed. If it changes, all modes are computed again. */
  #configRevision: number | undefined;
  /** The cluster metadata from which the topics' relay modes (`#modes`) were last computed. */
  #image: ImageView | undefined;
  /** The time at which relaying of Produce requests was last turned on or off for each topic, by topic id. */
  readonly #modeChangedMs = new Map<string, number>();
  #map: RelayMap = new Map();
  #mapBasis = "";
  /** For each leader's node id, the monotonic time at which one of its relays last changed. */
  readonly #routeChangedMs = new Map<number, number>();
  /** Maps a leader's node id to the monotonic time at which this broker stopped being a relay for that leader. */
  readonly #replacedMs = new Map<number, number>();

  constructor(options: RelayRoutesOptions) {
    this.#options = options;
    options.metadata.onChange((topicIds) => this.refresh(topicIds));
    this.refresh();
  }

  /** Whether any topic is relayed between zones now. */
  get isInUse(): boolean {
    return this.#modes.size > 0;
  }

  getMode({ topicId }: TopicView): RelayMode {
    return this.#modes.get(topicId) ?? "none";
  }

  allowsParcels(topicId: string): boolean {
    return !this.#withoutParcels.has(topicId);
  }

  /** Rises when a topic's mode, its use of parcels or a relay changes. */
  get revision(): number {
    return this.#revision;
  }

  /** True if any topic is relayed, or was while this process ran. Consumers may then have been redirected to a relay. */
  get wasInUse(): boolean {
    return this.isInUse || this.#formerTopicIds.size > 0;
  }

  wasRelayed({ topicId }: TopicView): boolean {
    return this.#modes.has(topicId) || this.#formerTopicIds.has(topicId);
  }

  /** Returns the node ids of a leader's relays, by zone. The leader's own zone needs none. */
  getRelays(owner: number): ReadonlyMap<string, number> {
    return this.#map.get(owner) ?? NO_RELAYS;
  }

  /** Whether clients are sent to this broker for the partitions of `owner`. */
  isRelayOf(owner: number): boolean {
    return this.#isRelayOf(this.#map, owner);
  }

  /**
   * Returns the node id of the leader to which this broker, as its relay, forwards requests for the partition. Returns undefined if
   * this broker does not forward them.
   */
  findOwner(topic: TopicView, partition: number, isProduce: boolean): number | undefined {
    const mode = this.getMode(topic);
    if (mode === "none" || (isProduce && mode !== "all")) return undefined;
    const owner = this.#options.metadata.image.getPartition(topic.topicId, partition)?.ownerNodeId ?? -1;
    return this.isRelayOf(owner) || this.#isWithin(this.#replacedMs.get(owner), HAND_OVER_MS) ? owner : undefined;
  }

  /**
   * Returns whether the route of Produce requests has changed in the last two minutes. It has if relaying was turned on or off for the
   * topic, or if a relay of the leader `owner` has changed. A producer's earlier batch may then still be in flight on the old route.
   */
  hasChangedLately(topic: TopicView, owner: number): boolean {
    if (this.#isWithin(this.#modeChangedMs.get(topic.topicId), FIRST_BATCHES_MS)) return true;
    return this.getMode(topic) === "all" && this.#isWithin(this.#routeChangedMs.get(owner), FIRST_BATCHES_MS);
  }

  /**
   * Recomputes which topics are relayed and which brokers are the relays. It runs at each change of the cluster metadata. While any
   * topic is relayed, a timer must call it too, because a broker can be detected as down without such a change.
   */
  refresh(changedTopicIds: ReadonlySet<string> = new Set()): void {
    this.#refreshModes(changedTopicIds);
    if (this.isInUse) this.#refreshMap();
  }

  #refreshModes(changedTopicIds: ReadonlySet<string>): void {
    const { config, metadata } = this.#options;
    const { image } = metadata;
    const isAll = config.revision !== this.#configRevision || changedTopicIds.has("*");
    this.#configRevision = config.revision;
    const topicIds = isAll ? [...this.#modes.keys(), ...Array.from(image.topics(), ({ topicId }) => topicId)] : changedTopicIds;
    for (const topicId of topicIds) this.#refreshMode(topicId, image.getTopicById(topicId));
    this.#image = image;
  }

  #refreshMode(topicId: string, topic: TopicView | undefined): void {
    const { topicRules } = this.#options;
    const mode = topic === undefined ? "none" : topicRules.get(topic).relay;
    const before = this.#modes.get(topicId) ?? "none";
    if (topic === undefined || mode !== "none") this.#formerTopicIds.delete(topicId);
    else if (before !== "none") this.#formerTopicIds.add(topicId);
    const allowsParcels = mode === "none" || topicRules.get(topic!).allowsParcels;
    if (mode !== before || allowsParcels !== this.allowsParcels(topicId)) this.#revision += 1;
    if (allowsParcels) this.#withoutParcels.delete(topicId);
    else this.#withoutParcels.add(topicId);
    if (mode === before) return;
    if (mode === "none") this.#modes.delete(topicId);
    else this.#modes.set(topicId, mode);
    const isNew = this.#image?.getTopicById(topicId) === undefined;
    if (!isNew && (mode === "all" || before === "all")) this.#noteNow(this.#modeChangedMs, topicId);
  }

  #refreshMap(): void {
    const { image } = this.#options.metadata;
    const brokers = this.#listBrokers();
    const basis = JSON.stringify(brokers);
    if (basis !== this.#mapBasis) this.#replaceMap(mapRelays(brokers));
    this.#mapBasis = basis;
    // The routes through a relay count as changed as soon as the relay is suspected of having failed. Other brokers may consider it
    // down and redirect its clients before this broker does.
    for (const [owner, relays] of this.#map) {
      if (relays.values().some((relay) => image.getSuspicion(relay) !== undefined)) this.#noteNow(this.#routeChangedMs, owner);
    }
  }

  #listBrokers(): ZonedBroker[] {
    const { metadata, isDown } = this.#options;
    const { image } = metadata;
    return image.brokers().flatMap((broker) => {
      const { nodeId, rack: zone } = broker;
      if (zone === undefined || !isRunning(broker)) return [];
      const failsClients = hasMark(image, broker, "unreachable") || hasMark(image, broker, "keyless");
      const mayRelay = isServing(broker) && !isLeaving(image, broker) && !failsClients && !isDown(nodeId);
      return [{ nodeId, zone, mayRelay, unreached: readUnreached(image, broker) }];
    });
  }

  #replaceMap(map: RelayMap): void {
    const before = this.#map;
    this.#map = map;
    this.#revision += 1;
    for (const [owner, relays] of map) {
      const former = before.get(owner) ?? NO_RELAYS;
      const isSame = relays.size === former.size && relays.entries().every(([zone, relay]) => former.get(zone) === relay);
      if (!isSame) this.#noteNow(this.#routeChangedMs, owner);
      if (this.#isRelayOf(before, owner) && !this.#isRelayOf(map, owner)) this.#noteNow(this.#replacedMs, owner);
    }
  }

  #isRelayOf(map: RelayMap, owner: number): boolean {
    for (const relay of map.get(owner)?.values() ?? []) if (relay === this.#options.config.nodeId) return true;
    return false;
  }

  #isWithin(sinceMs: number | undefined, withinMs: number): boolean {
    return sinceMs !== undefined && this.#options.clock.monotonicMs() - sinceMs < withinMs;
  }

  /** Records the current time for `key`. It keeps the times in ascending order, and drops expired ones. */
  #noteNow<Key>(times: Map<Key, number>, key: Key): void {
    for (const [oldest, atMs] of times) {
      if (this.#isWithin(atMs, FIRST_BATCHES_MS)) break;
      times.delete(oldest);
    }
    times.delete(key);
    times.set(key, this.#options.clock.monotonicMs());
  }
}
