/**
 * Delays replies to other brokers' transaction requests until this broker has confirmed that no failover has fenced it. Otherwise a
 * coordinator that has been replaced could verify a transaction, and so admit a batch that never gets a commit or abort marker.
 *
 * A verification for a partition on this same broker needs no such check. The batch becomes visible only after its WAL commit has
 * succeeded, and that WAL commit fails once a failover has fenced the WAL.
 */
import type { PeerCall, PeerHandler } from "../peer/peer-call.ts";
import type { PeerNetwork } from "../peer/peer-network.ts";
import { answerConfirmed, type Confirmations } from "../storage/wal/confirmations.ts";

export interface PeerCalls extends Pick<PeerNetwork, "request" | "getState"> {
  /**
   * Registers the handler of a request from other brokers. Its replies wait until this broker has confirmed that no failover has replaced
   * it. `isSafeIfStale` returns true for a reply that is harmless even after a failover. Such a reply is sent at once.
   */
  handle<Request, Reply>(
    call: PeerCall<Request, Reply>,
    handler: NoInfer<PeerHandler<Request, Reply>>,
    isSafeIfStale?: (request: Request, reply: Reply) => boolean,
  ): void;
}

export function confirmReplies(peers: PeerCalls, confirmations: Pick<Confirmations, "noteArrival" | "confirm">): PeerCalls {
  return {
    request: (nodeId, call, request, deadlineMs) => peers.request(nodeId, call, request, deadlineMs),
    getState: (nodeId) => peers.getState(nodeId),
    handle: (call, handler, isSafeIfStale) =>
      peers.handle(call, (fromNodeId, request) =>
        answerConfirmed(
          confirmations,
          () => handler(fromNodeId, request),
          (reply) => isSafeIfStale?.(request, reply) === true,
        ),
      ),
  };
}
