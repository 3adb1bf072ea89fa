/**
 * Holds the connections over which this broker, as a relay, forwards its clients' requests to leaders in other zones. It also tracks the
 * lanes on each connection. A lane carries the requests of one client connection to one leader.
 */
import type { Clock } from "../../base/clock.ts";
import type { PeerNetwork } from "../../peer/peer-network.ts";
import type { Counter, Metrics } from "../../telemetry/telemetry.ts";
import type { LaneClient } from "./lane-messages.ts";
import { OwnerChannel } from "./owner-channel.ts";
import type { LaneEnd, RelayLane } from "./relay-lane.ts";

export interface OwnerChannelsOptions {
  readonly peers: Pick<PeerNetwork, "openStream" | "getState">;
  readonly clock: Clock;
  readonly metrics: Metrics;
}

export interface RelayedClient {
  readonly clientId: string | null;
  readonly connection: Omit<LaneClient, "clientId"> & { readonly groups?: RelayLane["groups"]; readonly closed: AbortSignal };
}

/**
 * A relay counts a leader as unreachable if it has not answered a ping for this long. Pings are needed because a lost machine sends no
 * TCP reset.
 */
const SILENT_MS = 3_000;

export class OwnerChannels {
  readonly #options: OwnerChannelsOptions;
  readonly #ends: Readonly<Record<LaneEnd, Counter>>;
  readonly #channels = new Map<number, OwnerChannel>();
  /**
   * The lanes, by client connection and then by the leader's node id. A lane carries the requests of one client connection to one leader.
   */
  readonly #lanes = new WeakMap<object, Map<number, RelayLane>>();
  #isClosed = false;

  constructor(options: OwnerChannelsOptions) {
    const { metrics } = options;
    this.#options = options;
    const help =
      "Relayed client connections (lanes) that have ended: with their `client`, with their `channel` to the leader, by the leader (`owner`), or by a `timeout`.";
    const count = (reason: LaneEnd): Counter => metrics.counter("weir_relay_lanes_ended_total", help, { reason });
    this.#ends = { client: count("client"), link: count("link"), owner: count("owner"), timeout: count("timeout") };
    const countLanes = (): number => this.#channels.values().reduce((sum, channel) => sum + channel.laneCount, 0);
    metrics.observedGauge(
      "weir_relay_lanes",
      "Pairs of a client connection and a leader in another zone (lanes) that this broker relays between.",
      countLanes,
    );
  }

  get isEmpty(): boolean {
    return this.#channels.size === 0;
  }

  /**
   * Returns the lane that carries this client connection's requests to the leader `owner`, and opens it if necessary. Returns undefined if
   * the leader cannot be reached.
   */
  getLane({ clientId, connection }: RelayedClient, owner: number): RelayLane | undefined {
    const lanes = this.#getLanes(connection);
    const known = lanes.get(owner);
    if (known !== undefined) known.groups = connection.groups;
    if (known !== undefined && known.endReason === undefined) return known;
    if (this.#isClosed || connection.closed.aborted || !this.#isReached(owner)) return undefined;
    const { principal, host, listenerName } = connection;
    const lane = this.#getChannel(owner).openLane({ principal, host, listenerName, clientId: clientId ?? "" });
    lane.groups = connection.groups;
    lanes.set(owner, lane);
    return lane;
  }

  /**
   * Returns whether this relay sends records to the leader `owner` over the network instead of through the object store. It does so
   * for 5 s after the leader has failed to read relayed records from there.
   */
  sendsDirectly(owner: number): boolean {
    return this.#channels.get(owner)?.sendsDirectly === true;
  }

  /** Closes this broker's relay connections to leaders in other zones that no longer answer pings, and unused ones. Call it several times a second. */
  check(): void {
    for (const [owner, channel] of this.#channels) {
      if (!this.#isReached(owner)) channel.close("it does not respond");
      else if (channel.isUnused) channel.close("it is not used");
      if (channel.isClosed) this.#channels.delete(owner);
    }
  }

  close(): void {
    this.#isClosed = true;
    for (const channel of this.#channels.values()) channel.close("this broker stops");
    this.#channels.clear();
  }

  #getLanes(connection: RelayedClient["connection"]): Map<number, RelayLane> {
    const known = this.#lanes.get(connection);
    if (known !== undefined) return known;
    const lanes = new Map<number, RelayLane>();
    this.#lanes.set(connection, lanes);
    connection.closed.addEventListener("abort", () => {
      for (const lane of lanes.values()) lane.noteClientGone();
    });
    return lanes;
  }

  #getChannel(owner: number): OwnerChannel {
    const known = this.#channels.get(owner);
    if (known !== undefined && !known.isClosed) return known;
    const channel = new OwnerChannel(owner, { ...this.#options, onLaneEnded: (why) => this.#ends[why].add(1) });
    this.#channels.set(owner, channel);
    return channel;
  }

  #isReached(owner: number): boolean {
    const state = this.#options.peers.getState(owner);
    return state?.isConnected === true && state.silentMs < SILENT_MS;
  }
}
