/**
 * This broker's outbound connection to another broker, which carries its requests. It connects at once and again after each loss. It keeps
 * each request until the response, its deadline, or the loss of the connection. `inbound-connection.ts` is the other end.
 *
 * A loss is reported when a peer that had answered is gone and the first attempt to reach it again fails. The port of a killed process
 * refuses connections at once.
 */
import { drawPauseMs } from "../base/backoff.ts";
import type { Clock, TimerHandle } from "../base/clock.ts";
import type { Random } from "../base/random.ts";
import { messageOf, Trouble } from "../base/trouble.ts";
import type { Logger } from "../telemetry/telemetry.ts";
import { encodeFrame, type PeerMessage, PROTOCOL_VERSION } from "./messages.ts";
import { OpenCalls, peerBusy } from "./open-calls.ts";
import { type PeerCall, type PeerCallKind, PING, type PulseAnswer } from "./peer-call.ts";
import { PeerChannel, QUEUED_BYTES_MAX } from "./peer-channel.ts";
import { type PeerPlace, type PeerState, unreachable } from "./peer-network.ts";
import type { PeerTransport } from "./peer-transport.ts";

const CONNECT_MS = 2000;
/**
 * The timeout for the peer's `hello`. It is longer than that for connecting, because a peer that does not know this broker yet reads the
 * metadata log first.
 */
const HELLO_MS = 10_000;
/** The time without a response after which a connection is closed. */
const SILENCE_MAX_MS = 10_000;
const RECONNECT = { firstPauseMs: 50, maxPauseMs: 1000, shares: [0.5, 1] } as const;
/**
 * The number of consecutive failures to connect to another broker after which a warning is logged. One or two are normal for a broker that
 * has only just registered, because the others do not know its certificate yet.
 */
const FAILURES_BEFORE_WARNING = 5;
/**
 * How long a connection to another broker must last to count as successful. A shorter one counts as a failure to connect. Otherwise a
 * broker that closes every connection would be retried without backoff.
 */
const STABLE_MS = 1000;
/**
 * A large request (`fromBytes` or more) is rejected if the send queue would grow beyond `queuedBytesMax`. That reserves a quarter of the
 * queue for small requests. If the queue filled up, the connection would close and all its requests would fail.
 */
const LARGE = { fromBytes: 16 * 1024, queuedBytesMax: (3 / 4) * QUEUED_BYTES_MAX } as const;

export interface ClientParts {
  readonly transport: PeerTransport;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  /**
   * Reads the metadata log, with a short timeout, to update the list of brokers. If the other broker has left the cluster, this client is
   * closed as a result.
   */
  readonly learn: () => Promise<void>;
  readonly onLost: (nodeId: number) => void;
}

interface OpenRequest {
  readonly kind: PeerCallKind;
  readonly resolve: (body: unknown) => void;
  readonly reject: (trouble: Trouble) => void;
  readonly timer: TimerHandle;
}

export class PeerClient {
  readonly place: PeerPlace;
  private readonly parts: ClientParts;
  private readonly open = new Map<number, OpenRequest>();
  private readonly calls = new OpenCalls();
  private nextId = 0;
  /** Requests made while the connection is being opened. */
  private early: Uint8Array[] = [];
  private earlyBytes = 0;
  private channel: PeerChannel | undefined;
  private state: "connecting" | "connected" | "pausing" | "closed" = "connecting";
  private timer: TimerHandle | undefined;
  private connectedAtMs = 0;
  private failures = 0;
  private lastFailure = "";
  /** Whether the peer had responded before, and has not been reached since its connection was lost. */
  private isMissed = false;
  /** Whether a warning that the peer is unreachable has been logged. */
  private isReported = false;
  /** The send time of the ping that has no response yet. */
  private pingedAtMs: number | undefined;
  /** The peer's last response to a ping. */
  #pulse: PulseAnswer = { loopDelayMs: 0 };

  constructor(place: PeerPlace, parts: ClientParts) {
    this.place = place;
    this.parts = parts;
    this.connect();
  }

  get isConnected(): boolean {
    return this.state === "connected";
  }

  get owesPing(): boolean {
    return this.pingedAtMs !== undefined;
  }

  get hasOpenRequests(): boolean {
    return this.open.size > 0;
  }

  /**
   * Returns the state of the connection. `overdueMs` is this process's event-loop delay since the last `ping`, which does not count as the
   * other broker's silence.
   */
  getState(overdueMs: number): PeerState {
    const silentMs = this.pingedAtMs === undefined ? 0 : this.parts.clock.monotonicMs() - this.pingedAtMs - overdueMs;
    return { isConnected: this.isConnected, silentMs: Math.max(0, silentMs), ...this.#pulse };
  }

  request<Request, Reply>(kind: PeerCall<Request, Reply>, body: NoInfer<Request>, deadlineMs: number): Promise<Reply> {
    const { nodeId } = this.place;
    if (this.state === "pausing" || this.state === "closed") return Promise.reject(unreachable(nodeId, this.lastFailure));
    const id = this.nextId++;
    return new Promise((resolve, reject) => {
      const frame = encodeFrame({ type: "request", id, kind, body });
      const queuedBytes = this.earlyBytes + (this.channel?.waitingBytes ?? 0);
      if (frame.length >= LARGE.fromBytes && queuedBytes + frame.length > LARGE.queuedBytesMax)
        throw peerBusy(`${queuedBytes} bytes wait to be sent to broker ${nodeId}`);
      if (!this.calls.tryOpen(kind)) throw peerBusy(`too many "${kind}" requests wait for broker ${nodeId}`);
      const timer = this.parts.clock.schedule(deadlineMs, () => {
        this.open.delete(id);
        this.calls.close(kind);
        const message = `broker ${nodeId} did not respond to "${kind}" within ${deadlineMs} ms`;
        reject(new Trouble({ code: "peer-timeout", message, retryable: true }));
      });
      this.open.set(id, { kind, resolve: (reply) => resolve(reply as Reply), reject, timer });
      this.send(frame);
    });
  }

  tell(kind: PeerCallKind, body: unknown): void {
    if (this.state === "connecting" || this.state === "connected") this.send(encodeFrame({ type: "tell", kind, body }));
  }

  /**
   * Sends a ping, unless one is outstanding. `ownDelayMs` is this process's event-loop delay. The peer's response may have waited unread
   * for that long, so the delay is not counted towards the ping's timeout.
   */
  ping(ownDelayMs: number, isAlert: boolean): void {
    if (this.state !== "connected") return;
    const nowMs = this.parts.clock.monotonicMs();
    if (this.pingedAtMs !== undefined) {
      this.pingedAtMs = Math.min(nowMs, this.pingedAtMs + ownDelayMs);
      if (nowMs - this.pingedAtMs > SILENCE_MAX_MS) this.channel?.close(`it has not responded for ${SILENCE_MAX_MS} ms`);
      return;
    }
    this.pingedAtMs = nowMs;
    const { channel } = this;
    const answered = (reply: Partial<PulseAnswer> | undefined): void => {
      if (channel !== this.channel) return;
      this.pingedAtMs = undefined;
      this.#pulse = {
        loopDelayMs: Number(reply?.loopDelayMs ?? 0),
        ...(reply?.isCutOff === true ? { isCutOff: true } : {}),
        ...(reply?.isBusy === true ? { isBusy: true } : {}),
        ...(reply?.isDraining === true ? { isDraining: true } : {}),
        ...(typeof reply?.volume?.writeMs === "number" ? { volume: reply.volume } : {}),
      };
    };
    // The ping's timeout is twice `SILENCE_MAX_MS`, so it never fires. A connection without a response is closed before that.
    this.request(PING, { loopDelayMs: ownDelayMs, ...(isAlert ? { isAlert } : {}) }, 2 * SILENCE_MAX_MS).then(answered, () => {});
  }

  close(reason: string): void {
    if (this.state === "closed") return;
    this.state = "closed";
    this.lastFailure = reason;
    this.timer?.cancel();
    this.channel?.close(reason);
    this.failOpen(reason);
  }

  private connect(): void {
    this.state = "connecting";
    const channel = new PeerChannel({
      message: (message) => this.take(channel, message),
      closed: (reason) => this.disconnected(channel, reason),
    });
    this.channel = channel;
    channel.sendFrames(encodeFrame({ type: "hello", version: PROTOCOL_VERSION }));
    this.parts.transport.connect(this.place, CONNECT_MS, channel).then(
      (connection) => channel.attach(connection),
      (error) => channel.close(messageOf(error)),
    );
    this.timer = this.parts.clock.schedule(HELLO_MS, () => channel.close(`it did not say hello within ${HELLO_MS} ms`));
  }

  private send(frame: Uint8Array): void {
    if (this.state === "connected") {
      this.channel?.sendFrames(frame);
      return;
    }
    this.early.push(frame);
    this.earlyBytes += frame.length;
    if (this.earlyBytes > QUEUED_BYTES_MAX) this.channel?.close(`${this.earlyBytes} bytes wait for its connection`);
  }

  private take(channel: PeerChannel, message: PeerMessage): void {
    if (message.type === "hello") {
      this.connected(channel, Math.min(message.version, PROTOCOL_VERSION));
      return;
    }
    if (message.type !== "answer" && message.type !== "failure") {
      channel.close(`it sent "${message.type}" as a response`);
      return;
    }
    const request = this.open.get(message.id);
    // A response without an open request is late: its request has already timed out.
    if (request === undefined) return;
    this.open.delete(message.id);
    this.calls.close(request.kind);
    request.timer.cancel();
    if (message.type === "answer") {
      request.resolve(message.body);
      return;
    }
    const { code, retryable } = message;
    request.reject(new Trouble({ code, message: `broker ${this.place.nodeId}: ${message.message}`, retryable }));
  }

  private connected(channel: PeerChannel, version: number): void {
    if (this.state === "connected") {
      channel.close("it said hello twice");
      return;
    }
    this.timer?.cancel();
    this.state = "connected";
    this.connectedAtMs = this.parts.clock.monotonicMs();
    this.isMissed = false;
    this.isReported = false;
    const { nodeId, host, port } = this.place;
    this.parts.logger.info("peer.connected", `connected to broker ${nodeId}`, { peer: nodeId, address: `${host}:${port}`, version });
    const { early } = this;
    this.early = [];
    this.earlyBytes = 0;
    for (const frame of early) channel.sendFrames(frame);
  }

  private disconnected(channel: PeerChannel, reason: string): void {
    if (channel !== this.channel || this.state === "closed") return;
    this.timer?.cancel();
    this.lastFailure = reason;
    const hadAnswered = this.state === "connected";
    this.state = "pausing";
    this.pingedAtMs = undefined;
    this.failOpen(reason);
    if (hadAnswered) this.isMissed = true;
    const { clock, random } = this.parts;
    if (hadAnswered && clock.monotonicMs() - this.connectedAtMs >= STABLE_MS) {
      this.failures = 0;
      this.connect();
      return;
    }
    this.failures++;
    this.timer = clock.schedule(drawPauseMs(RECONNECT, this.failures, random), () => this.connect());
    if (!hadAnswered) this.report(reason);
  }

  private report(reason: string): void {
    const { nodeId, host, port } = this.place;
    const fields = { peer: nodeId, address: `${host}:${port}`, reason };
    if (this.isMissed) {
      this.isMissed = false;
      this.isReported = true;
      const tell = (): void => {
        if (this.state === "closed" || this.state === "connected") return;
        this.parts.logger.warn("peer.lost", `the connection to broker ${nodeId} is lost`, fields);
        this.parts.onLost(nodeId);
      };
      void this.parts.learn().then(tell);
    } else if (this.failures >= FAILURES_BEFORE_WARNING && !this.isReported) {
      this.isReported = true;
      this.parts.logger.warn("peer.unreachable", `broker ${nodeId} cannot be reached; trying again`, fields);
    }
  }

  private failOpen(reason: string): void {
    const requests = [...this.open.values()];
    this.open.clear();
    this.early = [];
    this.earlyBytes = 0;
    for (const { kind, reject, timer } of requests) {
      this.calls.close(kind);
      timer.cancel();
      reject(unreachable(this.place.nodeId, reason));
    }
  }
}
