/**
 * The interface for connections between brokers, which identify each other by the fingerprints of their certificates. The implementations
 * are `tls-transport.ts` and that of the simulator. A connection is handed to the caller only after the other side has proved that it owns
 * its certificate. The caller decides whether that certificate belongs to the cluster.
 */
import type { ConnectionEvents, TransportConnection, TransportListener } from "../base/transport.ts";

export interface PeerAcceptEvents {
  accept(connection: TransportConnection, fingerprint: string): ConnectionEvents;
  /** Called when a connection was closed before its peer could be identified. */
  refused(remoteAddress: string, reason: string): void;
}

export interface PeerTransport {
  /** This process's fingerprint: 64 hexadecimal digits in lower case. */
  readonly fingerprint: string;
  /** Starts to accept connections from other brokers. Throws a Trouble if the address cannot be bound. */
  listen(place: { readonly host: string; readonly port: number }, events: PeerAcceptEvents): TransportListener;
  /** Rejects when there is no connection by the deadline, or when the other side's certificate is not the one of `place`. */
  connect(
    place: { readonly host: string; readonly port: number; readonly fingerprint: string; readonly nodeId?: number },
    deadlineMs: number,
    events: ConnectionEvents,
  ): Promise<TransportConnection>;
}
