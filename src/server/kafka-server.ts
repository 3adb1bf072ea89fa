/**
 * The Kafka server of a broker. It opens the listeners, owns their connections, closes idle and stalled ones, and closes all of them
 * gracefully at shutdown. The constructor opens nothing.
 */

import { Applications } from "../api/applications/applications.ts";
import { findRemedy } from "../api/applications/connection-reasons.ts";
import type { ApiHandler } from "../api/handler.ts";
import { HTTP_USER_LISTENER } from "../api/http-user-addresses.ts";
import { WorkMemory } from "../api/work-memory.ts";
import { AssertionFailure } from "../base/assert.ts";
import { BufferPool } from "../base/buffer-pool.ts";
import type { Clock } from "../base/clock.ts";
import { forEachInSlices } from "../base/collections/in-slices.ts";
import { hostOf } from "../base/ip-address.ts";
import { PeriodicTasks } from "../base/periodic.ts";
import { TimeSlices } from "../base/time-slices.ts";
import type { AcceptEvents, ConnectionEvents, HandshakeFailure, Transport, TransportConnection } from "../base/transport.ts";
import { stackOf, Trouble } from "../base/trouble.ts";
import type { LastingCondition } from "../base/waits/lasting-condition.ts";
import type { AcceptLimits } from "../config/accept-limits.ts";
import type { ListenerConfig } from "../config/config.ts";
import { resolveUser } from "../security/authorizer.ts";
import { parsePrincipalRules } from "../security/principal-mapping.ts";
import type { LoginRefusal, Mechanisms } from "../security/sasl/exchange.ts";
import type { Counter, Logger, Metrics } from "../telemetry/telemetry.ts";
import type { ClientAddresses, RelayedSocket } from "../zones/relayed-clients.ts";
import { AcceptControl, type FullLimit } from "./accept-control.ts";
import { ApplicationConnections, type ApplicationConnectionsOptions } from "./application-connections.ts";
import { CertificateWatch, type CertificateWatchOptions } from "./certificate-watch.ts";
import { ChunkPool } from "./chunk-pool.ts";
import { Connection } from "./connection.ts";
import { Dispatcher, type RoutedRequest } from "./dispatcher.ts";
import { IterationFlusher } from "./iteration-flusher.ts";
import { LeftConnections } from "./left-connections.ts";
import type { ListenerIdentity } from "./login.ts";
import { LoginFailures, type LoginFailuresOptions } from "./login-failures.ts";
import { MEMORY_WARNING, MemoryGate, watchMemoryWaits } from "./memory-gate.ts";
import { OpenListener } from "./open-listener.ts";
import { STAGING_BYTES } from "./output-queue.ts";
import { ReachedListeners } from "./reached-listeners.ts";
import {
  CLOSE_REASONS,
  type CloseCause,
  type CloseReason,
  type ConnectionLimits,
  type ServerShared,
  type TenantConnectionsPort,
} from "./server-shared.ts";
import { Standstill } from "./standstill.ts";

type Mutable<T> = { -readonly [K in keyof T]: T[K] };

function refuse(connection: TransportConnection): ConnectionEvents {
  connection.terminate();
  return { data: () => {}, drained: () => {}, ended: () => {} };
}

export interface KafkaServerOptions extends Pick<CertificateWatchOptions, "listClientHosts"> {
  readonly clock: Clock;
  readonly transport: Transport;
  readonly logger: Logger;
  readonly metrics: Metrics;
  readonly processor?: NonNullable<LoginFailuresOptions["processor"]>;
  /** Counts the network bytes of connections by the client's availability zone. */
  readonly traffic?: ServerShared<Connection>["traffic"];
  readonly limits: ConnectionLimits;
  /** The limits for clients that have not authenticated: `sasl.server.max.receive.size` and `connection.failed.authentication.delay.ms`. */
  readonly logins: { readonly maxFrameBytes: number; readonly failureDelayMs: number };
  readonly requestMemoryBytes: number;
  /** The memory for the items and the response of one request (`api/work-memory.ts`). There is no limit by default. */
  readonly workLimitBytes?: number;
  /** Called when a large request has ended. */
  readonly onGarbage?: (() => void) | undefined;
  readonly backlog: number;
  /** The initial limits on the number and rate of connections. `limitAccepting` replaces them later. */
  readonly acceptLimits: AcceptLimits;
  readonly applicationLimit?: ApplicationConnectionsOptions;
  /** Ends the process after a bug, such as a failed assertion in a handler. */
  readonly onBug: (error: unknown) => void;
}

/** The interval at which connections are checked for idleness and stalled frames. */
const SWEEP_MS = 1000;
/**
 * A connection above its address's `connection_creation_rate` is closed after a delay, so that the client does not reconnect at once. This
 * is the maximum delay. A longer one would only tie up file descriptors.
 */
const MAX_REFUSAL_DELAY_MS = 1000;
/**
 * The pool of buffers for requests that span several socket reads keeps at most this many unused bytes. It frees them after
 * FRAME_BUFFERS_IDLE_MS without use.
 */
const RETAINED_FRAME_BYTES = 32 * 1024 * 1024;
const FRAME_BUFFERS_IDLE_MS = 2_000;
/** The maximum request memory of all unauthenticated connections together. It is also limited to a quarter of `request.memory.bytes`. */
const STRANGERS_MEMORY_BYTES = 16 * 1024 * 1024;

export class KafkaServer {
  private readonly options: KafkaServerOptions;
  private readonly shared: Mutable<ServerShared<Connection>>;
  private readonly dispatcher: Dispatcher;
  private readonly gate: MemoryGate;
  private readonly connections = new Set<Connection>();
  private readonly listeners = new Map<string, OpenListener>();
  private readonly accepting: AcceptControl;
  /** Reloads the certificates of all TLS listeners when their files change. The HTTP listener may add its certificate too. */
  readonly certificates: CertificateWatch;
  readonly applications: Applications;
  /** Counts failed authentications by client address, including those at the HTTP API, and bans addresses that use up the CPU. */
  readonly failures: LoginFailures;
  /** The SASL mechanisms for listeners that require authentication. Set it before `startServing`. */
  mechanisms: Mechanisms = new Map();
  /** Returns why an authenticated principal may not connect, for example because its tenant is closed. Set it before `startServing`. */
  findObjection: (principal: string) => LoginRefusal | undefined = () => undefined;
  /** It is undefined until the broker has read the metadata log, and knows its tenants. */
  #tenantConnections: TenantConnectionsPort<Connection> | undefined;
  private readonly closing = new AbortController();
  private readonly closes: ReadonlyMap<CloseReason, Counter>;
  private readonly accepted: Counter;
  private readonly pausedListeners = new Set<string>();
  private readonly pauseCount: Counter;
  private readonly standstill: Standstill;
  /** Counts a new connection against its address's `connection_creation_rate`. Returns by how many milliseconds it is too early, or 0. */
  private measureAddress: (host: string) => number = () => 0;
  private catchUp: (() => Promise<void>) | undefined;
  readonly #tasks: PeriodicTasks;
  readonly #charged: ApplicationConnections<Connection> | undefined;
  readonly #memoryWaits: LastingCondition;
  readonly #left = new LeftConnections<Connection>();
  private nextConnectionId = 1;
  private onEmpty: (() => void) | undefined;
  private isDraining = false;
  #isCheckingDeadlines = false;

  constructor(options: KafkaServerOptions) {
    const { clock, metrics, limits } = options;
    this.options = options;
    this.#tasks = new PeriodicTasks(options);
    this.#charged = options.applicationLimit && new ApplicationConnections(options.applicationLimit);
    this.standstill = new Standstill(clock);
    this.gate = new MemoryGate(options.requestMemoryBytes);
    this.#memoryWaits = watchMemoryWaits(this.gate, clock, options.logger);
    this.dispatcher = new Dispatcher(clock, metrics, new WorkMemory(options.workLimitBytes ?? Number.POSITIVE_INFINITY, options.onGarbage));
    const findPort = (listenerName: string): number | undefined => this.listeners.get(listenerName)?.port;
    this.applications = new Applications({ ...options, zones: options.traffic?.clientZones, findPort });
    this.accepting = new AcceptControl({
      clock,
      limits: options.acceptLimits,
      onHold: (name, reason, isBrief) => this.holdListener(name, reason, isBrief),
    });
    this.certificates = new CertificateWatch(options);
    this.accepted = metrics.counter("weir_connections_accepted_total", "Connections accepted.");
    this.pauseCount = metrics.counter(
      "weir_accept_pauses_total",
      "How often accepting connections was paused, because of missing file descriptors, max.connections or max.connection.creation.rate.",
    );
    this.closes = new Map(
      CLOSE_REASONS.map((reason) => [
        reason,
        metrics.counter("weir_connections_closed_by_broker_total", "Connections that the broker closed.", { reason }),
      ]),
    );
    metrics.observedGauge("weir_connections", "Open connections.", () => this.connections.size);
    metrics.observedGauge("weir_accept_paused", "1 while a listener accepts no connections.", () =>
      this.pausedListeners.size > 0 ? 1 : 0,
    );
    metrics.observedGauge(
      "weir_request_memory_used_bytes",
      "Memory used by requests, limited by request.memory.bytes.",
      () => this.gate.budget.usedBytes,
    );
    metrics.observedGauge(
      "weir_frame_buffers_free_bytes",
      "Free buffers kept for later requests.",
      () => this.shared.frameBuffers.freeBytes,
    );
    metrics.observedGauge(
      "weir_request_memory_waiting",
      "Connections that wait for request memory.",
      () => this.gate.budget.waitingCount + this.dispatcher.work.waitingCount,
    );
    this.failures = new LoginFailures(options);
    const getMechanisms = (): Mechanisms => this.mechanisms;
    this.shared = {
      logins: {
        ...options.logins,
        clock,
        gate: new MemoryGate(Math.min(STRANGERS_MEMORY_BYTES, options.requestMemoryBytes / 4)),
        failures: this.failures,
        findObjection: (principal) => this.findObjection(principal),
        get mechanisms() {
          return getMechanisms();
        },
      },
      clock,
      limits,
      gate: this.gate,
      traffic: options.traffic,
      dispatcher: this.dispatcher,
      applications: this.applications,
      isServing: false,
      reached: new ReachedListeners(clock),
      noteArrival: (nowMs) => this.noteStandstill(nowMs),
      noteMemoryWait: (comesFirst) => {
        this.#memoryWaits.watch();
        if (comesFirst) clock.defer(this.#freeMemory);
      },
      left: this.#left,
      frameBuffers: new BufferPool({
        clock,
        retainedBytes: Math.min(RETAINED_FRAME_BYTES, options.requestMemoryBytes),
        idleMs: FRAME_BUFFERS_IDLE_MS,
      }),
      chunkPool: new ChunkPool(),
      staging: new Uint8Array(STAGING_BYTES),
      flusher: new IterationFlusher(clock),
      metrics: {
        receivedBytes: metrics.counter("weir_network_received_bytes_total", "Bytes read from clients."),
        sentBytes: metrics.counter("weir_network_sent_bytes_total", "Bytes written to clients."),
        countClose: (reason) => this.closes.get(reason)?.add(1),
      },
      admit: (connection) => this.#admit(connection),
      findCrowding: (principal, listener) => this.#findCrowding(resolveUser(principal).tenantName, listener),
      charge: (connection, clientId) => this.#charged?.charge(connection, clientId),
      logClosed: (connection, cause) => this.logClosed(connection, cause),
      handlerFailed: (connection, request, error) => this.handlerFailed(connection, request, error),
      forget: (connection) => this.forget(connection),
    };
  }

  /** Returns the server's current warnings, such as exhausted request memory, for /readyz and `weir cluster`. */
  getWarnings(): readonly string[] {
    const warnings = this.#memoryWaits.isLasting ? [MEMORY_WARNING] : [];
    if (this.pausedListeners.size > 0) warnings.push("new connections wait, because max.connections or the file descriptors are used up");
    return warnings;
  }

  /** Checks that the listeners could be opened now, without serving any client. Throws the Trouble that `open` would. */
  check(listeners: readonly ListenerConfig[]): void {
    const silent: AcceptEvents = { accept: refuse, paused: () => {}, resumed: () => {} };
    const { transport, backlog } = this.options;
    for (const { host, port, security } of listeners) {
      parsePrincipalRules(security?.principalRules ?? "");
      const tls = security?.tls && this.certificates.load(security.tls).tls;
      transport.listen({ host, port, backlog, tls }, silent).close();
    }
  }

  /**
   * Opens the listeners, and returns them with their actual ports. Connections are accepted, and wait for `startServing`. If it throws a
   * Trouble, no listener is open.
   */
  open(listeners: readonly ListenerConfig[]): readonly ListenerConfig[] {
    try {
      const opened = listeners.map((listener) => ({ ...listener, port: this.listen(listener).port }));
      this.#tasks.every(
        () => this.#planSweep(),
        () => this.#sweep(),
      );
      return opened;
    } catch (error) {
      this.closeListeners();
      throw error;
    }
  }

  /**
   * Applies new connection limits. Clients in the backlog are accepted if there is room now. If more connections are open than
   * `max.connections` allows, those that have been idle for longest are closed, as in Kafka.
   */
  limitAccepting(limits: AcceptLimits): void {
    this.accepting.setLimits(limits);
    const { excess } = this.accepting;
    if (excess === 0) return;
    const bySilence = [...this.connections]
      .filter(({ listenerName }) => listenerName !== HTTP_USER_LISTENER)
      .sort((left, right) => left.lastActiveMs - right.lastActiveMs);
    for (const connection of bySilence.slice(0, excess)) {
      this.closes.get("excess")?.add(1);
      connection.terminate();
    }
    this.options.logger.warn("server.excess-closed", "max.connections was lowered; the connections idle for longest were closed", {
      closed: excess,
      maxConnections: limits.maxConnections,
    });
  }

  /** Sets the quota on new connections for each address. `measure` is called for each new connection. */
  limitAddresses(measure: (host: string) => number): void {
    this.measureAddress = measure;
  }

  /**
   * Sets the function that returns the name prefix of a user's tenant. A tenant's Kafka clients use topic and group names without that
   * prefix, so the server adds and removes it. Call it before `startServing`.
   */
  renameForTenants(findPrefix: ServerShared<Connection>["findNamePrefix"]): void {
    this.shared.findNamePrefix = findPrefix;
  }

  /** Sets the tenants' limits on rates and on connections. Call it before `startServing`. */
  limitTenants(rates: NonNullable<ServerShared<Connection>["tenants"]>, connections: TenantConnectionsPort<Connection>): void {
    this.shared.tenants = rates;
    this.#tenantConnections = connections;
  }

  /** Returns the connection limit that keeps this listener from accepting more connections, or undefined if it has room. */
  findFullLimit(listener: string): FullLimit | undefined {
    return this.accepting.findFullLimit(listener, this.pausedListeners.has(`descriptors ${listener}`));
  }

  /**
   * Starts to serve requests. If this process has been paused, the server calls `catchUp`, and holds requests until the returned promise
   * resolves. That must happen when this broker has read the latest changes from the metadata log.
   */
  startServing(handlers: readonly ApiHandler[], catchUp?: () => Promise<void>): void {
    this.dispatcher.setHandlers(handlers);
    this.catchUp = catchUp;
    this.serve();
  }

  /** Accepts an internal connection for a user who has authenticated at the HTTP API. The HTTP listener limits their number. */
  acceptHttpUser(socket: TransportConnection, principal: string, groups?: readonly string[]): ConnectionEvents {
    const connection = new Connection(this.nextConnectionId++, HTTP_USER_LISTENER, socket, this.shared, { principal, groups });
    this.connections.add(connection);
    if (this.isDraining) connection.drain();
    return connection;
  }

  /** Sets the source of the addresses that clients get. Connections to a former address of this broker are then turned away. */
  followAddresses(addresses: ClientAddresses): void {
    this.shared.addresses = addresses;
  }

  /** Opens a relay's port with the host and the TLS settings of a listener. Throws a Trouble. */
  listenBeside(name: string, port: number, accept: AcceptEvents["accept"]): { close(): void } {
    const listener = this.listeners.get(name);
    if (listener === undefined) throw new Trouble({ code: "listen-failed", message: `the listener ${name} is closed`, retryable: false });
    return listener.openBeside(port, (socket) => (this.failures.isBanned(socket.remoteAddress) ? this.ban(socket) : accept(socket)));
  }

  acceptRelayed(socket: RelayedSocket): void {
    const listener = this.listeners.get(socket.listenerName);
    if (listener === undefined) socket.terminate();
    else listener.acceptRelayed(socket);
  }

  /** Aborts when the server stops accepting connections. */
  get closed(): AbortSignal {
    return this.closing.signal;
  }

  /** Ends the connections whose user or delegation token no longer exists, and notes those whose password has been changed. */
  checkLogins(): void {
    for (const { activity } of this.connections) activity.checkPassword();
    const ended = [...this.connections].filter(({ login }) => login?.isValid === false);
    if (ended.length === 0) return;
    for (const connection of ended) {
      this.closes.get("user-deleted")?.add(1);
      connection.endInvalidLogin();
    }
    this.options.logger.info(
      "login.ended",
      "users were deleted, delegation tokens ended, or OAuth clients changed tenant; their connections were closed",
      {
        closed: ended.length,
      },
    );
  }

  /**
   * Closes connections after tenants have changed. It closes those whose user may no longer authenticate, and those of a new tenant's
   * users, whose topic and group names now get a prefix.
   */
  endMemberLogins(createdTenants: ReadonlySet<string>): void {
    const ended = [...this.connections].filter(
      ({ principal, tenantName }) => createdTenants.has(tenantName) || this.findObjection(principal) !== undefined,
    );
    if (ended.length === 0) return;
    this.closes.get("tenant")?.add(ended.length);
    for (const connection of ended) connection.terminate();
    const message = "a tenant was closed or created; the connections of its users were closed";
    this.options.logger.info("login.ended", message, { closed: ended.length });
  }

  /** Closes all open connections at once, without responding to their requests. New connections are still accepted. */
  closeConnections(reason: CloseReason): void {
    this.closes.get(reason)?.add(this.connections.size);
    for (const connection of [...this.connections]) connection.terminate();
  }

  /** Closes all listeners and connections at once, because the broker is fenced or could not start. */
  abort(): void {
    this.isDraining = true;
    this.closeListeners();
    for (const connection of [...this.connections]) connection.terminate();
    this.#tasks.close();
  }

  countLatencies(apiKey: number): ArrayLike<number> {
    return this.dispatcher.countLatencies(apiKey);
  }

  /**
   * Returns the names of the listeners on which a produce, fetch or group request has arrived since `sinceMs`. The default is the last 8 s.
   */
  listReached(sinceMs?: number): readonly string[] {
    return this.shared.reached.list(sinceMs);
  }

  /** Counts the connections, without those of the HTTP API's users. */
  countClients(): number {
    return [...this.connections].filter(({ listenerName }) => listenerName !== HTTP_USER_LISTENER).length;
  }

  get connectionCount(): number {
    return this.connections.size;
  }

  /** Stops accepting, responds to the requests that have arrived, and closes. Connections that remain after `deadlineMs` are terminated. */
  async drain(deadlineMs: number): Promise<void> {
    this.isDraining = true;
    this.closeListeners();
    const emptied = new Promise<void>((resolve) => {
      this.onEmpty = resolve;
    });
    for (const connection of [...this.connections]) connection.drain();
    if (this.connections.size > 0) {
      const deadline = this.options.clock.schedule(deadlineMs, () => {
        for (const connection of [...this.connections]) connection.terminate();
      });
      await emptied;
      deadline.cancel();
    }
    this.#tasks.close();
  }

  readonly #freeMemory = (): void => {
    if (this.gate.budget.waitingCount > 0) this.#left.makeRoom(({ holdsMemory }) => holdsMemory);
  };

  private serve(): void {
    this.shared.isServing = true;
    for (const connection of [...this.connections]) connection.startServing();
  }

  private noteStandstill(nowMs: number): void {
    const lateMs = this.catchUp === undefined || !this.shared.isServing ? undefined : this.standstill.measure(nowMs);
    if (lateMs === undefined || this.catchUp === undefined) return;
    this.standstill.expectIteration(SWEEP_MS);
    this.shared.isServing = false;
    for (const connection of this.connections) connection.noteStandstill(nowMs - lateMs);
    const message = "the broker process was paused or stalled; requests wait until it has caught up with the cluster's metadata log";
    this.options.logger.info("broker.woken", message, { stoodStillMs: Math.round(lateMs) });
    this.catchUp().then(() => this.serve(), this.options.onBug);
  }

  private listen({ name, host, port, security }: ListenerConfig): OpenListener {
    const isTls = security?.tls !== undefined;
    const login = security?.sasl && { ...security.sasl, isTls };
    const identity = login === undefined ? { toName: parsePrincipalRules(security?.principalRules ?? "DEFAULT"), isTls } : { login };
    const { transport, clock, backlog } = this.options;
    const loaded = security?.tls && this.certificates.load(security.tls);
    const isGuarded = login !== undefined || isTls;
    const opened = new OpenListener(
      transport,
      clock,
      { host, port, backlog, tls: loaded?.tls },
      {
        accept: (socket) =>
          isGuarded && this.failures.isBanned(socket.remoteAddress) ? this.ban(socket) : this.accept(name, socket, identity),
        paused: (reason) => this.noteAccepting(`descriptors ${name}`, name, reason),
        resumed: () => this.noteAccepting(`descriptors ${name}`, name, undefined),
        refused: (remote, failure) => this.refusedByTls(name, remote, failure),
      },
    );
    this.listeners.set(name, opened);
    if (loaded !== undefined) this.certificates.watch(name, loaded, opened);
    this.accepting.addListener(name);
    return opened;
  }

  private accept(listenerName: string, socket: TransportConnection, identity: ListenerIdentity): ConnectionEvents {
    const host = hostOf(socket.remoteAddress);
    const earlyMs = this.measureAddress(host);
    if (earlyMs > 0) return this.refuseLater(listenerName, socket, earlyMs);
    if (this.accepting.isAddressFull(host)) this.#left.makeRoom((other) => other.host === host);
    if (!this.accepting.opened(listenerName, socket.remoteAddress)) {
      this.closes.get("per-address")?.add(1);
      const message = "a connection was rejected: the client's address already has max.connections.per.ip connections";
      this.options.logger.warn("connection.refused", message, { remote: socket.remoteAddress, listener: listenerName });
      this.applications.noteRefused(
        "CONNECTION_CLOSED",
        { reason: message, fault: "address-connections" },
        listenerName,
        socket.remoteAddress,
      );
      return refuse(socket);
    }
    const connection = new Connection(this.nextConnectionId++, listenerName, socket, this.shared, identity);
    this.connections.add(connection);
    this.accepted.add(1);
    for (const silent of this.#charged?.add(connection) ?? []) this.#closeSilent(silent);
    if (identity.login === undefined && identity.isTls !== true) this.#admit(connection);
    if (this.isDraining) connection.drain();
    return connection;
  }

  /**
   * Closes a connection that has sent no request, because the broker has too many connections. It does not use `logClosed`, which would
   * count a failed authentication against the client's address.
   */
  #closeSilent(connection: Connection): void {
    const [reason, message] = ["application-limit", "the broker has too many connections, and this one has sent no request"] as const;
    const fields = { reason, remote: connection.remoteAddress, listener: connection.listenerName };
    this.closes.get(reason)?.add(1);
    this.options.logger.warn("connection.closed-by-broker", message, fields);
    this.#charged?.forget(connection);
    connection.terminate();
  }

  /** Returns why a tenant may have no further connection, after one whose client has left has made room. */
  #findCrowding(tenantName: string, listener: string): LoginRefusal | undefined {
    const find = () => this.#tenantConnections?.findRefusal(tenantName, listener);
    const refusal = find();
    return refusal !== undefined && this.#left.makeRoom((other) => other.tenantName === tenantName) ? find() : refusal;
  }

  #admit(connection: Connection): void {
    // Applies the tenants' connection limits only if the connection is still open. An authentication can finish after its connection has
    // closed.
    if (!this.connections.has(connection)) return;
    connection.relayed?.noteLogin(this.shared.findNamePrefix?.(connection) ?? "");
    this.#findCrowding(connection.tenantName, connection.listenerName);
    const excess = this.#tenantConnections?.admit(connection);
    if (excess === undefined) return;
    const { closed, reason: message, fault } = excess;
    this.logClosed(closed, { reason: "tenant-limit", message, fault, clientId: closed.clientId });
    closed.terminate();
  }

  private ban(socket: TransportConnection): ConnectionEvents {
    this.closes.get("failed-logins")?.add(1);
    return refuse(socket);
  }

  /** Closes the connection after a delay, as Kafka does, so that the client does not reconnect at once. */
  private refuseLater(listener: string, socket: TransportConnection, delayMs: number): ConnectionEvents {
    const { clock, logger } = this.options;
    this.closes.get("quota")?.add(1);
    const message = "a client's address opens more connections than its quota connection_creation_rate allows";
    logger.warn("connection.throttled", message, { remote: socket.remoteAddress, listener });
    this.applications.noteRefused("CONNECTION_CLOSED", { reason: message, fault: "connection-rate" }, listener, socket.remoteAddress);
    socket.pause();
    const timer = clock.schedule(Math.min(delayMs, MAX_REFUSAL_DELAY_MS), () => socket.terminate());
    return { data: () => {}, drained: () => {}, ended: () => timer.cancel() };
  }

  private refusedByTls(listener: string, remote: string, failure: HandshakeFailure): void {
    this.closes.get("tls")?.add(1);
    this.failures.remember(remote, listener);
    this.applications.noteRefused("TLS_HANDSHAKE_FAILED", failure, listener, remote);
    this.options.logger.warn("connection.tls-refused", "the TLS handshake with a client has failed", {
      reason: failure.reason,
      remote,
      listener,
      remedy: findRemedy(failure.fault),
    });
  }

  private holdListener(name: string, reason: string | undefined, isBrief: boolean): void {
    this.listeners.get(name)?.hold(reason !== undefined);
    this.noteAccepting(`bound ${name}`, name, isBrief ? undefined : reason);
    if (isBrief) this.pauseCount.add(1);
  }

  /**
   * Logs that a listener has paused accepting, or that it has resumed if `reason` is undefined. `what` identifies the listener and the
   * cause: missing file descriptors or a connection limit.
   */
  private noteAccepting(what: string, listener: string, reason: string | undefined): void {
    const { logger } = this.options;
    const connections = this.connections.size;
    if (reason !== undefined) {
      this.pausedListeners.add(what);
      this.pauseCount.add(1);
      const message = "the listener has paused accepting; new connections wait in the listen backlog";
      logger.warn("server.accept-paused", message, { listener, reason, connections });
    } else if (this.pausedListeners.delete(what)) {
      logger.info("server.accept-resumed", "new connections are accepted again", { listener, connections });
    }
  }

  private closeListeners(): void {
    this.closing.abort();
    this.certificates.close();
    this.accepting.close();
    for (const listener of this.listeners.values()) listener.close();
    this.listeners.clear();
  }

  /**
   * Returns the delay until the next periodic check of the connections. It also records when that check is due, because one that runs much
   * later shows that the process was paused.
   */
  #planSweep(): number {
    const pauseMs = Math.min(SWEEP_MS, this.options.limits.progressTimeoutMs);
    this.standstill.expectIteration(pauseMs);
    return pauseMs;
  }

  #sweep(): void {
    const nowMs = this.options.clock.monotonicMs();
    // If the process was paused, no connection is checked for idleness now. Requests that arrived during the pause have not been read yet,
    // so active connections would look idle.
    if (this.standstill.measure(nowMs) !== undefined) this.noteStandstill(nowMs);
    else if (!this.#isCheckingDeadlines) this.#checkDeadlines(nowMs).catch(this.options.onBug);
    this.failures.sweep();
  }

  /**
   * Closes idle and stalled connections. All are compared with `nowMs`, the time at which the check began. So if the process is paused in
   * the middle of the check, no connection is closed because of that pause.
   */
  async #checkDeadlines(nowMs: number): Promise<void> {
    this.#isCheckingDeadlines = true;
    const slices = new TimeSlices(this.options.clock, "the deadlines of connections");
    const isCrowded = this.pausedListeners.size > 0 || this.#charged?.isCrowded === true;
    await forEachInSlices(slices, [...this.connections], (connection) => connection.checkDeadlines(nowMs, isCrowded));
    this.#isCheckingDeadlines = false;
  }

  private forget(connection: Connection): void {
    this.connections.delete(connection);
    this.#tenantConnections?.forget(connection);
    this.#charged?.forget(connection);
    if (connection.listenerName !== HTTP_USER_LISTENER) this.accepting.closed(connection.listenerName, connection.remoteAddress);
    if (this.connections.size === 0) this.onEmpty?.();
  }

  private logClosed(connection: Connection, { reason, message, fault, clientId, api }: CloseCause): void {
    this.closes.get(reason)?.add(1);
    if (connection.login?.isFailureTold !== true) connection.activity.noteClosedByBroker({ reason: message, fault });
    const remedy = findRemedy(fault);
    const advice = remedy === undefined ? {} : { remedy };
    if (connection.login?.isDone === false) {
      const failure = { remote: connection.remoteAddress, listener: connection.listenerName, reason, message, ...advice };
      if (!connection.login.isFailureTold) this.failures.note(failure);
      return;
    }
    this.options.logger.warn("connection.closed-by-broker", message, {
      reason,
      client: clientId,
      api,
      software: `${connection.clientSoftwareName} ${connection.clientSoftwareVersion}`,
      remote: connection.remoteAddress,
      listener: connection.listenerName,
      ...advice,
    });
  }

  private handlerFailed(connection: Connection, request: RoutedRequest, error: unknown): void {
    if (error instanceof AssertionFailure) {
      this.options.onBug(error);
      return;
    }
    this.closes.get("handler")?.add(1);
    const description = error instanceof Trouble ? `${error.code}: ${error.message}` : stackOf(error);
    this.options.logger.error("request.failed", `${request.handler.api.name} version ${request.apiVersion} failed`, {
      error: description,
      client: request.clientId,
      api: request.handler.api.name,
      remote: connection.remoteAddress,
    });
  }
}
