/**
 * Routes a broker's requests to the active controller, which writes the changes of all brokers into one metadata log entry (slot). When
 * that one cannot be reached, or does not answer in time, the broker writes the slot itself and is the active controller from then on.
 * Sequence numbers make the repeated request harmless. If that PUT is overdue and another broker writes the slot, the request goes to that
 * broker.
 *
 * A broker writes its own registration, because others do not know its certificate before. An evacuator has no connections, so its
 * recovering broker relays its requests. It would otherwise compete with the controller for every slot.
 */
import type { Clock, TimerHandle } from "../base/clock.ts";
import { ignoreTrouble, Trouble } from "../base/trouble.ts";
import type { ClusterImage } from "../metadata/image.ts";
import type { MetadataLog, SlotCopy } from "../metadata/log/metadata-log.ts";
import { peerCall } from "../peer/peer-call.ts";
import { isAnswering, type PeerNetwork, unreachable } from "../peer/peer-network.ts";
import type { ControllerClient } from "./broker-channel.ts";
import { mayPass } from "./catch-up.ts";
import type { Answer, Request } from "./changes.ts";
import { type Controller, NOT_CONTROLLER, notController } from "./controller.ts";

export interface ControllerClientOptions {
  readonly log: MetadataLog;
  readonly controller: Controller;
  readonly peers: PeerNetwork;
  readonly nodeId: number;
  readonly clock: Pick<Clock, "schedule">;
}

export type CopiedAnswer = Answer & { readonly copy?: SlotCopy | undefined };

/** Forwards a broker's changes to the controller. The handler refuses every other kind of request. */
export const CONTROLLER = peerCall<Request, CopiedAnswer>("controller");

/** Forwards a request of the sender's evacuator. */
export const RELAY = peerCall<Request, CopiedAnswer>("relay");

/** Resolves with undefined if the recovering broker has failed. */
export type Relay = (request: Request) => Promise<CopiedAnswer | undefined>;

export interface ControllerClients {
  readonly own: ControllerClient;
  /** For this broker's evacuators. */
  readonly relay: Relay;
}

/** Longer than any slot takes while the object store is well. */
const ANSWER_WITHIN_MS = 3_000;
const WATCH_EVERY_MS = 100;

export function connectToController({ log, controller, peers, nodeId, clock }: ControllerClientOptions): ControllerClients {
  const serve = async (from: number, request: Request, isAllowed: boolean): Promise<CopiedAnswer> => {
    const { controllerNodeId } = log.image;
    if (!isAllowed)
      throw new Trouble({ code: "peer-request-invalid", message: `broker ${from} sent what it may not send`, retryable: true });
    if (controllerNodeId !== nodeId) throw notController(controllerNodeId);
    const answer = await controller.submit(request, { isForwarded: true });
    // The asker waits for this slot.
    return { ...answer, copy: log.newestSlot };
  };
  peers.handle(CONTROLLER, (from, request) => serve(from, request, request.kind === "changes" && request.nodeId === from));
  peers.handle(RELAY, (from, request) => serve(from, request, isOfRecoveringBroker(request, from, log.image)));

  /** A lost machine sends no reset, so the request is given up as soon as the controller's pings show its silence. */
  const ask = (controllerNodeId: number, call: typeof CONTROLLER, request: Request): Promise<CopiedAnswer> => {
    const { promise: silence, reject } = Promise.withResolvers<never>();
    let timer: TimerHandle | undefined;
    const watch = (): void => {
      if (isAnswering(peers.getState(controllerNodeId))) timer = clock.schedule(WATCH_EVERY_MS, watch);
      else reject(unreachable(controllerNodeId, "it is silent"));
    };
    watch();
    return Promise.race([peers.request(controllerNodeId, call, request, ANSWER_WITHIN_MS), silence]).finally(() => timer?.cancel());
  };

  /** undefined: nobody else is active, or it does not answer. */
  const askActiveController = async (call: typeof CONTROLLER, request: Request): Promise<Answer | undefined> => {
    for (;;) {
      const { controllerNodeId, slot } = log.image;
      if (controllerNodeId === nodeId || !isAnswering(peers.getState(controllerNodeId))) return undefined;
      try {
        return acceptCopy(log, await ask(controllerNodeId, call, request));
      } catch (error) {
        if (!(error instanceof Trouble)) throw error;
        if (error.code !== NOT_CONTROLLER) return undefined;
      }
      try {
        await log.reach(slot + 1);
      } catch (error) {
        // Here it would end the broker's channel for good. The controller of this broker waits for the object store.
        if (!(error instanceof Trouble) || !mayPass(error)) throw error;
        return undefined;
      }
      // The other one is behind us.
      if (log.image.slot === slot) return undefined;
    }
  };

  const submit = async (call: typeof CONTROLLER, request: Request): Promise<Answer> => {
    for (;;) {
      try {
        return (await askActiveController(call, request)) ?? (await controller.submit(request, { mayReturn: true }));
      } catch (error) {
        if (!(error instanceof Trouble) || error.code !== NOT_CONTROLLER) throw error;
      }
    }
  };

  const relay: Relay = async (request) => {
    const answer = await submit(RELAY, request).catch(ignoreTrouble);
    return answer && { ...answer, copy: log.newestSlot };
  };
  const own: ControllerClient = (request) => (request.kind === "changes" ? submit(CONTROLLER, request) : controller.submit(request));
  return { own, relay };
}

/** The evacuator's end of the relay. Without an answer it writes the slot itself. */
export function connectThroughRecoveringBroker(relay: Relay, log: MetadataLog, own: ControllerClient): ControllerClient {
  return async (request) => {
    const relayed = await relay(request);
    return relayed === undefined ? own(request) : acceptCopy(log, relayed);
  };
}

function acceptCopy(log: MetadataLog, { copy, ...answer }: CopiedAnswer): Answer {
  // If it cannot be applied, whoever waits for the slot reads it and finds out why.
  if (copy !== undefined) log.accept(copy).catch(() => {});
  return answer;
}

/** Whether the request begins or continues a takeover of which `from` is the recovering broker. */
function isOfRecoveringBroker(request: Request, from: number, image: ClusterImage): boolean {
  if (request.kind === "suspect" || request.kind === "repair-pages") return false;
  if (request.kind === "register") return request.registration.takeover?.recoveringBroker?.nodeId === from;
  const walId = image.getBroker(request.nodeId)?.walId;
  return walId !== undefined && image.getRemoteWal(walId)?.attempt?.recoveringBroker?.nodeId === from;
}
