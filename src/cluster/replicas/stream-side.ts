/**
 * Sends this broker's WAL commits to the broker that stores the replica (the holder). A lost connection is never opened again, so the
 * replica has no gap.
 *
 * The holder sends no responses after it has fenced (sealed) the replica. So every response proves that the replica was open when its
 * request was sent.
 */
import { assert } from "../../base/assert.ts";
import type { Clock, TimerHandle } from "../../base/clock.ts";
import type { Crc32c } from "../../base/crc32c.ts";
import type { TransportConnection } from "../../base/transport.ts";
import { messageOf, Trouble } from "../../base/trouble.ts";
import type { Progress } from "../../base/waits/progress.ts";
import type { Bandwidth } from "../../flow/network/bandwidth.ts";
import { DamagedBytes } from "../../metadata/byte-codec.ts";
import { FrameSender } from "../../peer/frame-sender.ts";
import type { PeerNetwork } from "../../peer/peer-network.ts";
import {
  describeSide,
  SENDING_PAUSE_MS,
  SIDE_SEALED,
  type SideCommit,
  type SideListing,
  type WalSide,
} from "../../storage/wal/sides/wal-side.ts";
import { encodeHeader, usedBytesOf, type WalHeader } from "../../storage/wal/wal-format.ts";
import type { Logger } from "../../telemetry/telemetry.ts";
import { encodeReplicaMessage, type ReplicaFrame, ReplicaFrameReader, type ReplicaMessage } from "./replica-frames.ts";
import { REPLICA_FAILURES } from "./replicas.ts";

export interface StreamSideOptions {
  readonly listing: SideListing;
  readonly peers: Pick<PeerNetwork, "openStream" | "getState">;
  readonly bandwidth: Bandwidth;
  readonly clock: Clock;
  readonly crc32c: Crc32c;
  readonly logger: Logger;
  /**
   * A message that tells the target broker which old replicas of this WAL it may erase. It is sent before the new replica begins. Otherwise
   * the old replicas could fill that broker's device, and the new one would be rejected.
   */
  readonly discarded: ReplicaMessage | undefined;
  readonly onDiscarded: () => void;
}

interface Request extends PromiseWithResolvers<void> {
  readonly sentMs: number;
  /** The WAL position (LSN) at which the write ends. It is 0 for requests that are not writes. */
  readonly endLsn: number;
  readonly bytes: number;
  /** Tracks whether this request's bytes are still moving over the network. It is created on first use. */
  progress?: Progress;
}

const TICK_MS = 1_000;
/**
 * The replica counts as failed after this many timer ticks (`TICK_MS`) without a response from the broker that stores it. Ticks are counted
 * instead of time, so that a pause of this process is not mistaken for that broker's silence.
 */
const SILENT_TICKS_MAX = 10;
const KNOWN_CODES: ReadonlySet<string> = new Set([...Object.values(REPLICA_FAILURES), SIDE_SEALED]);

/**
 * A replica of this broker's WAL on another broker. It lives as long as one connection. After the first failure, all pending and later
 * calls reject with the same Trouble. `write` may be called only after `begin` has resolved. Each write must be exactly one WAL commit, and
 * the first must start at the position `header.side.first`.
 */
export class StreamSide implements WalSide {
  readonly listing: SideListing;
  readonly description: string;
  readonly #options: StreamSideOptions;
  readonly #holderId: number;
  readonly #sender = new FrameSender();
  readonly #reader = new ReplicaFrameReader();
  /** The writes in flight, the oldest first. */
  readonly #writes: Request[] = [];
  #beginning: Request | undefined;
  /**
   * The pending `confirm` request, which asks whether the replica still accepts writes. Only one is in flight at a time. Calls of
   * `confirm()` that arrive meanwhile share the next request, `#nextConfirm`.
   */
  #confirming: Request | undefined;
  #nextConfirm: PromiseWithResolvers<void> | undefined;
  #confirmedAtMs = Number.NEGATIVE_INFINITY;
  /** The WAL position (LSN) at which the next write must begin. It is undefined until the replica's header is durable. */
  #headLsn: number | undefined;
  #firstLsn = 0;
  #connection: TransportConnection | undefined;
  #timer: TimerHandle | undefined;
  #silentTicks = 0;
  #failure: Trouble | undefined;
  #isAskedToMove = false;
  readonly #failureListeners: ((trouble: Trouble) => void)[] = [];
  readonly #moveListeners: (() => void)[] = [];

  constructor(options: StreamSideOptions) {
    const { listing } = options;
    assert(listing.place.kind === "peer", `${describeSide(listing)} is no peer side`);
    this.#options = options;
    this.#holderId = listing.place.nodeId;
    this.listing = listing;
    this.description = describeSide(listing);
  }

  get confirmedAtMs(): number {
    return this.#confirmedAtMs;
  }

  get isOpen(): boolean {
    return this.#failure === undefined;
  }

  get silentMs(): number {
    const [oldest] = this.#writes;
    if (oldest === undefined) return Number.POSITIVE_INFINITY;
    oldest.progress ??= this.#watch(oldest);
    return oldest.progress.silentMs;
  }

  isSendingSince(ageMs: number): boolean {
    const [oldest] = this.#writes;
    if (oldest === undefined || this.#options.clock.monotonicMs() - oldest.sentMs < ageMs) return false;
    oldest.progress ??= this.#watch(oldest);
    return oldest.progress.isQueued(SENDING_PAUSE_MS);
  }

  begin(header: WalHeader): Promise<void> {
    const { peers, crc32c, discarded } = this.#options;
    assert(header.side?.number === this.listing.number && this.#timer === undefined, `${this.description} begins once, with its header`);
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    this.#firstLsn = header.side.first.lsn;
    const beginning = this.#makeRequest(0);
    this.#beginning = beginning;
    this.#scheduleTick();
    if (discarded !== undefined) this.#sender.send(encodeReplicaMessage(discarded));
    this.#sender.send(encodeReplicaMessage({ type: "begin", header: encodeHeader(header, crc32c) }));
    const events = {
      data: (chunk: Uint8Array) => this.#read(chunk),
      drained: () => this.#sender.flush(),
      ended: () => this.#fail(REPLICA_FAILURES.unreachable, "the connection was closed"),
    };
    peers.openStream(this.#holderId, events).then(
      (connection) => {
        this.#connection = connection;
        this.#sender.attach(connection);
      },
      (error: unknown) => this.#fail(REPLICA_FAILURES.unreachable, messageOf(error)),
    );
    return beginning.promise;
  }

  getWaitMs(): number {
    return 0;
  }

  write({ lsn, endLsn, bytes }: SideCommit): Promise<void> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    assert(lsn === this.#headLsn, "a commit does not follow the last one of its stream", lsn, this.#headLsn);
    this.#headLsn = endLsn;
    const usedBytes = usedBytesOf(bytes);
    const request = this.#makeRequest(endLsn, usedBytes);
    this.#writes.push(request);
    this.#sender.send(bytes.subarray(0, usedBytes));
    return request.promise;
  }

  /**
   * These two methods tell a replica that old WAL space was freed. A replica on another broker needs no action. It is a ring buffer like
   * this broker's device, so old data is simply overwritten.
   */
  noteCut(): void {}

  trim(): void {}

  confirm(): Promise<void> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    this.#nextConfirm ??= Promise.withResolvers();
    const { promise } = this.#nextConfirm;
    this.#sendConfirm();
    return promise;
  }

  /**
   * Registers a listener that is called once, when the replica first fails. That can also happen while nothing is being written. It is not
   * called after `close`.
   */
  onFailed(listener: (trouble: Trouble) => void): void {
    this.#failureListeners.push(listener);
  }

  /** Registers a listener that is called once when the broker that stores the replica drains. The replica keeps working meanwhile. */
  onAskedToMove(listener: () => void): void {
    if (this.#isAskedToMove) this.#options.clock.defer(listener);
    else this.#moveListeners.push(listener);
  }

  close(): void {
    this.#failureListeners.length = 0;
    // Drop the pending writes without rejecting them. Their callers no longer wait for this replica, and might mistake a rejection for a
    // failure of the whole WAL.
    this.#writes.length = 0;
    this.#fail(REPLICA_FAILURES.closed, "the WAL's broker has closed it");
  }

  /**
   * Closes the replica, and asks the broker that stores it to free its space. Call it only if the metadata log can never list this replica:
   * either no entry for it was ever submitted, or that entry was certainly rejected.
   */
  discard(): void {
    this.close();
    this.#options.onDiscarded();
  }

  /**
   * Returns a tracker of whether a write to the replica is making progress. A broker whose volume hangs still receives new data from the
   * network. So sent bytes count as progress only while the connection has a backlog, which means that the network is the bottleneck.
   */
  #watch({ bytes, sentMs }: Request): Progress {
    const { bandwidth, peers } = this.#options;
    const progress = bandwidth.watch("wal", bytes, () => peers.getState(this.#holderId)?.isBusy === true);
    progress.beginAt(sentMs);
    progress.watch(() => {
      const movement = this.#connection?.readMovement?.();
      return movement?.isSending === true ? movement : undefined;
    });
    return progress;
  }

  #makeRequest(endLsn: number, bytes = 0): Request {
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    return { promise, resolve, reject, sentMs: this.#options.clock.monotonicMs(), endLsn, bytes };
  }

  #sendConfirm(): void {
    if (this.#nextConfirm === undefined || this.#confirming !== undefined || this.#headLsn === undefined) return;
    this.#confirming = { ...this.#nextConfirm, sentMs: this.#options.clock.monotonicMs(), endLsn: 0, bytes: 0 };
    this.#nextConfirm = undefined;
    this.#sender.send(encodeReplicaMessage({ type: "confirm" }));
  }

  #scheduleTick(): void {
    const tick = (): void => {
      const isWaiting = this.#beginning !== undefined || this.#confirming !== undefined || this.#writes.length > 0;
      if (isWaiting && this.silentMs >= TICK_MS / 2 && ++this.#silentTicks >= SILENT_TICKS_MAX) {
        const reason = `the broker that stores the WAL replica has not responded for ${SILENT_TICKS_MAX * TICK_MS} ms`;
        this.#fail(REPLICA_FAILURES.unreachable, reason);
        return;
      }
      this.#scheduleTick();
      // If no request is pending, ask at each tick whether the replica still accepts writes. A rejection is ignored here, because the
      // `onFailed` listeners receive the failure.
      if (!isWaiting) this.confirm().catch(() => {});
    };
    this.#timer = this.#options.clock.schedule(TICK_MS, tick, "routine");
  }

  #read(chunk: Uint8Array): void {
    this.#reader.push(chunk);
    try {
      while (this.#failure === undefined) {
        const frame = this.#reader.next(1);
        if (frame === undefined) return;
        this.#take(frame);
      }
    } catch (error) {
      if (!(error instanceof DamagedBytes)) throw error;
      this.#fail(REPLICA_FAILURES.unreachable, `the broker that stores the WAL replica has sent ${error.message}`);
    }
  }

  #take(frame: ReplicaFrame): void {
    if (frame.type === "durable" && frame.lsn <= (this.#headLsn ?? -1)) {
      while (this.#writes.length > 0 && this.#writes[0]!.endLsn <= frame.lsn) this.#answer(this.#writes.shift()!);
    } else if (frame.type === "confirmed" && this.#confirming !== undefined) {
      this.#answer(this.#confirming);
      this.#confirming = undefined;
      this.#sendConfirm();
    } else if (frame.type === "begun" && this.#beginning !== undefined) {
      this.#answer(this.#beginning);
      this.#beginning = undefined;
      this.#headLsn = this.#firstLsn;
      this.#sendConfirm();
    } else if (frame.type === "move") {
      this.#isAskedToMove = true;
      for (const listener of this.#moveListeners.splice(0)) listener();
    } else if (frame.type === "refused") this.#takeRefusal(frame.code, frame.reason);
    else throw new DamagedBytes(`an unexpected frame "${frame.type}"`);
  }

  #answer(request: Request): void {
    this.#silentTicks = 0;
    this.#confirmedAtMs = Math.max(this.#confirmedAtMs, request.sentMs);
    request.resolve();
  }

  #takeRefusal(code: string, reason: string): void {
    if (this.#beginning !== undefined) {
      const level = code === REPLICA_FAILURES.draining ? "info" : "warn";
      const fields = { peer: this.#holderId, side: this.listing.number, code };
      this.#options.logger[level](
        "wal.copy-refused",
        `broker ${this.#holderId} has declined to store a replica of this broker's WAL: ${reason}`,
        fields,
      );
    }
    this.#fail(KNOWN_CODES.has(code) ? code : REPLICA_FAILURES.closed, reason);
  }

  #fail(code: string, reason: string): void {
    if (this.#failure !== undefined) return;
    const exitCode = code === SIDE_SEALED ? 70 : 1;
    const trouble = new Trouble({ code, message: `${this.description}: ${reason}`, retryable: false, exitCode });
    this.#failure = trouble;
    this.#timer?.cancel();
    this.#sender.close();
    for (const request of [this.#beginning, ...this.#writes.splice(0), this.#confirming, this.#nextConfirm]) request?.reject(trouble);
    for (const listener of this.#failureListeners.splice(0)) listener(trouble);
  }
}
