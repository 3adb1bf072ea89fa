/**
 * One client connection. It receives chunks of bytes from the socket, splits them into requests, and sends the responses in order.
 *
 * The connection stops reading while it waits for request memory, has too many unanswered requests or too much unsent output, is above a
 * client quota, or is closing.
 *
 * When a client exceeds its quota, only the socket is paused. Requests that have arrived are still served, and a request that spans several
 * chunks may still be completed. Less than one chunk is then left over, with the beginning of the next request. Those bytes do not count
 * against the request memory, so throttled clients take no memory from other clients.
 *
 * If the client's tenant has limits, a request is copied out of its chunk only when the tenant's rate limiter admits it. Until then the
 * rest of the chunk waits, and does not count against the request memory either.
 *
 * If the client closes the connection, the requests that have arrived whole and have an effect are still finished, without responses. They
 * are dropped if the client has given them up (`lasting-effects.ts`), if they are stuck and a connected client needs their room
 * (`left-connections.ts`), or if the broker terminates the connection.
 *
 * Related files: `frame-cutter` (bytes to frames), `memory-gate` (memory for frames), `request-queue` (order of requests), `output-queue`
 * (bytes to send), `read-pauses` (why the socket is not read), `socket-ending` (the close).
 */

import { ClientActivity } from "../api/applications/client-activity.ts";
import type { ConnectionView } from "../api/handler.ts";
import { assert } from "../base/assert.ts";
import type { BudgetWait } from "../base/byte-budget.ts";
import type { TimerHandle } from "../base/clock.ts";
import { hostOf } from "../base/ip-address.ts";
import { findSliceBytes } from "../base/time-slices.ts";
import type { ConnectionEvents, ConnectionMeter, TransportConnection } from "../base/transport.ts";
import { messageOf } from "../base/trouble.ts";
import { TooLargeError } from "../protocol/codec-error.ts";
import type { Output } from "../protocol/writer.ts";
import { resolveUser } from "../security/authorizer.ts";
import type { PrincipalMapping } from "../security/principal-mapping.ts";
import { type RelayedSocket, TURN_AWAY_MS } from "../zones/relayed-clients.ts";
import { AddressCheck } from "./address-check.ts";
import { ChunkMemory } from "./chunk-memory.ts";
import { POOLED_CHUNK_BYTES } from "./chunk-pool.ts";
import { ClientWatch } from "./client-watch.ts";
import { makeLogin } from "./connection-login.ts";
import { leavesNothing, type Rejection, type RoutedRequest, rejectTooLarge } from "./dispatcher.ts";
import { describeFrameSize } from "./foreign-protocol.ts";
import { FrameCutter } from "./frame-cutter.ts";
import { FrameProgress } from "./frame-progress.ts";
import { isGivenUp } from "./lasting-effects.ts";
import { type ListenerIdentity, LOGIN_MS, type Login } from "./login.ts";
import { type MemoryGate, MemoryLease } from "./memory-gate.ts";
import { OutputQueue } from "./output-queue.ts";
import { PAUSE, ReadPauses } from "./read-pauses.ts";
import { RequestQueue } from "./request-queue.ts";
import type { CloseCause, ServerShared } from "./server-shared.ts";
import { SocketEnding } from "./socket-ending.ts";
import { Throttle } from "./throttle.ts";

/**
 * The connection stops taking new requests while this many bytes of its responses are unsent. Records that responses only refer to, and
 * that stay in shared memory, do not count.
 */
const OUTPUT_HIGH_WATER_BYTES = 1024 * 1024;

/**
 * The abort reason of a connection's `closed` signal. All connections share this one error, because creating a stack trace would be a large
 * part of the cost of closing a connection.
 */
const CLOSED = new Error("the connection was closed");

export class Connection implements ConnectionEvents, ConnectionView {
  readonly id: number;
  readonly listenerName: string;
  readonly remoteAddress: string;
  readonly host: string;
  readonly openedMs: number;
  readonly relayed: RelayedSocket | undefined;
  private readonly address: AddressCheck;
  principal = "User:ANONYMOUS";
  tenantName = "";
  groups: readonly string[] | undefined;
  readonly login: Login | undefined;
  readonly activity: ClientActivity;
  clientSoftwareName = "unknown";
  clientSoftwareVersion = "unknown";
  /** The client id of the latest request that had one. */
  clientId: string | null = null;
  private isCharged = false;
  rack: string | undefined;
  usesStoredNames: boolean;

  /**
   * The prefix that is added to this user's topic names and other names if the user belongs to a tenant. The value cannot become stale,
   * because creating or closing a tenant disconnects its users.
   */
  private tenantPrefix = "";
  private readonly transport: TransportConnection;
  private readonly isHttpUser: boolean;
  private readonly meter: ConnectionMeter | undefined;
  private readonly shared: ServerShared<Connection>;
  /**
   * Limits the memory of this connection's requests. Until the client has authenticated, the connection uses a smaller limit, which all
   * unauthenticated clients share.
   */
  private gate: MemoryGate;
  /** Maps a client certificate to a principal name. It is undefined on a listener with SASL. */
  private readonly toName: PrincipalMapping | undefined;
  private readonly cutter: FrameCutter;
  private readonly queue: RequestQueue;
  private readonly output: OutputQueue;
  /**
   * The controller of the signal `closed`. It is created on first use, because most connections never need it, and each AbortSignal slows
   * down garbage collection (`base/waits/plain-signal.ts`).
   */
  private closing: AbortController | undefined;
  /**
   * The chunks that were read from the socket, and are not yet split into requests. The first is unprocessed from `cutter.position` on.
   * There are several only if the transport delivers more after it was paused.
   */
  private readonly chunks: Uint8Array[] = [];
  private chunkLease: MemoryLease | undefined;
  private readonly chunkMemory: ChunkMemory;
  /**
   * True if the last request's memory can be reused after its response, as for Produce and Fetch. The next request is probably of the same
   * kind, so the next chunk is copied into pooled memory.
   */
  private isRecycling = false;
  private gatheringLease: MemoryLease | undefined;
  private budgetWait: BudgetWait | undefined;
  private heldBytes = 0;
  private readonly pauses = new ReadPauses((isPaused) => this.setReading(!isPaused));
  private readonly throttle: Throttle;
  private isFlushScheduled = false;
  private isCutting = false;
  /** True if no more requests are accepted. The connection ends when all output is sent. */
  private isEnding = false;
  private readonly ending: SocketEnding;
  private endTimer: TimerHandle | undefined;
  /** True during the TLS handshake of a listener without SASL. */
  private isShakingHands: boolean;
  /** True once the socket has closed. Requests that had arrived may still be running then. */
  isGone = false;
  private readonly watch: ClientWatch;
  /** False if no request has left the queue since the last check of the deadlines that found the client gone. */
  private hasAdvanced = true;
  private isTerminated = false;
  /** True once the socket has closed, and no request is left to finish. */
  isClosed = false;
  private servedSinceMs: number;
  private lastActivityMs: number;
  private readonly progress: FrameProgress;

  constructor(
    id: number,
    listenerName: string,
    transport: TransportConnection,
    shared: ServerShared<Connection>,
    identity: ListenerIdentity = {},
  ) {
    const asked = identity.login;
    this.toName = identity.toName;
    this.id = id;
    this.listenerName = listenerName;
    this.remoteAddress = transport.remoteAddress;
    this.host = hostOf(transport.remoteAddress);
    this.transport = transport;
    this.relayed = "relayId" in transport ? (transport as RelayedSocket) : undefined;
    this.shared = shared;
    this.chunkMemory = new ChunkMemory(transport, shared.chunkPool);
    this.address = new AddressCheck(shared);
    this.activity = new ClientActivity(shared.applications, this);
    this.throttle = new Throttle(shared, () => this.readOn());
    this.watch = new ClientWatch(transport, shared.clock, () => this.queue.goOn());
    this.ending = new SocketEnding(transport, shared.clock);
    this.isHttpUser = identity.principal !== undefined;
    this.usesStoredNames = this.isHttpUser;
    if (identity.principal !== undefined) this.setPrincipal(identity.principal);
    else if (this.relayed === undefined) this.meter = shared.traffic?.meterClient(transport, this);
    this.groups = identity.groups;
    const { logins, limits, clock } = shared;
    this.login =
      asked && makeLogin<Connection>(asked, this, shared, { loggedIn: (who) => this.loggedIn(who), end: (why) => this.endBecause(why) });
    this.isShakingHands = identity.isTls === true;
    this.gate = asked === undefined ? shared.gate : logins.gate;
    this.gate.connections.add(this);
    this.cutter = new FrameCutter(asked === undefined ? limits.maxFrameBytes : logins.maxFrameBytes, shared.frameBuffers);
    this.lastActivityMs = clock.monotonicMs();
    this.openedMs = this.lastActivityMs;
    this.servedSinceMs = this.lastActivityMs;
    this.progress = new FrameProgress(this.lastActivityMs);
    this.output = new OutputQueue(transport, shared.staging, (error) => this.loaded(error), shared.dispatcher.work);
    this.queue = new RequestQueue(shared.dispatcher, this, {
      findRefusal: (request) => this.findRefusal(request),
      mayProduce: (request, isNext) => this.mayProduce(request, isNext),
      send: (output) => this.send(output),
      rejected: (rejection) => this.endBecause(rejection),
      failed: (request, error) => this.failed(request, error),
      shortened: () => {
        this.hasAdvanced = true;
        if (this.login?.hasFailed === true) this.endLogin();
        this.cut();
        this.endIfSent();
      },
    });
    if (!shared.isServing) this.pauses.set(PAUSE.starting, true);
    if (this.gate.isPressing) this.setPressure(true);
  }

  /** Begins to serve requests, because the broker is ready. */
  startServing(): void {
    // Resolve the principal's tenant again. The client may have authenticated with its certificate before the broker had loaded the
    // tenants.
    this.setPrincipal(this.principal);
    this.servedSinceMs = this.shared.clock.monotonicMs();
    this.pauses.set(PAUSE.starting, false);
    this.cut();
  }

  setPrincipal(principal: string): void {
    Object.assign(this, resolveUser(principal));
    this.tenantPrefix = this.shared.findNamePrefix?.(this) ?? "";
  }

  get namePrefix(): string {
    return this.usesStoredNames ? "" : this.tenantPrefix;
  }

  get closed(): AbortSignal {
    this.closing ??= new AbortController();
    if (this.isClosed) this.closing.abort(CLOSED);
    return this.closing.signal;
  }

  /** Sets the principal from the client's certificate, after the TLS handshake. */
  secured(): void {
    this.isShakingHands = false;
    this.lastActivityMs = this.shared.clock.monotonicMs();
    if (this.login !== undefined) return;
    const subject = this.transport.peerSubject;
    const name = subject === undefined ? undefined : this.toName?.(subject);
    if (name !== undefined) this.setPrincipal(`User:${name}`);
    const objection = this.shared.logins.findObjection?.(this.principal);
    if (objection === undefined && (name !== undefined || subject === undefined)) {
      this.shared.admit?.(this);
      return;
    }
    this.shared.logins.failures.remember(this.remoteAddress, this.listenerName);
    const message = objection?.reason ?? `no rule of ssl.principal.mapping.rules matches the client's certificate: ${subject}`;
    this.shared.logClosed(this, { reason: "tls", message, clientId: null });
    this.terminate();
  }

  data(chunk: Uint8Array): void {
    this.lastActivityMs = this.shared.clock.monotonicMs();
    this.shared.noteArrival(this.lastActivityMs);
    this.progress.bytes += chunk.length;
    this.shared.metrics.receivedBytes.add(chunk.length);
    this.meter?.noteReceived(chunk.length);
    if (this.isEnding || this.isClosed || chunk.length === 0) return;
    const isPooled = this.isRecycling && this.chunks.length === 0 && chunk.length <= POOLED_CHUNK_BYTES;
    this.chunks.push(isPooled ? this.chunkMemory.copyToPool(chunk) : chunk);
    if (this.chunks.length === 1) this.cutter.position = 0;
    this.cut();
  }

  drained(): void {
    this.flush();
  }

  /** The monotonic time at which bytes were last received or sent. */
  get lastActiveMs(): number {
    return this.lastActivityMs;
  }

  setPressure(isPressing: boolean): void {
    if (isPressing && this.gatheringLease !== undefined) return;
    this.pauses.set(PAUSE.pressure, isPressing);
  }

  get hasBacklog(): boolean {
    return this.queue.hasWaiting || (this.chunks.length > 0 && !this.throttle.isWaiting);
  }

  pauseReading(delayMs: number): void {
    if (this.isClosed) return;
    this.throttle.pause(delayMs);
    if (this.gatheringLease === undefined) this.pauses.set(PAUSE.quota, this.throttle.isPaused);
  }

  private readOn(): void {
    this.lastActivityMs = this.shared.clock.monotonicMs();
    this.pauses.set(PAUSE.quota, false);
    this.cut();
  }

  /**
   * Closes the connection gracefully. It accepts no more requests, and sends a TCP reset after the last response is delivered.
   *
   * The reset is for franz-go, which does not notice that an idle connection was closed, and uses it again when this broker returns. After
   * a reset its write fails, and it reconnects at once. After a plain close only its read fails, and it backs off for up to a second.
   */
  drain(): void {
    if (this.isGone || this.ending.way === "linger") return;
    this.ending.way = "reset";
    this.stopTaking();
    if (this.relayed !== undefined) this.queue.endLongPoll();
    this.endIfSent();
  }

  endAfter(delayMs: number): void {
    if (!this.isClosed) this.endTimer ??= this.shared.clock.schedule(delayMs, () => this.drain());
  }

  get turnAway(): ConnectionView["turnAway"] {
    return this.address.step;
  }

  /** Drops the requests that have not begun, and closes the connection so that the client gets the responses to all others. */
  private interrupt(): void {
    // A client that has left retries nothing, so its last requests are finished.
    if (this.isEnding || this.watch.hasLeft) return;
    this.shared.metrics.countClose("former-address");
    this.ending.way = "linger";
    this.stopTaking();
    this.releaseInput();
    this.queue.dropWaiting();
    this.flush();
  }

  terminate(): void {
    this.isTerminated = true;
    if (this.isGone) this.release();
    else this.transport.terminate();
  }

  /**
   * Ends the connection because its user was deleted. If the client has deleted its own user, it still gets the response to that request.
   */
  endInvalidLogin(): void {
    if (this.queue.mayEndOwnLogin) this.login?.end();
    else this.terminate();
  }

  /**
   * Closes the connection if it has been idle for too long. It also closes one that authenticates or sends a request slowly, if other clients
   * need what it holds. `isCrowded` says that the broker is short of connections. It is called periodically.
   */
  checkDeadlines(nowMs: number, isCrowded = false): void {
    if (this.isClosed || this.ending.isLingering) return;
    const isMemoryShort = this.gate.budget.waitingCount > 0;
    this.watch.sweep(this.pauses.isPaused);
    const isNeeded = isCrowded || ((isMemoryShort || this.gate.isPressing) && this.holdsMemory);
    if (this.watch.hasLeft) this.checkLeft(isNeeded);
    else if (isNeeded && this.watch.isUnreachable) this.giveWay();
    if (this.isGone || this.isClosed) return;
    const isStranger = this.login === undefined ? this.isShakingHands : !this.login.isDone;
    if (isStranger && (isCrowded || isMemoryShort) && this.shared.isServing && nowMs - this.servedSinceMs > LOGIN_MS) {
      const message = `the client did not authenticate within ${LOGIN_MS} ms, and the broker is short of connections or memory`;
      this.endBecause({ reason: this.login === undefined ? "tls" : "login", message, clientId: null });
      this.terminate();
      return;
    }
    const { idleMs, progressTimeoutMs, isProgressLenient } = this.shared.limits;
    const isWaitingForClient = (this.queue.length === 0 && !this.throttle.isWaiting) || !this.output.isEmpty;
    if (idleMs >= 0 && nowMs - this.lastActivityMs > idleMs && isWaitingForClient) {
      this.shared.metrics.countClose("idle");
      this.terminate();
      return;
    }
    const isStalled = this.shared.dispatcher.work.waitingCount > 0 && nowMs - this.lastActivityMs > progressTimeoutMs;
    const isReceiving = this.cutter.isInsideFrame && !this.pauses.isPaused;
    if (this.progress.isTooSlow(isReceiving ? this.cutter.expectedBytes : undefined, progressTimeoutMs, nowMs)) {
      if (isProgressLenient === true && !isMemoryShort) return;
      this.closeSlow(`an incomplete request received only ${this.progress.bytes} bytes in ${progressTimeoutMs} ms`, null);
    } else if (isStalled && (this.output.holdsWorkMemory || this.queue.holdsWorkMemory))
      this.closeSlow(`a large request or its response made no progress in ${progressTimeoutMs} ms, while others waited`, this.clientId);
  }

  private closeSlow(message: string, clientId: string | null): void {
    this.endBecause({ reason: "slow", message, clientId });
    this.terminate();
  }

  /** `isNeeded` says that connected clients are short of something that this connection holds. */
  private checkLeft(isNeeded: boolean): void {
    const isStuck = !this.hasAdvanced;
    this.hasAdvanced = false;
    // The transport reports the close only after the last byte. A late EndTxn before it would end the client's next transaction.
    this.queue.finish();
    this.throttle.goLast();
    this.shared.left.note(this, isStuck);
    if (this.queue.hasRunning(this.isGivenUp)) this.drop();
    else if (isStuck && isNeeded) this.giveWay();
  }

  private readonly isGivenUp = (request: RoutedRequest): boolean =>
    this.watch.hasLeft && isGivenUp(request, this.watch.behindMs, this.shared.clock.monotonicMs());

  private mayProduce(request: RoutedRequest, isNext: boolean): boolean {
    const verdict = this.watch.judge(isNext);
    if (this.isGivenUp(request)) {
      this.throttle.refund(this, request.frame.length);
      this.drop();
      return false;
    }
    if (verdict === "probe") {
      this.output.sendFirstByte();
      this.flushLater();
    }
    return verdict === "begin";
  }

  /** Notes that the broker's process has stood still since `sinceMs`. */
  noteStandstill(sinceMs: number): void {
    this.watch.notePaused(sinceMs);
  }

  /** True if the connection's requests have request memory, or wait for it. */
  get holdsMemory(): boolean {
    return this.queue.length + this.heldBytes > 0 || (this.budgetWait ?? this.gatheringLease) !== undefined;
  }

  giveWay(): void {
    const message = "the client has left, and its last requests were dropped because connected clients needed their room";
    this.shared.logClosed(this, { reason: "slow", message, clientId: this.clientId });
    this.drop();
  }

  private drop(): void {
    this.terminate();
    this.release();
  }

  private cut(): void {
    if (this.isCutting) return;
    this.isCutting = true;
    try {
      while (this.cutOne()) {
        // The loop ends when the chunks are used up, memory is short, or the request queue is full.
      }
    } finally {
      this.isCutting = false;
    }
    this.settleParking();
    if (this.isGone) this.endIfSent();
  }

  /** Runs one step of splitting chunks into frames. Returns false if no progress is possible now. */
  private cutOne(): boolean {
    const chunk = this.chunks[0];
    if (chunk === undefined || this.isHeldUp() || !this.mayTakeMore()) return false;
    const step = this.cutter.step(chunk, this.throttle.isRateLimited(this));
    switch (step.kind) {
      case "more":
        this.dropChunk();
        return true;
      case "bad": {
        const { reason: message, fault } = describeFrameSize(step.sizeBytes, this.cutter.maxFrameBytes, this.login?.isDone === false);
        this.endBecause({ reason: "frame-size", message, fault, clientId: null });
        return false;
      }
      case "claim":
        if (this.throttle.mayBegin(this, step.bytes, chunk, this.cutter.position)) return this.claim(step.bytes, this.beginGathering);
        this.leaveChunk();
        return false;
      case "frame":
        return step.gatheredIn === undefined ? this.takeInPlace(chunk, step.frame) : this.takeGathered(step.frame, step.gatheredIn);
    }
  }

  private readonly beginGathering = (lease: MemoryLease): void => {
    this.gatheringLease = lease;
    this.cutter.beginGathering();
  };

  /**
   * Queues a request that lies wholly within `chunk`, one read from the socket. All requests in a chunk share one reservation of request
   * memory for the whole chunk, because each of them keeps the whole chunk alive.
   */
  private takeInPlace(chunk: Uint8Array, frame: Uint8Array): boolean {
    const { budget } = this.gate;
    if (this.chunkLease === undefined && budget.tryClaim(chunk.length)) this.chunkLease = new MemoryLease(budget, chunk.length);
    if (this.chunkLease === undefined) return this.takeWhenClaimed(chunk, frame);
    const request = this.route(frame);
    if (!leavesNothing(request)) this.chunkMemory.isKept = true;
    this.take(request, this.chunkLease.retain());
    return true;
  }

  private takeWhenClaimed(chunk: Uint8Array, frame: Uint8Array): boolean {
    return this.claim(chunk.length, (lease) => {
      this.chunkLease = lease;
      this.takeInPlace(chunk, frame);
    });
  }

  private takeGathered(frame: Uint8Array, buffer: Uint8Array): boolean {
    const lease = this.gatheringLease;
    assert(lease !== undefined, "a frame was gathered without a lease");
    this.gatheringLease = undefined;
    if (this.gate.isPressing) this.setPressure(true);
    if (this.throttle.isPaused) this.pauses.set(PAUSE.quota, true);
    const request = this.route(frame);
    if (leavesNothing(request)) lease.recycleAfterwards(buffer, this.recycleFrame);
    this.take(request, lease);
    return true;
  }

  private take(request: RoutedRequest | Rejection, lease: MemoryLease): void {
    this.progress.beginWindow(this.lastActivityMs);
    this.clientId = request.clientId ?? this.clientId;
    this.isRecycling = leavesNothing(request);
    if (request.kind === "routed" && !this.isHttpUser && this.relayed === undefined)
      this.shared.reached.note(this.listenerName, request.handler.api.key, this.lastActivityMs);
    this.queue.add(request, lease);
  }

  /**
   * Reserves `bytes` of request memory, and calls `use` with the reservation. Returns true if that succeeded at once. Otherwise the
   * connection queues for the memory, calls `use` when it gets it, and then continues to read requests.
   */
  private claim(bytes: number, use: (lease: MemoryLease) => void): boolean {
    const { budget } = this.gate;
    if (budget.tryClaim(bytes) || (this.leaveChunk() && budget.tryClaim(bytes))) {
      use(new MemoryLease(budget, bytes));
      return true;
    }
    this.budgetWait = budget.waitFor(bytes, () => {
      this.budgetWait = undefined;
      this.lastActivityMs = this.shared.clock.monotonicMs();
      use(new MemoryLease(budget, bytes));
      this.cut();
    });
    this.shared.noteMemoryWait(!this.watch.hasLeft && this.gate === this.shared.gate);
    return false;
  }

  /**
   * Replaces the current socket chunk by a copy of its unprocessed rest. The chunk's memory reservation is then released as soon as its
   * earlier requests are done. Call this before waiting for more memory, because connections that hold memory while they wait could
   * deadlock. Returns false if no memory is reserved for the chunk.
   */
  private leaveChunk(): boolean {
    const chunk = this.chunks[0];
    if (chunk === undefined || this.chunkLease === undefined) return false;
    const rest = Uint8Array.from(chunk.subarray(this.cutter.position));
    this.dropChunk();
    this.chunks.unshift(rest);
    return true;
  }

  private isHeldUp(): boolean {
    return this.isEnding || this.isClosed || this.budgetWait !== undefined || !this.shared.isServing;
  }

  private mayTakeMore(): boolean {
    // After SaslHandshake version 0 the client sends raw SASL tokens. Only the result of one token shows whether the next frame is
    // another token or a request.
    if (this.login?.takesBareTokens === true && this.queue.length > 0) return false;
    // While a Produce request waits, for example for room in the WAL, no further requests are read. They would only hold memory that other
    // clients need.
    if (this.queue.isHeldUp) return false;
    return this.queue.length < this.shared.limits.maxPendingRequests && this.output.privateBytes < OUTPUT_HIGH_WATER_BYTES;
  }

  /**
   * Removes the current socket chunk from `chunks`. Its memory is reused as soon as no request in it is in progress. If a request in it may
   * stay referenced after its response, the memory is left to the garbage collector.
   */
  private dropChunk(): void {
    const chunk = this.chunks.shift();
    this.cutter.position = 0;
    this.chunkMemory.release(chunk, this.chunkLease);
    this.chunkLease?.release();
    this.chunkLease = undefined;
  }

  readonly readMovement = () => this.transport.readMovement?.();

  private readonly recycleFrame = (buffer: Uint8Array): void => this.shared.frameBuffers.give(buffer);

  /**
   * Pauses or resumes the socket. It is paused ("parked") while the connection holds received chunks that cannot be split into requests
   * yet. If no request memory is reserved for those chunks, their size is reported to the `MemoryGate`, unless the client is throttled.
   */
  private settleParking(): void {
    if (this.isClosed) return;
    const isParked = this.chunks.length > 0;
    const isCounted = isParked && this.chunkLease === undefined && !this.throttle.isWaiting;
    const heldBytes = isCounted ? this.chunks.reduce((sum, chunk) => sum + chunk.length, 0) : 0;
    const change = heldBytes - this.heldBytes;
    this.heldBytes = heldBytes;
    this.pauses.set(PAUSE.parked, isParked);
    if (change > 0) this.gate.hold(change);
    else if (change < 0) this.gate.unhold(-change);
  }

  private setReading(isReading: boolean): void {
    if (this.isGone) return;
    if (isReading) {
      this.progress.beginWindow(this.shared.clock.monotonicMs());
      this.transport.resume();
    } else {
      this.watch.notePaused(this.shared.clock.monotonicMs());
      this.transport.pause();
    }
  }

  /**
   * Sends a response. The responses of one event-loop iteration are collected and sent in one socket write. If no other response can
   * follow, this one is written at once.
   */
  private send({ pieces }: Output): void {
    this.watch.noteResponse();
    if (!this.output.trySkipSentByte(pieces)) {
      this.terminate();
      return;
    }
    const isAlone = this.queue.length === 0 && this.chunks.length === 0 && !this.isFlushScheduled;
    const writtenBytes = isAlone ? this.output.tryWrite(pieces) : undefined;
    if (writtenBytes !== undefined) {
      this.noteSent(writtenBytes);
      return;
    }
    this.output.push(pieces);
    if (isAlone) this.flush();
    else this.flushLater();
  }

  private flushLater(): void {
    if (this.isFlushScheduled) return;
    this.isFlushScheduled = true;
    this.shared.flusher.add(this);
  }

  flushIteration(): void {
    this.isFlushScheduled = false;
    this.flush();
  }

  private flush(): void {
    if (this.isGone) {
      this.endIfSent();
      return;
    }
    const { outcome, writtenBytes } = this.output.flush(findSliceBytes(this.shared.clock.monotonicMs() - this.lastActivityMs));
    if (outcome === "paused") this.flushLater();
    this.noteSent(writtenBytes);
    this.cut();
    this.endIfSent();
  }

  private noteSent(bytes: number): void {
    if (bytes === 0) return;
    this.lastActivityMs = this.shared.clock.monotonicMs();
    this.shared.metrics.sentBytes.add(bytes);
    this.meter?.noteSent(bytes);
  }

  private endIfSent(): void {
    if (this.isGone) {
      if (!this.hasRequestsLeft()) this.release();
      return;
    }
    if (this.isEnding && this.output.isEmpty && this.queue.length === 0) this.ending.end();
  }

  private loaded(error: unknown): void {
    if (error === undefined) this.flush();
    else {
      const message = `the records of a response could not be read: ${messageOf(error)}`;
      this.shared.logClosed(this, { reason: "load", message, clientId: null });
      this.terminate();
    }
  }

  private failed(request: RoutedRequest, error: unknown): void {
    if (error instanceof TooLargeError) this.shared.logClosed(this, rejectTooLarge(request, error));
    else this.shared.handlerFailed(this, request, error);
    if (this.isGone) return;
    this.isEnding = true;
    this.terminate();
  }

  private findRefusal({ handler, clientId }: RoutedRequest): Rejection | undefined {
    const refusal = this.login?.findRefusal(handler.api.key);
    if (refusal !== undefined)
      return { kind: "rejected", reason: "login", message: refusal.reason, fault: refusal.fault, clientId, api: handler.api.name };
    if (this.address.turnsAway(this, handler.api.key))
      this.endTimer ??= this.shared.clock.schedule(TURN_AWAY_MS.close, () => this.interrupt());
    if (this.isCharged || this.login?.isDone === false) return undefined;
    const message = this.shared.charge?.(this, clientId);
    this.isCharged = message === undefined;
    return message === undefined ? undefined : { kind: "rejected", reason: "application-limit", message, clientId, api: handler.api.name };
  }

  /** Switches the connection to the limits and the request memory of authenticated clients. */
  private loggedIn(principal: string): void {
    this.setPrincipal(principal);
    this.cutter.maxFrameBytes = this.shared.limits.maxFrameBytes;
    this.releaseHeld();
    this.gate.connections.delete(this);
    this.gate = this.shared.gate;
    this.gate.connections.add(this);
    this.setPressure(this.gate.isPressing);
  }

  private releaseHeld(): void {
    if (this.heldBytes > 0) this.gate.unhold(this.heldBytes);
    this.heldBytes = 0;
  }

  private route(frame: Uint8Array): RoutedRequest | Rejection {
    const { dispatcher } = this.shared;
    return this.login?.takesBareTokens === true ? dispatcher.routeToken(frame) : dispatcher.route(frame);
  }

  private stopTaking(): void {
    this.isEnding = true;
    this.pauses.set(PAUSE.ending, true);
  }

  /** Ends the connection after a failed authentication. The last response, which gives the reason, is already queued. */
  private endLogin(): void {
    this.stopTaking();
    this.queue.close();
  }

  /** Logs why the broker closes this connection, and closes it once the earlier responses are sent. */
  private endBecause(cause: CloseCause): void {
    if (this.isEnding || this.isClosed) return;
    this.shared.logClosed(this, cause);
    this.stopTaking();
    if (cause.reason !== "frame-size") this.queue.close();
    this.shared.clock.defer(() => this.flush());
  }

  /** Is called when the transport has reported the end of the socket. */
  ended(): void {
    if (this.isGone) return;
    this.isGone = true;
    this.watch.noteLeft();
    this.meter?.ended();
    this.output.dispose();
    // A user of the HTTP API closes its connection to cancel its requests.
    const isCancelled = this.isTerminated || this.isHttpUser || this.login?.isDone === false;
    if (isCancelled || !this.hasRequestsLeft() || this.queue.hasRunning(this.isGivenUp)) this.release();
    else {
      this.queue.finish();
      this.queue.goOn();
    }
  }

  private hasRequestsLeft(): boolean {
    return this.queue.hasEffectsLeft || (this.chunks.length > 0 && !this.isEnding);
  }

  /** Releases everything that the connection holds. */
  private release(): void {
    if (this.isClosed) return;
    this.isClosed = true;
    this.activity.end();
    this.login?.close();
    this.throttle.close();
    this.watch.close();
    this.shared.left.note(this, false);
    this.endTimer?.cancel();
    this.ending.noteClosed();
    this.releaseInput();
    this.queue.close();
    this.gate.connections.delete(this);
    this.shared.forget(this);
    this.closing?.abort(CLOSED);
  }

  /** Releases the received bytes that are not yet a request. */
  private releaseInput(): void {
    this.budgetWait?.cancel();
    this.budgetWait = undefined;
    this.chunks.length = 0;
    this.chunkLease?.release();
    this.chunkLease = undefined;
    this.gatheringLease?.release();
    this.gatheringLease = undefined;
    this.releaseHeld();
  }
}
