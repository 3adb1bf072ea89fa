/**
 * The network as the code sees it: byte streams that are accepted, read by events and written without buffering. Implementations:
 * `server/bun-transport.ts` (sockets) and the simulator's.
 */
import type { Movement } from "./waits/progress.ts";

export interface TransportConnection {
  /** "127.0.0.1:51234", "[::1]:51234". */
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
  /** Returns a chunk of `data` for reuse, once no view of it is needed. Chunks that are not returned are garbage collected. */
  recycle?(chunk: Uint8Array): void;
  /** Closes the connection after the bytes that `write` has accepted are sent. */
  close(): void;
  /**
   * Like `close`, but also resets the connection, so that the peer's next write fails. After a plain `close` that write succeeds, and the
   * peer notices only while it waits for the response.
   */
  closeAndReset?(): void;
  /** Closes the connection at once. Bytes that `write` has accepted may be lost. */
  terminate(): void;
  /** Returns undefined if the socket is closed, or if no counters are available. */
  readTcpCounts?(): TcpCounts | undefined;
  /**
   * Returns how many bytes the connection has transferred, and when it last did. Returns undefined if the socket is closed, or if no
   * counters are available.
   */
  readMovement?(): TcpMovement | undefined;
}

/** The transfer progress of a TCP connection since it was opened. */
export interface TcpMovement extends Movement {
  readonly isSending: boolean;
}

/** The kernel's counts since a connection began. Bytes include TLS. Segments include bare acknowledgements, and count modulo 2^32. */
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
  /** The TLS handshake of an accepted connection is complete. Comes before the first `data`, and not at all without TLS. */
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
  /** Whether clients are asked for a certificate. One that is not valid is rejected in any case. */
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
  /** The one version that may be used. Undefined: TLS 1.2 or 1.3. */
  readonly version?: TlsVersion;
  /** The TLS 1.2 cipher suites, in OpenSSL's names and separated by colons. */
  readonly ciphers?: string;
}

export interface ListenOptions {
  /** "" is every interface. */
  readonly host: string;
  /** 0: any free port. */
  readonly port: number;
  readonly backlog: number;
  /** The setting that error messages name. The default is "listeners". */
  readonly setting?: string;
  /** Undefined: connections are not encrypted. */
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
  | "distrusts-broker"
  | "no-certificate"
  | "untrusted-certificate"
  | "expired-certificate";

export interface AcceptEvents {
  accept(connection: TransportConnection): ConnectionEvents;
  /** Called when new connections must wait in the backlog, because the process is short of the resource that `reason` names. */
  paused(reason: string): void;
  resumed(): void;
  /**
   * Called when the TLS handshake of an accepted connection has failed. The connection's `ended` event follows. `isOwnFault` is true if the
   * handshake failed because the broker was too busy.
   */
  refused?(remoteAddress: string, failure: HandshakeFailure, isOwnFault?: boolean): void;
}

export interface TransportListener {
  readonly port: number;
  /**
   * While `isHeld` is true, new connections wait in the backlog. If it is called from inside `accept`, the current connection is accepted
   * and the next one waits. The method is absent where nothing limits connections (the simulator).
   */
  hold?(isHeld: boolean): void;
  /**
   * Ignores new connections from these hosts until the next call. They are neither accepted nor rejected, so the client waits and retries
   * by itself. Each call replaces the previous hosts. Returns the number of attempts that were ignored since the last call, or undefined if
   * this system cannot ignore any.
   */
  ignore?(hosts: readonly string[]): number | undefined;
  /**
   * Replaces the listener's TLS certificate and settings. New connections use them, and open connections are not affected. It throws if the
   * settings are invalid, and the old ones then stay in use.
   */
  renewTls?(tls: TlsSettings): void;
  /** Stops accepting connections. Open connections are not affected. */
  close(): void;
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
