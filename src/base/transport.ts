/**
 * The network interface of Weir's code. Connections are byte streams that deliver received data as events, and do not buffer writes.
 * `server/bun-transport.ts` implements it with sockets, and the simulator has its own implementation.
 */
import type { Movement } from "./waits/progress.ts";

export interface TransportConnection {
  /** The address and port of the other end, such as "127.0.0.1:51234" or "[::1]:51234". */
  readonly remoteAddress: string;
  /**
   * The subject of the client's TLS certificate, in the form that Java prints (RFC 2253). It is available once the `secured` event has
   * reported the end of the handshake. It is undefined without a client certificate.
   */
  readonly peerSubject?: string | undefined;
  /** Returns how many bytes were taken: 0 if the socket is full or gone. The caller sends the rest after `drained`. */
  write(bytes: Uint8Array): number;
  /** Stops reading from the socket. No `data` event occurs until `resume` is called. */
  pause(): void;
  resume(): void;
  /**
   * Hands back a chunk that a `data` event has delivered, so that its memory can be reused. No view of the chunk may be in use. Chunks that
   * are not handed back are garbage collected.
   */
  recycle?(chunk: Uint8Array): void;
  /** Closes the connection after the bytes that `write` has accepted are sent. */
  close(): void;
  /**
   * Like `close`, but also resets the connection, so that the peer's next write fails. After a plain `close` that write succeeds, and the
   * peer notices only while it waits for the response.
   */
  closeAndReset?(): void;
  /**
   * Ends the sending side after the accepted bytes, and goes on reading until the peer closes too. After `close`, a peer that is still
   * sending gets a reset, and may lose bytes that it has not read.
   */
  halfClose?(): void;
  /** Closes the connection at once. Bytes that `write` has accepted may be lost. */
  terminate(): void;
  /** Returns undefined if the socket is closed, or if no counters are available. */
  readTcpCounts?(): TcpCounts | undefined;
  /**
   * Returns how many bytes the connection has transferred, and when it last did. Returns undefined if the socket is closed, or if no
   * counters are available.
   */
  readMovement?(): TcpMovement | undefined;
  /** Returns what the kernel knows of the other end, also while reading is paused. Returns undefined if it cannot be asked. */
  readPeer?(): PeerState | undefined;
}

/** `closed`: its close or reset has arrived, perhaps behind unread bytes. `awaited`: it has not acknowledged all that was sent to it. */
export type PeerState = "open" | "awaited" | "closed";

/** The transfer progress of a TCP connection since it was opened. */
export interface TcpMovement extends Movement {
  readonly isSending: boolean;
}

/**
 * The kernel's TCP counters since a connection was opened. The byte counts include TLS overhead. The segment counts include pure ACKs, and
 * wrap around at 2^32.
 */
export interface TcpCounts {
  readonly sentBytes: number;
  readonly sentSegments: number;
  readonly receivedBytes: number;
  readonly receivedSegments: number;
  /** The maximum segment size (MSS). */
  readonly segmentBytes: number;
}

/** Receives the size of each write and each received chunk of one connection, and is notified when it closes. */
export interface ConnectionMeter {
  noteSent(bytes: number): void;
  noteReceived(bytes: number): void;
  ended(): void;
}

/**
 * The callbacks through which a connection reports its events. None of them is called synchronously from within `accept`, `write` or
 * `close`.
 */
export interface ConnectionEvents {
  /** Called when the TCP connection of an outgoing TLS connection is established, before the handshake. */
  reached?(): void;
  /** Called when the TLS handshake of an accepted connection is complete, before the first `data` event. It is never called without TLS. */
  secured?(): void;
  /**
   * Delivers received bytes. The callee owns the chunk, and may keep it. Once it no longer needs the chunk, it may free it early with
   * `TransportConnection.recycle`.
   */
  data(chunk: Uint8Array): void;
  drained(): void;
  /** Called once, whichever side closed the connection. No event follows it. */
  ended(): void;
}

export type TlsVersion = "TLSv1.2" | "TLSv1.3";

/** What a listener needs for TLS. All texts are PEM, and the key is not encrypted. */
export interface TlsSettings {
  /** The listener's own certificate first, then the ones that signed it. */
  readonly cert: string;
  readonly key: string;
  /** The certificate authorities that may sign client certificates. If this is undefined, the runtime's default ones apply. */
  readonly ca?: string | undefined;
  /** Whether clients are asked for a certificate. An invalid certificate is rejected even with "requested". */
  readonly clientAuth: "none" | "requested" | "required";
  readonly minVersion: TlsVersion;
  readonly maxVersion: TlsVersion;
  /**
   * The TLS 1.2 cipher suites, in OpenSSL's names and separated by colons. Those of TLS 1.3 cannot be configured. The default is the
   * runtime's list.
   */
  readonly ciphers?: string | undefined;
}

/** What a connection to a TLS listener needs. All texts are PEM. */
export interface ClientTls {
  /** The certificate authorities that may sign the server's certificate. If this is undefined, the runtime's default ones apply. */
  readonly ca?: string | undefined;
  /** The client's certificate and private key, for servers that require mutual TLS. */
  readonly identity?: { readonly cert: string; readonly key: string } | undefined;
  /** `host`: the certificate must be trusted and name the host. `chain`: it must be trusted. `nothing`: any certificate will do. */
  readonly verify: "host" | "chain" | "nothing";
  /** The host name for SNI and for verifying the server's certificate. It is needed if the connection is made to an IP address. */
  readonly serverName?: string;
  /** The only TLS version that may be used. If it is undefined, both TLS 1.2 and 1.3 are allowed. */
  readonly version?: TlsVersion;
  /** The TLS 1.2 cipher suites, in OpenSSL's names and separated by colons. */
  readonly ciphers?: string;
}

export interface ListenOptions {
  /** The address to listen on, or "" for all interfaces. */
  readonly host: string;
  /** The port to listen on, or 0 for any free port. */
  readonly port: number;
  readonly backlog: number;
  /** The name of the setting that configures this listener, for error messages. The default is "listeners". */
  readonly setting?: string;
  /** The listener's TLS settings. Without them, connections are not encrypted. */
  readonly tls?: TlsSettings | undefined;
}

/** Why a TLS handshake has failed. */
export interface HandshakeFailure {
  readonly reason: string;
  /** The kind of misconfiguration. It is set only for failures that an operator can fix. */
  readonly fault?: HandshakeFault;
}

export type HandshakeFault =
  | "speaks-plaintext"
  | "speaks-http"
  | "speaks-proxy"
  | "distrusts-broker"
  | "no-certificate"
  | "untrusted-certificate"
  | "expired-certificate";

export interface AcceptEvents {
  accept(connection: TransportConnection): ConnectionEvents;
  /** Called when new connections must wait in the backlog, because the process is short of the resource that `reason` names. */
  paused(reason: string): void;
  resumed(): void;
  /** Called when the TLS handshake of an accepted connection has failed. The connection's `ended` event follows. */
  refused?(remoteAddress: string, failure: HandshakeFailure): void;
}

export interface TransportListener {
  readonly port: number;
  /**
   * Pauses or resumes accepting. While paused, new connections wait in the backlog. A call from inside `accept` takes effect after the
   * current connection. The simulator lacks this method, because it does not limit connections.
   */
  hold?(isHeld: boolean): void;
  /**
   * Replaces the listener's TLS certificate and settings. New connections use them, and open connections are not affected. It throws if the
   * settings are invalid, and the old ones then stay in use.
   */
  renewTls?(tls: TlsSettings): void;
  /** Stops accepting connections. Open connections are not affected. */
  close(): void;
}

/** An outgoing connection was not ready in time. */
export class ConnectTimeout extends Error {
  readonly limitMs: number;

  constructor(limitMs: number) {
    super(`no connection within ${limitMs} ms`);
    this.limitMs = limitMs;
  }
}

export interface Transport {
  /**
   * The number of file descriptors that may be in use before the listeners stop accepting connections. It is undefined if there is no such
   * limit.
   */
  readonly descriptorCount?: number;
  /** Throws Trouble "listen-port-in-use", "listen-bad-address" or "listen-failed". */
  listen(options: ListenOptions, events: AcceptEvents): TransportListener;
  /**
   * Opens an outgoing connection. It resolves once the connection is established, including the TLS handshake if `tls` is given, and
   * rejects if that fails. `events` is called in the same way as for an accepted connection.
   */
  connect(host: string, port: number, events: ConnectionEvents, tls?: ClientTls): Promise<TransportConnection>;
}
