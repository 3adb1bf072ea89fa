/**
 * Routes a broker's requests to the active controller, which batches the changes of all brokers into one metadata log entry (slot).
 *
 * If the controller cannot be reached or does not respond in time, the broker writes the entry itself, and so becomes the controller.
 * Sequence numbers keep the request from being applied twice. If the broker's PUT is slow and another broker writes the entry first, the
 * request is sent to that other broker.
 *
 * A broker always writes its own registration, because until then the others do not know its certificate.
 * A process that recovers a failed broker's WAL (an *evacuator*) has no connections to brokers, so its parent broker forwards its requests.
 * Otherwise the process would compete with the controller for every entry.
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

/**
 * The broker-to-broker call with which a broker sends its own metadata changes to the controller. The controller rejects any other kind of
 * request on this call, such as a registration.
 */
export const CONTROLLER = peerCall<Request, CopiedAnswer>("controller");

/**
 * The broker-to-broker call that sends the controller a request on behalf of a child process of the calling broker. Such a child process
 * recovers a failed broker's WAL.
 */
export const RELAY = peerCall<Request, CopiedAnswer>("relay");

/**
 * A broker recovers a failed broker's WAL in a child process. The child calls this function to have its parent forward a request to the
 * controller. Resolves with the controller's response, or with undefined if the parent fails.
 */
export type Relay = (request: Request) => Promise<CopiedAnswer | undefined>;

export interface ControllerClients {
  readonly own: ControllerClient;
  /** Forwards requests to the controller on behalf of this broker's child processes, which recover the WALs of failed brokers. */
  readonly relay: Relay;
}

/** How long a broker waits for the controller's response. A healthy object store writes any log entry faster than this. */
const ANSWER_WITHIN_MS = 3_000;
const WATCH_EVERY_MS = 100;

export function connectToController({ log, controller, peers, nodeId, clock }: ControllerClientOptions): ControllerClients {
  const serve = async (from: number, request: Request, isAllowed: boolean): Promise<CopiedAnswer> => {
    const { controllerNodeId } = log.image;
    if (!isAllowed)
      throw new Trouble({ code: "peer-request-invalid", message: `broker ${from} sent what it may not send`, retryable: true });
    if (controllerNodeId !== nodeId) throw notController(controllerNodeId);
    const answer = await controller.submit(request, { isForwarded: true });
    // The controller's response includes the newest metadata log entry. The requesting broker must apply that entry before it goes on, and
    // would otherwise have to read it from the bucket.
    return { ...answer, copy: log.newestSlot };
  };
  peers.handle(CONTROLLER, (from, request) => serve(from, request, request.kind === "changes" && request.nodeId === from));
  peers.handle(RELAY, (from, request) => serve(from, request, isOfRecoveringBroker(request, from, log.image)));

  /**
   * Sends a request to the controller. The request fails as soon as the controller stops responding to pings. The connection alone would
   * not show that, because a dead machine sends no TCP reset.
   */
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

  /** Sends the request to the controller on another broker. Returns undefined if there is no such controller, or if it does not respond. */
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
        // Do not throw a temporary error from reading the metadata log, because that would fail all later metadata changes of this broker.
        // Instead, the broker bypasses the controller and writes its request to the log itself, retrying until the object store works
        // again.
        if (!(error instanceof Trouble) || !mayPass(error)) throw error;
        return undefined;
      }
      // The metadata log names a controller, but that broker has replied that it is not the controller. If the log has no newer entry, that
      // broker has not yet learned of its own election. This broker then writes its request to the log itself.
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

/**
 * Returns the controller client for a recovery process, which is a child process that recovers a failed broker's WAL. The client sends each
 * request to its parent broker, which forwards it to the controller. If that fails, the child writes the request to the metadata log
 * itself.
 */
export function connectThroughRecoveringBroker(relay: Relay, log: MetadataLog, own: ControllerClient): ControllerClient {
  return async (request) => {
    const relayed = await relay(request);
    return relayed === undefined ? own(request) : acceptCopy(log, relayed);
  };
}

function acceptCopy(log: MetadataLog, { copy, ...answer }: CopiedAnswer): Answer {
  // The controller's response may include a copy of the newest metadata log entry. An error in applying that copy is ignored, because the
  // caller then reads the entry from the bucket and sees any real error there.
  if (copy !== undefined) log.accept(copy).catch(() => {});
  return answer;
}

/** Returns whether a request to the controller is part of a failover that broker `from` is carrying out. */
function isOfRecoveringBroker(request: Request, from: number, image: ClusterImage): boolean {
  if (request.kind !== "register" && request.kind !== "sign-off" && request.kind !== "changes") return false;
  if (request.kind === "register") return request.registration.takeover?.recoveringBroker?.nodeId === from;
  const walId = image.getBroker(request.nodeId)?.walId;
  return walId !== undefined && image.getRemoteWal(walId)?.attempt?.recoveringBroker?.nodeId === from;
}
