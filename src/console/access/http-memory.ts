/**
 * Limits the memory of all HTTP requests of a broker, for each user and in total (docs/decisions/0087-http-requests-share-a-budget.md). A
 * request is charged from its first byte until its response is sent, in four pools:
 *
 *   unread     what the runtime may buffer of a body while its login is checked. A request that does not fit is rejected.
 *   bodies     as they are announced. A body that does not fit is rejected, because the runtime buffers a part of each waiting one.
 *   work       before the step that needs it. The request waits until there is room.
 *   responses  while they are sent (`send-response.ts`). They also count as work.
 *
 * There is room while the *other* requests hold less than the limit. So a request of any size can run. With a limit of 128 MiB and 120 MiB in use, a read of 200 MiB begins, and the next one waits.
 * If requests that hold memory all wait for more, the largest goes on.
 */
import type { Clock } from "../../base/clock.ts";
import { Trouble } from "../../base/trouble.ts";
import type { Config } from "../../config/config.ts";

/** Work of up to this size is not counted and never waits, so probes and small requests are served while the memory is full. */
export const FREE_BYTES = 128 * 1024;
/** It is shorter than the deadline of the Kafka request whose response may be waiting (`users/user-clients.ts`). */
const MAX_WAIT_MS = 5000;
/** The runtime buffers about this much of a body that is not read. */
const UNREAD_BYTES = 512 * 1024;
const MEBIBYTE = 1024 ** 2;

type Sizes = Pick<Config, "requestMemoryBytes" | "sizeLimits">;

/**
 * Returns the most bytes that a body, or the text of one record, may have. Both are copied about ten times, and one request may exceed the
 * budget. With 1 GiB, that is 32 MiB, whose copies take a third of the memory.
 */
export const getLargestTextBytes = ({ requestMemoryBytes }: Sizes): number => Math.max(16 * MEBIBYTE, Math.floor(requestMemoryBytes / 2));

/** Returns the maximum size of a request body with records. It allows for base64 in JSON, which makes the records a third larger. */
export const getRecordsBodyBytes = (sizes: Sizes): number =>
  Math.min(Math.ceil((sizes.sizeLimits.largestBatchBytes * 4) / 3) + MEBIBYTE, getLargestTextBytes(sizes));

/** The memory is full. `isOwn` says that the user's own requests have filled its share. */
export class MemoryFull extends Trouble {
  readonly status: number;

  constructor(isOwn: boolean, what: string, limitBytes: number) {
    const message = isOwn
      ? `one user may have ${limitBytes} bytes of ${what} at a broker`
      : `this broker has reached its limit of ${limitBytes} bytes of ${what}`;
    super({ code: isOwn ? "too-many-requests" : "broker-busy", message, retryable: false });
    this.status = isOwn ? 429 : 503;
  }
}

class Pool {
  readonly what: string;
  readonly eachBytes: number;
  readonly #allBytes: number;
  readonly #byUser = new Map<string, number>();
  usedBytes = 0;

  constructor(what: string, eachBytes: number, allBytes: number) {
    this.what = what;
    this.eachBytes = eachBytes;
    this.#allBytes = allBytes;
  }

  add(user: string, bytes: number): void {
    const held = (this.#byUser.get(user) ?? 0) + bytes;
    this.usedBytes += bytes;
    if (held === 0) this.#byUser.delete(user);
    else this.#byUser.set(user, held);
  }

  /** Returns whether both limits would hold if the user had `bytes` more, and other users `ofOthersBytes`. */
  fits(user: string, bytes: number, ofOthersBytes = 0): boolean {
    return this.#fitsShare(user, bytes) && this.usedBytes + bytes + ofOthersBytes <= this.#allBytes;
  }

  refuse(user: string, bytes: number): MemoryFull {
    const isOwn = !this.#fitsShare(user, bytes);
    return new MemoryFull(isOwn, this.what, isOwn ? this.eachBytes : this.#allBytes);
  }

  #fitsShare(user: string, bytes: number): boolean {
    return (this.#byUser.get(user) ?? 0) + bytes <= this.eachBytes;
  }
}

export class HttpMemory {
  readonly clock: Clock;
  readonly unread: Pool;
  readonly bodies: Pool;
  readonly work: Pool;
  readonly responses: Pool;
  readonly largestTextBytes: number;
  /** Collects garbage if `bytes` more would crowd the process. */
  readonly makeRoom: ((bytes: number) => void) | undefined;
  /** The requests that wait for room, in order of arrival, each with the function that ends its wait. */
  readonly #waiting = new Map<(isAdmitted: boolean) => void, RequestMemory>();
  #isScheduled = false;
  #refusedAtMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock, config: Sizes, makeRoom?: (bytes: number) => void) {
    const shareBytes = config.requestMemoryBytes;
    const bodyBytes = Math.max(shareBytes, getRecordsBodyBytes(config));
    this.clock = clock;
    this.makeRoom = makeRoom;
    this.largestTextBytes = getLargestTextBytes(config);
    this.unread = new Pool("bodies that wait for their login", bodyBytes, bodyBytes + 16 * MEBIBYTE);
    this.bodies = new Pool("request bodies", bodyBytes, bodyBytes + 16 * MEBIBYTE);
    this.work = new Pool("HTTP requests in progress", shareBytes, 2 * shareBytes);
    this.responses = new Pool("unsent responses", shareBytes, 2 * shareBytes);
  }

  /** Returns whether a request waits for room, or was rejected in the last `withinMs`. */
  isWanted(withinMs: number): boolean {
    return this.#waiting.size > 0 || this.clock.monotonicMs() - this.#refusedAtMs < withinMs;
  }

  refuse(pool: Pool, user: string, bytes: number): MemoryFull {
    this.#refusedAtMs = this.clock.monotonicMs();
    return pool.refuse(user, bytes);
  }

  /** Calls `begin` when `request` has room. Returns a promise unless that is at once. The promise rejects with MemoryFull. */
  whenRoom(request: RequestMemory, begin: () => void): Promise<void> | undefined {
    if (request.hasRoom && (this.#waiting.size === 0 || request.workBytes > 0)) return void begin();
    return new Promise((resolve, reject) => {
      const end = (isAdmitted: boolean): void => {
        timer.cancel();
        this.#waiting.delete(end);
        if (isAdmitted) resolve(begin());
        else reject(this.refuse(this.work, request.user, -request.workBytes));
      };
      const timer = this.clock.schedule(MAX_WAIT_MS, () => end(request.hasRoom));
      this.#waiting.set(end, request);
      this.passOn();
    });
  }

  /**
   * Ends one wait in each event-loop iteration, so that a request which learns its size only from its step is charged before the next one
   * begins. Requests that hold memory come first, because they can then release it.
   */
  passOn(): void {
    if (this.#isScheduled || this.#waiting.size === 0) return;
    this.#isScheduled = true;
    this.clock.defer(() => {
      this.#isScheduled = false;
      const next = this.#findNext();
      const [end] = this.#waiting.entries().find(([, request]) => request === next) ?? [];
      if (end === undefined) return;
      end(true);
      this.passOn();
    });
  }

  #findNext(): RequestMemory | undefined {
    const holders = [...new Set(this.#waiting.values().filter(({ workBytes }) => workBytes > 0))].sort((a, b) => b.workBytes - a.workBytes);
    const [largest] = holders;
    if (largest !== undefined) {
      // The memory of waiting requests does not count here, because it is released only if one of them goes on.
      const sum = (isOwn: boolean): number =>
        holders.reduce((bytes, { user, workBytes }) => bytes + ((user === largest.user) === isOwn ? workBytes : 0), 0);
      if (this.work.fits(largest.user, -sum(true), -sum(false))) return largest;
    }
    return holders.find(({ hasRoom }) => hasRoom) ?? this.#waiting.values().find(({ hasRoom }) => hasRoom);
  }
}

/** What a request needs memory for. A charge replaces the earlier one of the same use. */
export type MemoryUse = "body" | "kafka" | "partitions" | "records" | "decoded" | "listing";

/** The charges of one HTTP request. */
export class RequestMemory {
  readonly shared: HttpMemory;
  /** The caller's address, or its principal once it has logged in. */
  user: string;
  readonly #uses = new Map<MemoryUse, number>();
  #unreadBytes = 0;
  #bodyBytes = 0;
  #workBytes = 0;
  #responseBytes = 0;
  #isClosed = false;

  constructor(shared: HttpMemory, user: string) {
    this.shared = shared;
    this.user = user;
  }

  /** What this request has in the pool `work`. */
  get workBytes(): number {
    return this.#workBytes;
  }

  get hasRoom(): boolean {
    return this.shared.work.fits(this.user, -this.#workBytes);
  }

  /** The size of a user's share of the pool `work`. A request that can end early should do so at this size. */
  get shareBytes(): number {
    return this.shared.work.eachBytes;
  }

  /** Charges the caller's address for a body of `bytes` until `logIn` is called. Throws MemoryFull if it does not fit. */
  announceBody(bytes: number): void {
    const [{ unread }, counted] = [this.shared, Math.min(bytes, UNREAD_BYTES)];
    if (!(counted > FREE_BYTES)) return;
    if (!unread.fits(this.user, counted)) throw unread.refuse(this.user, counted);
    unread.add(this.user, counted);
    this.#unreadBytes = counted;
  }

  /** Names the user who pays from now on. No other charge than that of `announceBody` may come before it. */
  logIn(user: string): void {
    this.shared.unread.add(this.user, -this.#unreadBytes);
    this.#unreadBytes = 0;
    this.user = user;
  }

  /** Charges `bytes` more of the body. Throws MemoryFull if they do not fit. */
  addBody(bytes: number): void {
    const { bodies } = this.shared;
    if (this.#isClosed) return;
    if (!bodies.fits(this.user, bytes)) throw bodies.refuse(this.user, bytes);
    bodies.add(this.user, bytes);
    this.#bodyBytes += bytes;
  }

  releaseBody(): void {
    this.shared.bodies.add(this.user, -this.#bodyBytes);
    this.#bodyBytes = 0;
  }

  /** Charges `bytes` before they are needed. Returns a promise if the request must wait, which rejects with MemoryFull. */
  reserve(use: MemoryUse, bytes: number): Promise<void> | undefined {
    const charge = (): void => this.hold(use, bytes);
    return bytes <= FREE_BYTES ? void charge() : this.shared.whenRoom(this, charge);
  }

  /** Charges memory that exists already. */
  hold(use: MemoryUse, bytes: number): void {
    if (this.#isClosed) return;
    this.#uses.set(use, bytes <= FREE_BYTES ? 0 : Math.ceil(bytes));
    this.#recount();
  }

  /** Charges the unsent `bytes` of the response, in place of the work that has made them. */
  holdResponse(bytes: number): void {
    this.#uses.clear();
    const counted = this.#isClosed || bytes <= FREE_BYTES ? 0 : bytes;
    this.shared.responses.add(this.user, counted - this.#responseBytes);
    this.#responseBytes = counted;
    this.#recount();
  }

  /** Throws MemoryFull if this request holds a large response although the unsent responses of others fill their pool. */
  expectRoomForResponse(): void {
    const { shared, user } = this;
    if (this.#responseBytes > 0 && !shared.responses.fits(user, -this.#responseBytes))
      throw shared.refuse(shared.responses, user, -this.#responseBytes);
  }

  /** Whether this request has an unsent response, and such responses take half of its user's share or most of the whole memory. */
  get isInTheWay(): boolean {
    const { responses } = this.shared;
    return this.#responseBytes > 0 && !responses.fits(this.user, responses.eachBytes / 2);
  }

  /** Releases everything. Later charges are ignored, because nobody would release them. */
  close(): void {
    this.#isClosed = true;
    this.logIn(this.user);
    this.releaseBody();
    this.holdResponse(0);
  }

  #recount(): void {
    let bytes = this.#responseBytes;
    for (const each of this.#uses.values()) bytes += each;
    const change = bytes - this.#workBytes;
    if (change === 0) return;
    this.#workBytes = bytes;
    this.shared.work.add(this.user, change);
    if (change < 0) this.shared.passOn();
    else if (change > FREE_BYTES) this.shared.makeRoom?.(change);
  }
}
