/** The relays' part of a Fetch. A preferred read replica (KIP-392) is the relay in the client's zone. */
import type { TopicView } from "../../metadata/cluster-metadata.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import { streamKey } from "../../storage/types.ts";
import type { Relay } from "../../zones/relay.ts";
import { type FetchRead, type FetchReadOptions, type FetchTarget, UNKNOWN_ENDS } from "../fetch/fetch-read.ts";
import type { FetchRoutes } from "../fetch/fetch-routes.ts";
import type { FetchWaitOptions, FetchWaitServices, SessionRead } from "../fetch/fetch-wait.ts";
import type { RequestContext } from "../handler.ts";
import type { ApiServices } from "../services.ts";
import { findHintedLeader, findRelayFor, findWayBack } from "./client-routes.ts";
import { IgnoredReplicas } from "./ignored-replicas.ts";
import { RelayedFetch } from "./relayed-fetch.ts";

type Services = FetchWaitServices & Pick<ApiServices, "admin" | "config" | "relay" | "storage" | "zoneTraffic">;

const REPLICAS_FROM_VERSION = 11;

export class ReadReplicas implements FetchRoutes {
  readonly #services: Services;
  readonly #relay: Relay;
  readonly #relayed: RelayedFetch;
  readonly #ignored: IgnoredReplicas;

  constructor(services: Services, relay: Relay) {
    this.#services = services;
    this.#relay = relay;
    this.#relayed = new RelayedFetch(services, relay);
    this.#ignored = new IgnoredReplicas(services.clock);
  }

  get wasInUse(): boolean {
    return this.#relay.routes.wasInUse;
  }

  chooseReplicas(context: RequestContext, rackId: string): FetchReadOptions["findReplica"] {
    const { routes } = this.#relay;
    if (!routes.isInUse || context.apiVersion < REPLICAS_FROM_VERSION) return undefined;
    if (this.#ignored.isIgnoring(context.connection)) return undefined;
    const replica = findRelayFor(this.#services, context, this.#services.config.nodeId, rackId);
    return replica === undefined ? undefined : (topic) => (routes.getMode(topic) === "none" ? undefined : replica);
  }

  tryRead(wanted: readonly FetchTarget[] | SessionRead, options: FetchWaitOptions): Promise<FetchRead> | undefined {
    return this.#relayed.tryRead(wanted, options);
  }

  /**
   * If this broker leads a partition, it records each client that it sends to a relay. If it has stopped being a partition's relay, it
   * redirects the client away from itself.
   */
  followReplicas({ reads }: FetchRead, context: RequestContext, rackId: string): void {
    const { routes, stranded } = this.#relay;
    if (!routes.wasInUse || context.apiVersion < REPLICAS_FROM_VERSION) return;
    // A client whose zone is unknown was never redirected to a relay, so there is nothing to do.
    if (this.#services.zoneTraffic.clientZones.find(context, rackId) === undefined) return;
    for (const one of reads) {
      const { log, topic, target, replica, errorCode, isUnverified } = one;
      if (log !== undefined && replica !== undefined && !isUnverified) {
        stranded.note(replica, log);
        this.#ignored.note(context.connection, streamKey(log));
      }
      if (errorCode !== ErrorCodes.NOT_LEADER_OR_FOLLOWER || topic === undefined) continue;
      const hasRoute = routes.findOwner(topic, target.partition, false) !== undefined;
      one.replica = hasRoute ? undefined : findWayBack(this.#services, context, topic, target);
      if (one.replica !== undefined) Object.assign(one, { errorCode: ErrorCodes.NONE, ends: UNKNOWN_ENDS, isUnverified: false });
    }
  }

  findLeader(context: RequestContext, topic: TopicView, owner: number): number | undefined {
    return findHintedLeader(this.#services, context, topic, owner);
  }
}
