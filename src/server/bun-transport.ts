/**
 * The `Transport` interface on Bun's TCP sockets. As measured, each `data` event brings a fresh chunk that is safe to keep, and `write`
 * returns the bytes taken and keeps nothing.
 *
 * The runtime accepts until accept(2) fails with EMFILE, which leaves no descriptors for files and the bucket. So accepting pauses before
 * that. The kernel assigns the lowest free number, so a new socket's number shows how many descriptors are open. During the pause, a
 * duplicate descriptor keeps the listening socket open, and the kernel keeps filling its backlog. A resumed listener adopts the duplicate.
 */

import { readFileSync } from "node:fs";
import type { Socket, TCPSocketListener } from "bun";
import type { Clock } from "../base/clock.ts";
import { listenOn } from "../base/listen-on.ts";
import { descriptorOf, SocketConnection } from "../base/socket-connection.ts";
import { SystemClock } from "../base/system/system-clock.ts";
import { readAbandonedMs } from "../base/system/tcp-counts.ts";
import { toClientOptions, toServerOptions } from "../base/tls-options.ts";
import {
  type AcceptEvents,
  type ClientTls,
  type ConnectionEvents,
  ConnectTimeout,
  type HandshakeFailure,
  type ListenOptions,
  type TlsSettings,
  type Transport,
  type TransportConnection,
  type TransportListener,
} from "../base/transport.ts";
import { codeOf } from "../base/trouble.ts";
import { distinguishedName } from "../security/distinguished-name.ts";
import { findForeignHandshake } from "./foreign-protocol.ts";
import { GIVEN_UP_MS } from "./lasting-effects.ts";
import { closeDescriptor, deferAccepting, duplicateDescriptor, setBacklog, tryPeekStart } from "./libc.ts";
import { AcceptLimiter, canLimitAccepting } from "./limiters/accept-limiter.ts";
import { CloseLimiter } from "./limiters/close-limiter.ts";
import { ReadLimiter } from "./limiters/read-limiter.ts";
import { describeFailure, HANDSHAKE_MS, TlsConnection } from "./tls-sockets.ts";

/**
 * Up to this many file descriptors are kept back from client connections. They stay free for the WAL, for files, and for object store
 * requests. The runtime makes at most 256 such requests at once.
 */
const RESERVED_DESCRIPTORS_MAX = 320;
const KEEP_ALIVE_DELAY_MS = 60_000;
/**
 * The maximum time for which the kernel delays accepting a TLS connection until its ClientHello has arrived (TCP_DEFER_ACCEPT). Without
 * that delay, many connections could be accepted before their ClientHello, and their handshakes would then start all at once.
 */
const FIRST_BYTES_S = 3;
/** The number of socket reads that an authentication takes: ApiVersions, SaslHandshake and the two messages of SCRAM. */
const LOGIN_CHUNKS = 4;

interface SocketState {
  readonly events: ConnectionEvents;
  loginChunksLeft: number;
  /** Set while the TLS handshake is in progress. */
  handshake?: TlsConnection | undefined;
  /** Why the TLS handshake will fail, if the first bytes show that. The TLS library recognizes neither PROXY nor OPTIONS. */
  readonly knownFailure?: HandshakeFailure | undefined;
}
type ServerSocket = Socket<SocketState | undefined>;

/** Returns this process's limit of open files. The runtime has raised it to the hard limit at startup. */
export function readDescriptorLimit(): number {
  const match = /^Max open files\s+(\d+)/m.exec(readFileSync("/proc/self/limits", "utf8"));
  return match === null ? Number.POSITIVE_INFINITY : Number(match[1]);
}

export class BunTransport implements Transport {
  readonly #highestDescriptor: number;
  readonly #limit: number;
  readonly #listeners = new Set<BunListener>();
  readonly #onBug: (error: unknown) => void;
  readonly clock: Clock;

  /** `onBug` receives exceptions from event handlers. The runtime would pass them to the socket's error handler, where nobody sees them. */
  constructor(onBug: (error: unknown) => void, descriptorLimit = readDescriptorLimit(), clock: Clock = new SystemClock()) {
    this.#onBug = onBug;
    this.clock = clock;
    this.#limit = descriptorLimit;
    this.#highestDescriptor = descriptorLimit - Math.min(RESERVED_DESCRIPTORS_MAX, Math.ceil(descriptorLimit / 4));
  }

  get descriptorCount(): number {
    return this.#highestDescriptor;
  }

  listen(options: ListenOptions, events: AcceptEvents): TransportListener {
    const listener = new BunListener(options, events, this);
    this.#listeners.add(listener);
    return listener;
  }

  /** Runs an event handler, and reports an exception from it as a bug. */
  guard(handler: () => void): void {
    try {
      handler();
    } catch (error) {
      this.#onBug(error);
    }
  }

  /**
   * Passes received bytes to the handler, and reports an exception as a bug. It does not use `guard`, to avoid a closure for each chunk.
   */
  deliver(events: ConnectionEvents | undefined, chunk: Uint8Array): void {
    try {
      events?.data(chunk);
    } catch (error) {
      this.#onBug(error);
    }
  }

  async connect(host: string, port: number, events: ConnectionEvents, tls?: ClientTls): Promise<TransportConnection> {
    if (tls !== undefined) return this.#connectSecurely(host, port, events, tls);
    const socket = await Bun.connect<undefined>({
      hostname: host,
      port,
      data: undefined,
      socket: {
        data: (_, chunk) => this.guard(() => events.data(chunk)),
        drain: () => this.guard(() => events.drained()),
        close: () => this.guard(() => events.ended()),
        error: () => {},
      },
    });
    socket.setNoDelay(true);
    return new SocketConnection(socket);
  }

  #connectSecurely(host: string, port: number, events: ConnectionEvents, tls: ClientTls): Promise<TransportConnection> {
    const connected = Promise.withResolvers<TransportConnection>();
    let socket: Socket<undefined> | undefined;
    let isSettled = false;
    const settle = (finish: () => void): void => {
      if (isSettled) return;
      isSettled = true;
      timer.cancel();
      finish();
    };
    const fail = (error: unknown): void =>
      settle(() => {
        socket?.terminate();
        connected.reject(error);
      });
    const timer = this.clock.schedule(HANDSHAKE_MS, () => fail(new ConnectTimeout(HANDSHAKE_MS)));
    Bun.connect<undefined>({
      hostname: host,
      port,
      data: undefined,
      tls: toClientOptions(host, tls),
      socket: {
        open: (opened) => {
          socket = opened;
          if (isSettled) opened.terminate();
          else this.guard(() => events.reached?.());
        },
        handshake: (opened, isDone, error) =>
          this.guard(() => {
            if (!isAcceptable(tls, isDone, error)) return fail(error ?? new Error("the TLS handshake failed"));
            settle(() => {
              opened.timeout(0);
              opened.setNoDelay(true);
              connected.resolve(new SocketConnection(opened));
            });
          }),
        data: (_, chunk) => this.guard(() => events.data(chunk)),
        drain: () => this.guard(() => events.drained()),
        close: () => {
          fail(new Error("the connection was closed during the TLS handshake"));
          this.guard(() => events.ended());
        },
        error: () => {},
      },
    }).catch(fail);
    return connected.promise;
  }

  /**
   * Returns the reason to pause accepting if a new connection's file descriptor is close to the process's limit. Otherwise returns
   * undefined.
   */
  findShortage(descriptor: number): string | undefined {
    return descriptor >= this.#highestDescriptor ? `descriptor ${descriptor} of ${this.#limit} is in use` : undefined;
  }

  /** Is called when a connection has closed and freed a file descriptor. Resumes the listeners that had paused for lack of descriptors. */
  tryAgain(): void {
    for (const listener of this.#listeners) listener.endShortage();
  }

  forget(listener: BunListener): void {
    this.#listeners.delete(listener);
  }
}

class BunListener implements TransportListener {
  readonly port: number;
  readonly #options: ListenOptions;
  readonly #events: AcceptEvents;
  readonly #transport: BunTransport;
  #active: TCPSocketListener<SocketState | undefined> | undefined;
  readonly #closes: CloseLimiter;
  readonly #reads: ReadLimiter<ServerSocket>;
  readonly #limiter: AcceptLimiter | undefined;
  #tls: TlsSettings | undefined;
  /** While accepting is paused, a duplicate file descriptor that keeps the listening socket open. Otherwise it is -1. */
  #heldDescriptor = -1;
  /**
   * Accepting is paused while one of these two flags is set. `#isShort` means that file descriptors are running out. `#isHeld` means that
   * the server has called `hold`.
   */
  #isShort = false;
  #isHeld = false;
  #isClosed = false;

  constructor(options: ListenOptions, events: AcceptEvents, transport: BunTransport) {
    this.#options = options;
    this.#events = events;
    this.#transport = transport;
    this.#tls = options.tls;
    this.#reads = new ReadLimiter(transport.clock, (socket, chunk) => transport.deliver(socket.data?.events, chunk));
    this.#closes = new CloseLimiter(transport.clock, options.tls !== undefined);
    this.#active = this.#open();
    this.port = this.#active.port;
    const descriptor = descriptorOf(this.#active);
    if (descriptor >= 0) setBacklog(descriptor, options.backlog);
    if (canLimitAccepting(options.backlog)) this.#limiter = new AcceptLimiter(transport.clock, options.tls !== undefined);
    if (this.#limiter !== undefined && options.tls !== undefined) deferAccepting(descriptor, FIRST_BYTES_S);
  }

  #open(): TCPSocketListener<SocketState | undefined> {
    return listenOn(this.#options.setting ?? "listeners", this.#options, (place) => this.#bind(place));
  }

  #bind(place: { hostname: string; port: number; fd?: number }): TCPSocketListener<SocketState | undefined> {
    return Bun.listen<SocketState | undefined>({
      ...place,
      data: undefined,
      // Without `allowHalfOpen`, the runtime would close each connection as soon as its client has closed it. `CloseLimiter` could then not
      // spread many closes over event-loop iterations.
      allowHalfOpen: true,
      ...(this.#tls === undefined ? {} : { tls: toServerOptions(this.#tls) }),
      socket: {
        open: (socket) => this.#transport.guard(() => this.#opened(socket)),
        ...(this.#tls === undefined ? {} : { handshake: this.#shaken }),
        data: (socket, chunk) => this.#received(socket, chunk),
        drain: (socket) => this.#transport.guard(() => socket.data?.events.drained()),
        end: (socket) => this.#transport.guard(() => this.#ended(socket)),
        close: (socket) => this.#transport.guard(() => this.#closed(socket)),
        // A network error is followed by `close`; without a handler the runtime would print it.
        error: () => {},
      },
    });
  }

  #opened(socket: ServerSocket): void {
    // A TLS client that has timed out in the listen backlog gets no handshake.
    if (this.#tls !== undefined && (readAbandonedMs(descriptorOf(socket)) ?? 0) >= GIVEN_UP_MS) {
      socket.terminate();
      this.#limiter?.acceptAll();
      return;
    }
    const isServed = this.#accept(socket);
    if (this.#active === undefined || this.#isClosed) return;
    this.#limiter?.noteAccepted(descriptorOf(this.#active), this.#reads.isSaturated, isServed);
  }

  /** The descriptor of the listening socket. */
  #getDescriptor(): number {
    this.#limiter?.restore();
    return this.#active === undefined ? this.#heldDescriptor : descriptorOf(this.#active);
  }

  /** Returns false if a TLS connection was closed before its handshake. */
  #accept(socket: ServerSocket): boolean {
    const shortage = this.#transport.findShortage(descriptorOf(socket));
    if (shortage !== undefined && !this.#isShort) {
      this.#isShort = true;
      if (this.#stopAccepting()) this.#events.paused(shortage);
      else this.#isShort = false;
    }
    socket.setNoDelay(true);
    socket.setKeepAlive(true, KEEP_ALIVE_DELAY_MS);
    if (this.#tls === undefined) {
      socket.data = { events: this.#events.accept(new SocketConnection(socket)), loginChunksLeft: 0 };
      return true;
    }
    const connection = new TlsConnection(socket);
    const events = this.#events.accept(connection);
    // The `accept` callback has rejected the connection and already closed it, so no TLS handshake is awaited.
    if (connection.isTerminated) return false;
    // Accepting is deferred until the first bytes have arrived (`FIRST_BYTES_S`), so they can be seen before the TLS library reads them.
    const start = tryPeekStart(descriptorOf(socket));
    const knownFailure = start === undefined ? undefined : findForeignHandshake(start);
    socket.data = { events, loginChunksLeft: this.#limiter === undefined ? 0 : LOGIN_CHUNKS, handshake: connection, knownFailure };
    return true;
  }

  /** Handles the end of a TLS handshake, successful or not. */
  readonly #shaken = (socket: ServerSocket, isDone: boolean, error: unknown): void =>
    this.#transport.guard(() => {
      const state = socket.data;
      if (state?.handshake === undefined) return;
      const certificate = isDone ? readPeerCertificate(socket) : undefined;
      const isMissing = certificate === undefined && this.#tls?.clientAuth === "required";
      if (!isDone || isMissing || (certificate !== undefined && error !== null)) {
        // A failed handshake is not reported if the client has disconnected by itself.
        if (codeOf(error) !== "ECONNRESET") this.#refuse(socket, state.knownFailure ?? describeFailure(error));
        return;
      }
      const connection = state.handshake;
      state.handshake = undefined;
      // Disables the socket's timeout, which the runtime would otherwise report after two idle minutes.
      socket.timeout(0);
      connection.secured(certificate === undefined ? undefined : distinguishedName(certificate));
      state.events.secured?.();
    });

  #refuse(socket: ServerSocket, failure: HandshakeFailure): void {
    const handshake = socket.data?.handshake;
    if (handshake === undefined) return;
    this.#events.refused?.(handshake.remoteAddress, failure);
    socket.terminate();
  }

  #received(socket: ServerSocket, chunk: Uint8Array): void {
    const state = socket.data;
    const isLogin = state !== undefined && state.loginChunksLeft > 0;
    if (isLogin) state.loginChunksLeft--;
    this.#reads.take(socket, chunk, this.#limiter?.isBacklogged === true, isLogin);
  }

  #ended(socket: ServerSocket): void {
    this.#reads.flush(socket);
    this.#closes.close(socket);
  }

  #closed(socket: ServerSocket): void {
    this.#reads.flush(socket);
    const state = socket.data;
    socket.data = undefined;
    state?.events.ended();
    this.#transport.tryAgain();
  }

  renewTls(tls: TlsSettings): void {
    const former = this.#tls;
    this.#tls = tls;
    // If the listener is paused, the connections in its backlog get the new certificate when it resumes.
    if (this.#active === undefined || this.#isClosed) return;
    const descriptor = duplicateDescriptor(this.#getDescriptor());
    try {
      if (descriptor < 0) throw new Error("no file descriptor is free");
      const renewed = this.#adopt(descriptor);
      this.#active.stop();
      this.#active = renewed;
    } catch (error) {
      this.#tls = former;
      if (descriptor >= 0) closeDescriptor(descriptor);
      throw error;
    }
  }

  hold(isHeld: boolean): void {
    this.#isHeld = isHeld;
    if (isHeld) this.#stopAccepting();
    else this.#goOnAccepting();
  }

  endShortage(): void {
    if (!this.#isShort || this.#isClosed) return;
    this.#isShort = false;
    this.#goOnAccepting();
    this.#events.resumed();
  }

  /**
   * Pauses accepting connections. A duplicate file descriptor keeps the listening socket open meanwhile. If no duplicate can be made,
   * accepting continues and the result is false.
   */
  #stopAccepting(): boolean {
    if (this.#active === undefined || this.#isClosed) return true;
    this.#heldDescriptor = duplicateDescriptor(this.#getDescriptor());
    if (this.#heldDescriptor < 0) return false;
    this.#active.stop();
    this.#active = undefined;
    return true;
  }

  #goOnAccepting(): void {
    if (this.#heldDescriptor < 0 || this.#isClosed || this.#isShort || this.#isHeld) return;
    const descriptor = this.#heldDescriptor;
    this.#heldDescriptor = -1;
    this.#active = this.#adopt(descriptor);
  }

  /** Listens on a socket that is already open. */
  #adopt(descriptor: number): TCPSocketListener<SocketState | undefined> {
    const adopted = this.#bind({ hostname: this.#options.host === "" ? "::" : this.#options.host, port: this.port, fd: descriptor });
    setBacklog(descriptor, this.#options.backlog);
    return adopted;
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#limiter?.close();
    this.#active?.stop();
    if (this.#heldDescriptor >= 0) closeDescriptor(this.#heldDescriptor);
    this.#heldDescriptor = -1;
    this.#transport.forget(this);
  }
}

/** Returns the client's certificate in DER, or undefined if it has sent none. */
function readPeerCertificate(socket: ServerSocket): Uint8Array | undefined {
  const certificate = socket.getPeerX509Certificate() as { readonly raw: Uint8Array } | undefined;
  return certificate?.raw;
}

function isAcceptable({ verify }: ClientTls, isDone: boolean, error: unknown): boolean {
  const code = codeOf(error);
  if (verify === "nothing") return isDone || CERTIFICATE_ERROR.test(code ?? "");
  return code === undefined ? isDone : verify === "chain" && code === "ERR_TLS_CERT_ALTNAME_INVALID";
}

/** Matches the error codes of a completed handshake whose certificate fails verification. */
const CERTIFICATE_ERROR = /CERT|UNABLE_TO_/;
