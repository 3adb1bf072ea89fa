/**
 * The network as the code sees it: byte streams that are accepted, read by events and written without buffering. Implementations:
 * `server/bun-transport.ts` (sockets) and the simulator's.
 */
import type { Movement } from "./waits/progress.ts";

export interface TransportConnection {
  /** "127.0.0.1:51234", "[::1]:51234". */
  readonly remoteAddress: string;
  /**
   * The subject of the client's certificate as Java writes it (RFC 2253), known from `secured` on. It is undefined without a client
   * certificate.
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
  /** Returns undefined in the same cases as `readTcpCounts`. */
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

/** The events that the owner of a connection receives. None of it is called from inside `accept`, `write` or `close`. */
export interface ConnectionEvents {
  /** The TLS handshake of an accepted connection is complete. Comes before the first `data`, and not at all without TLS. */
  secured?(): void;
  /** The chunk belongs to the receiver, who may hand it back early (`recycle`). */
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
  /** For servers that ask for a certificate. */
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
  /** The TLS handshake of an accepted connection has failed. Its `ended` follows. `isOwnFault`: the broker was too busy for it. */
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
  /** New connections see the new certificate, and open ones continue. Throws for invalid settings, and the old ones then stay. */
  renewTls?(tls: TlsSettings): void;
  /** Stops accepting connections. Open connections are not affected. */
  close(): void;
}

export interface Transport {
  /** The file descriptors that may be in use before listeners pause. Undefined if there is no such limit. */
  readonly descriptorCount?: number;
  /** Throws Trouble "listen-port-in-use", "listen-bad-address" or "listen-failed". */
  listen(options: ListenOptions, events: AcceptEvents): TransportListener;
  /** Resolves when connected, with `tls` after the handshake; rejects otherwise. Its events are those of an accepted connection. */
  connect(host: string, port: number, events: ConnectionEvents, tls?: ClientTls): Promise<TransportConnection>;
}
