/**
 * The interface through which a broker talks to the other brokers of its cluster. The metadata log stays the only source of truth. Messages
 * only speed things up, and a broker that misses one learns the same from the log. The implementations are `network-peers.ts`, and
 * `no-peers.ts` for a process without connections.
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
  /** The SHA-256 hash of the broker's certificate, as 64 lowercase hexadecimal digits. */
  readonly fingerprint: string;
}

/**
 * This broker's current view of another broker, which is available without a request. The fields that it inherits from `PulseAnswer` come
 * from that broker's last response to a ping.
 */
export interface PeerState extends PulseAnswer {
  readonly isConnected: boolean;
  /**
   * The time for which a ping has been without a response, or 0 if none is outstanding. Time in which this process itself was too busy to
   * read does not count.
   */
  readonly silentMs: number;
}

/**
 * A peer counts as unresponsive after a ping has gone unanswered for this long. It may be too busy or cut off, or its machine may be dead.
 */
export const SILENCE_MS = 1_000;

/**
 * Returns whether the other broker is connected and responds to pings. An open connection alone proves nothing, because a lost machine
 * sends no TCP reset.
 */
export function isAnswering(state: PeerState | undefined): boolean {
  return state?.isConnected === true && state.silentMs < SILENCE_MS;
}

/** A function that accepts a separate connection (a stream) which the broker `fromNodeId` has opened. */
export type StreamHandler = (fromNodeId: number, connection: TransportConnection) => ConnectionEvents;

export interface PeerNetwork {
  /**
   * The host and port at which other brokers reach this one, and the fingerprint of its certificate. They are published when it registers
   * in the cluster metadata.
   */
  readonly local: Omit<PeerPlace, "nodeId">;
  /**
   * Sets the brokers that may connect and be called. It is called after each change of the cluster metadata. This broker's own entry is
   * skipped.
   */
  setPeers(peers: readonly PeerPlace[]): void;
  /**
   * Sends a request to another broker, and resolves with its response. It rejects with the Trouble of that broker's handler, or with one of
   * these:
   * - "peer-busy" (retryable), at once, if too many requests are open (`open-calls.ts`).
   * - "peer-unreachable" or "peer-timeout" (retryable). The other broker may have carried out the request.
   * - "peer-unsupported", if its release does not know this kind of request.
   * - "peer-message-too-large".
   */
  request<Request, Reply>(nodeId: number, call: PeerCall<Request, Reply>, request: NoInfer<Request>, deadlineMs: number): Promise<Reply>;
  /** Sends a message on a best-effort basis, without a response. */
  tell<Request>(nodeId: number, call: PeerCall<Request, unknown>, request: NoInfer<Request>): void;
  /** Registers the handler for one kind of request. Each kind can have only one. */
  handle<Request, Reply>(call: PeerCall<Request, Reply>, handler: NoInfer<PeerHandler<Request, Reply>>): void;
  /**
   * Opens a separate connection (a stream) to that broker's `onStream` handler, for WAL replication or for proxying requests between zones.
   * The first byte that is sent must not be zero. The stream ends when either process leaves the cluster, and is not reopened. Rejects with
   * the Trouble "peer-unreachable".
   */
  openStream(nodeId: number, events: ConnectionEvents): Promise<TransportConnection>;
  /**
   * Registers the handler for the streams that begin with `firstByte`. Without `firstByte`, it handles all streams that have no other
   * handler. A stream without any handler is closed.
   */
  onStream(handler: StreamHandler, firstByte?: number): void;
  /**
   * Calls `listener` once for each loss of a peer. A peer is lost if it had responded, its connection has ended, and an immediate reconnect
   * fails.
   */
  onLost(listener: (nodeId: number) => void): void;
  /**
   * Sets the callback `learn`, which must read the metadata log to its end and call `setPeers`. It is called in two cases:
   * - A process with an unknown certificate connects. The process is rejected if its certificate is still unknown afterwards.
   * - A peer is about to be reported as lost. It may simply have left the cluster.
   */
  onRefreshNeeded(learn: () => Promise<void>): void;
  /** While `isCutOff` returns true, the answers to pings say that this broker cannot reach the object store. */
  reportCutOff(isCutOff: () => boolean): void;
  /** It is set when this broker begins to shut down. From then on, its responses to pings report the shutdown. */
  isDraining: boolean;
  /** Returns whether this broker's network is saturated. The responses to pings report it. */
  isNetworkBusy: () => boolean;
  /** Returns the write latency of this broker's WAL volume. The responses to pings report it. */
  getVolumePulse: () => VolumePulse | undefined;
  /** Returns undefined if there is no such peer. */
  getState(nodeId: number): PeerState | undefined;
  close(): Promise<void>;
}

export function unreachable(nodeId: number, reason: string): Trouble {
  return new Trouble({ code: "peer-unreachable", message: `broker ${nodeId} cannot be reached: ${reason}`, retryable: true });
}
