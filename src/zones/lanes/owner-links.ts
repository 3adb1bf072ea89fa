/** A relay's links to all its owners, and the lanes of each client connection. */
import type { Clock } from "../../base/clock.ts";
import type { PeerNetwork } from "../../peer/peer-network.ts";
import type { Counter, Metrics } from "../../telemetry/telemetry.ts";
import type { LaneClient } from "./lane-messages.ts";
import { OwnerLink } from "./owner-link.ts";
import type { LaneEnd, RelayLane } from "./relay-lane.ts";

export interface OwnerLinksOptions {
  readonly peers: Pick<PeerNetwork, "openStream" | "getState">;
  readonly clock: Clock;
  readonly metrics: Metrics;
}

export interface RelayedClient {
  readonly clientId: string | null;
  readonly connection: Omit<LaneClient, "clientId"> & { readonly groups?: RelayLane["groups"]; readonly closed: AbortSignal };
}

/** An owner that has owed the answer to a ping for so long is given up. A lost machine sends no reset. */
const SILENT_MS = 3_000;

export class OwnerLinks {
  readonly #options: OwnerLinksOptions;
  readonly #ends: Readonly<Record<LaneEnd, Counter>>;
  readonly #links = new Map<number, OwnerLink>();
  /** By connection, and then by owner. */
  readonly #lanes = new WeakMap<object, Map<number, RelayLane>>();
  #isClosed = false;

  constructor(options: OwnerLinksOptions) {
    const { metrics } = options;
    this.#options = options;
    const help = "Lanes that have ended: with their `client`, with their `link` to the owner, by the `owner`, or by a `timeout`.";
    const count = (reason: LaneEnd): Counter => metrics.counter("weir_relay_lanes_ended_total", help, { reason });
    this.#ends = { client: count("client"), link: count("link"), owner: count("owner"), timeout: count("timeout") };
    const countLanes = (): number => this.#links.values().reduce((sum, link) => sum + link.laneCount, 0);
    metrics.observedGauge("weir_relay_lanes", "Pairs of a client's connection and an owner that this broker relays between.", countLanes);
  }

  get isEmpty(): boolean {
    return this.#links.size === 0;
  }

  /** The connection's open lane to the owner, or a new one. Undefined: the owner cannot be reached. */
  getLane({ clientId, connection }: RelayedClient, owner: number): RelayLane | undefined {
    const lanes = this.#getLanes(connection);
    const known = lanes.get(owner);
    if (known !== undefined) known.groups = connection.groups;
    if (known !== undefined && known.endReason === undefined) return known;
    if (this.#isClosed || connection.closed.aborted || !this.#isReached(owner)) return undefined;
    const { principal, host, listenerName } = connection;
    const lane = this.#getLink(owner).openLane({ principal, host, listenerName, clientId: clientId ?? "" });
    lane.groups = connection.groups;
    lanes.set(owner, lane);
    return lane;
  }

  /** Parcels for this owner would not be read. */
  sendsDirectly(owner: number): boolean {
    return this.#links.get(owner)?.sendsDirectly === true;
  }

  /** Call it several times a second. */
  check(): void {
    for (const [owner, link] of this.#links) {
      if (!this.#isReached(owner)) link.close("it does not answer");
      if (link.isClosed) this.#links.delete(owner);
    }
  }

  close(): void {
    this.#isClosed = true;
    for (const link of this.#links.values()) link.close("this broker stops");
    this.#links.clear();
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

  #getLink(owner: number): OwnerLink {
    const known = this.#links.get(owner);
    if (known !== undefined && !known.isClosed) return known;
    const link = new OwnerLink(owner, { ...this.#options, onLaneEnded: (why) => this.#ends[why].add(1) });
    this.#links.set(owner, link);
    return link;
  }

  #isReached(owner: number): boolean {
    const state = this.#options.peers.getState(owner);
    return state?.isConnected === true && state.silentMs < SILENT_MS;
  }
}
