/** Sends a request between brokers to any node id, also to this broker's own. */
import { ignoreTrouble } from "../../base/trouble.ts";
import type { PeerCall, PeerCallKind, PeerHandler } from "../../peer/peer-call.ts";
import type { PeerNetwork } from "../../peer/peer-network.ts";

export class AnyBroker {
  readonly #peers: Pick<PeerNetwork, "handle" | "request">;
  readonly #nodeId: number;
  readonly #handlers = new Map<PeerCallKind, PeerHandler>();

  constructor(peers: Pick<PeerNetwork, "handle" | "request">, nodeId: number) {
    this.#peers = peers;
    this.#nodeId = nodeId;
  }

  handle<Request, Reply>(call: PeerCall<Request, Reply>, handler: NoInfer<PeerHandler<Request, Reply>>): void {
    this.#handlers.set(call, handler as PeerHandler);
    this.#peers.handle(call, handler);
  }

  /** Resolves with undefined if there is no response. The deadline does not apply to a request to this broker itself. */
  async ask<Request, Reply>(
    nodeId: number,
    call: PeerCall<Request, Reply>,
    request: NoInfer<Request>,
    deadlineMs: number,
  ): Promise<Reply | undefined> {
    try {
      if (nodeId !== this.#nodeId) return await this.#peers.request(nodeId, call, request, deadlineMs);
      return (await this.#handlers.get(call)?.(nodeId, request)) as Reply | undefined;
    } catch (error) {
      return ignoreTrouble(error);
    }
  }
}
