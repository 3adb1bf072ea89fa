/**
 * Byte streams between brokers that know each other by the fingerprints of their certificates. The implementations are `tls-transport.ts`
 * and that of the simulator. A stream is passed on only when the other side has proved its certificate. The caller decides whether that
 * certificate is accepted.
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
