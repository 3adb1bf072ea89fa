/**
 * How a broker talks to the other brokers of its cluster. The metadata log stays the only truth. Messages make things faster, and whatever
 * is lost is found in the log. Implementations: `network-peers.ts`, and `no-peers.ts` for a process without connections.
 *
 * Requests and replies consist of numbers, strings, booleans, null, arrays, plain objects, Uint8Array and Map (`body-codec.ts`).
 */
import type { ConnectionEvents, TransportConnection } from "../base/transport.ts";
import { Trouble } from "../base/trouble.ts";
import type { PeerCall, PeerHandler, PulseAnswer, VolumePulse } from "./peer-call.ts";

export interface PeerPlace {
  readonly nodeId: number;
  readonly host: string;
  readonly port: number;
  /** SHA-256 of its certificate: 64 hexadecimal digits in lower case. */
  readonly fingerprint: string;
}

/** What is known of a peer without asking it. The fields of `PulseAnswer` are from its last response to a ping. */
export interface PeerState extends PulseAnswer {
  readonly isConnected: boolean;
  /** Requests that wait there do not delay other kinds of calls. A broker of release 0.3 has one limit for all kinds. */
  readonly limitsEachKind?: boolean;
  /** How long it has owed the answer to a ping; 0: it owes none. Time in which this process itself was too busy to read does not count. */
  readonly silentMs: number;
}

/** A peer that has not responded to a ping for this long is too busy, cut off, or lost with its machine. */
export const SILENCE_MS = 1_000;

/** A connection alone proves nothing: a lost machine sends no reset. */
export function isAnswering(state: PeerState | undefined): boolean {
  return state?.isConnected === true && state.silentMs < SILENCE_MS;
}

/** Takes a stream that the broker `fromNodeId` has opened. */
export type StreamHandler = (fromNodeId: number, connection: TransportConnection) => ConnectionEvents;

export interface PeerNetwork {
  /** What this broker's registration says. */
  readonly local: Omit<PeerPlace, "nodeId">;
  /** Who may connect and be called: from the image's members, after each image. The own node is skipped. */
  setPeers(peers: readonly PeerPlace[]): void;
  /**
   * Above a limit of `open-calls.ts`, it rejects at once with the retryable Trouble "peer-busy".
   * Rejects with Trouble "peer-unreachable" or "peer-timeout" (retryable; the peer may have done what was asked), "peer-unsupported" when its release does not
   * know the kind, "peer-message-too-large", or the Trouble that its handler ended with.
   */
  request<Request, Reply>(nodeId: number, call: PeerCall<Request, Reply>, request: NoInfer<Request>, deadlineMs: number): Promise<Reply>;
  /** Best effort, no answer. */
  tell<Request>(nodeId: number, call: PeerCall<Request, unknown>, request: NoInfer<Request>): void;
  /** Each call has one handler. */
  handle<Request, Reply>(call: PeerCall<Request, Reply>, handler: NoInfer<PeerHandler<Request, Reply>>): void;
  /**
   * A connection of its own to that broker's `onStream`, for the copy of a WAL or the lanes of a relay. The first byte that is sent must
   * not be zero. It ends when either process is no member any more, and is not opened again. Rejects with Trouble "peer-unreachable".
   */
  openStream(nodeId: number, events: ConnectionEvents): Promise<TransportConnection>;
  /** Takes the streams that begin with `firstByte`, or without it all others. A stream that has no handler is closed. */
  onStream(handler: StreamHandler, firstByte?: number): void;
  /** Once for each loss: a peer that had answered has lost its connection and cannot be reached again at once. */
  onLost(listener: (nodeId: number) => void): void;
  /**
   * `learn` reads the metadata log to its end and calls `setPeers`. It is called when a process with an unknown certificate connects, which is refused if it is
   * still unknown then, and before a peer is called lost, which may have left the cluster.
   */
  onRefreshNeeded(learn: () => Promise<void>): void;
  /** While `isCutOff` returns true, the answers to pings say that this broker cannot reach the object store. */
  reportCutOff(isCutOff: () => boolean): void;
  /** Set when this broker begins to stop. The answers to pings say so from then on. */
  isDraining: boolean;
  /** For `PeerState.isBusy`. */
  isNetworkBusy: () => boolean;
  /** For `PeerState.volume`. */
  getVolumePulse: () => VolumePulse | undefined;
  /** undefined: no such peer. */
  getState(nodeId: number): PeerState | undefined;
  close(): Promise<void>;
}

export function unreachable(nodeId: number, reason: string): Trouble {
  return new Trouble({ code: "peer-unreachable", message: `broker ${nodeId} cannot be reached: ${reason}`, retryable: true });
}
