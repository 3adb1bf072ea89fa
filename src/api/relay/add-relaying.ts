/**
 * Wraps the handlers of requests that must reach a partition's leader. This broker can then be a relay, which forwards such
 * requests from its own zone's clients to leaders in other zones. It can also serve the relays of other zones.
 */
import { shareAcknowledgeApi } from "../../protocol/messages/share-acknowledge.ts";
import { shareFetchApi } from "../../protocol/messages/share-fetch.ts";
import type { Relay } from "../../zones/relay.ts";
import type { ApiHandler, SerialHandler } from "../handler.ts";
import type { ApiServices } from "../services.ts";
import { FetchedEnds } from "./fetched-ends.ts";
import { forwardRequests, isForwarded } from "./forwarded-requests.ts";
import { LaneServer, type LaneServerParts } from "./lane-server.ts";
import type { PollServices } from "./poll-server.ts";
import { RelayedShares } from "./relayed-shares.ts";
import { TailShipper } from "./tail-shipper.ts";

type Services = PollServices & Pick<ApiServices, "quotas" | "random" | "shares">;

/**
 * Returns the handlers with forwarding to remote leaders added, and starts serving the requests of other relays. `produce` is the
 * Produce handler that only appends locally. The Produce and Fetch handlers in `handlers` already do their own forwarding.
 */
export function addRelaying(
  services: Services,
  relay: Relay,
  produce: LaneServerParts["produce"],
  handlers: readonly ApiHandler[],
): readonly ApiHandler[] {
  const shares = new RelayedShares(services, relay);
  const others = new Map<number, SerialHandler<unknown, unknown>>();
  const wrap = (handler: Extract<ApiHandler, { kind: "serial" }>): ApiHandler => {
    if (handler.api.key === shareFetchApi.key) return shares.wrapFetch(handler);
    if (handler.api.key === shareAcknowledgeApi.key) return shares.wrapAcknowledge(handler);
    return isForwarded(handler) ? forwardRequests(services, relay, handler) : handler;
  };
  const wrapped = handlers.map((handler) => {
    if (handler.kind !== "serial") return handler;
    const relaying = wrap(handler);
    if (relaying !== handler) others.set(handler.api.key, handler);
    return relaying;
  });
  const parts = { services, relay, produce, others, shipper: new TailShipper(services, relay), fetchedEnds: new FetchedEnds() };
  relay.serve((...lane) => new LaneServer(parts, ...lane));
  return wrapped;
}
