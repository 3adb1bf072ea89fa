/**
 * Hosts whose network has a limited rate in each direction, and a queue. Each flow has little on its way, so flows share the rate evenly,
 * as with TCP. A small packet waits no longer than the queue allows, but a full queue may lose it, and it is then sent again.
 */
import type { Movement } from "../../../src/base/waits/progress.ts";
import type { SimProcess } from "./process.ts";

export interface NetworkLimit {
  readonly bytesPerSecond: number;
  readonly queueMs: number;
  /** No packet is lost a second time, which would delay it by 600 ms. */
  readonly losesOnce?: boolean;
}

const HEADER_BYTES = 100;
export const SMALL_PACKET_BYTES = 1_500;
const LOSS_PERCENT = 3;
const FIRST_REPEAT_MS = 200;
const PIECE_BYTES = 16 * 1024;

export class NetworkLimits {
  /** By host. `outMs` and `inMs`: when its queues are empty. */
  readonly #links = new Map<string, NetworkLimit & { outMs: number; inMs: number }>();

  set(host: string, limit: NetworkLimit): void {
    this.#links.set(host, { outMs: 0, inMs: 0, ...this.#links.get(host), ...limit });
  }

  has(host: string): boolean {
    return this.#links.has(host);
  }

  clear(): void {
    this.#links.clear();
  }

  /** For how long these bytes queue. `flowBytes`: all that their flow has on its way. A large flow cannot pass the queue in small packets. */
  carry(from: string, to: string, bytes: number, process: SimProcess, flowBytes = bytes): number {
    if (this.#links.size === 0) return 0;
    const isSmall = flowBytes <= SMALL_PACKET_BYTES;
    return Math.max(this.#queue(from, "outMs", bytes, isSmall, process), this.#queue(to, "inMs", bytes, isSmall, process));
  }

  #queue(host: string, end: "outMs" | "inMs", bytes: number, isSmall: boolean, { scheduler: { nowMs }, random }: SimProcess): number {
    const link = this.#links.get(host);
    if (link === undefined) return 0;
    link[end] = Math.max(link[end], nowMs) + (1000 * (bytes + HEADER_BYTES)) / link.bytesPerSecond;
    if (!isSmall || link[end] - nowMs <= link.queueMs) return link[end] - nowMs;
    let waitMs = link.queueMs;
    for (let repeatMs = FIRST_REPEAT_MS; random.chance(LOSS_PERCENT); repeatMs *= 2) waitMs += repeatMs;
    return link.losesOnce === true ? Math.min(waitMs, link.queueMs + FIRST_REPEAT_MS) : waitMs;
  }
}

/** The bytes of one request to a bucket, and of its answer. */
export class SimTransfer {
  readonly #process: SimProcess;
  readonly #limits: NetworkLimits;
  readonly #isGivenUp: () => boolean;
  #isTrickling = false;
  #direction: "out" | "in" = "out";
  #movedMs = 0;

  constructor(process: SimProcess, limits: NetworkLimits, isGivenUp: () => boolean) {
    this.#process = process;
    this.#limits = limits;
    this.#isGivenUp = isGivenUp;
  }

  /** The time stands for the bytes, which only have to rise. */
  readonly read = (): Movement => {
    const { nowMs } = this.#process.scheduler;
    if (this.#isTrickling) this.#movedMs = nowMs;
    return { bytes: this.#movedMs, agoMs: nowMs - this.#movedMs, isSending: this.#isTrickling && this.#direction === "out" };
  };

  /** On a network without a limit, `onArrived` is called at once. */
  carry(direction: "out" | "in", bytes: number, onArrived: () => void): void {
    const process = this.#process;
    if (!this.#limits.has(process.host)) {
      onArrived();
      return;
    }
    const piece = Math.min(bytes, PIECE_BYTES);
    const [from, to] = direction === "out" ? [process.host, "bucket"] : ["bucket", process.host];
    this.#direction = direction;
    this.#isTrickling = piece > SMALL_PACKET_BYTES;
    process.post(this.#limits.carry(from, to, piece, process), "store.piece", () => {
      this.#isTrickling = false;
      this.#movedMs = process.scheduler.nowMs;
      if (piece === bytes) onArrived();
      else if (!this.#isGivenUp()) this.carry(direction, bytes - piece, onArrived);
    });
  }
}
