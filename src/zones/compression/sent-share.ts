/**
 * Estimates which share of its bytes a kind of stream really sends between zones, for pricing the network. 0.25 means that a GB of records
 * costs the fee of 250 MB.
 *
 * While records are streamed, the share is measured over about the last ten seconds. Otherwise it is guessed from how well the recent
 * uploads have compressed. A stream can do worse than uploads, for example if the event loop has no time to compress. So for a day, the
 * guess is worse by the same factor. Without that rule, a broker would keep returning to a way that it has found to be dearer.
 */
import type { Clock } from "../../base/clock.ts";
import { FadingSum } from "../../base/rates/fading-sum.ts";
import type { StoreUsage } from "../../objectstore/store-usage.ts";

export interface SentShareOptions {
  readonly clock: Pick<Clock, "monotonicMs">;
  readonly storeUsage: Pick<StoreUsage, "objectBytes" | "payloadBytes">;
  readonly isCompressing: () => boolean;
}

const FADE_MS = 10_000;
/** Fewer recent bytes are no measurement, because idle streams carry some messages too. */
const MEASURED_FROM_BYTES = 64 * 1024;
const REMEMBERED_MS = 86_400_000;
const IDLE_MS = 2_000;

class RecentShare {
  readonly content = new FadingSum(FADE_MS);
  readonly #sent = new FadingSum(FADE_MS);
  /** As of the last `add`. */
  share: number | undefined;

  add(contentBytes: number, sentBytes: number, nowMs: number): void {
    this.content.add(contentBytes, nowMs);
    this.#sent.add(sentBytes, nowMs);
    this.share = Math.min(1, this.#sent.get(nowMs) / this.content.get(nowMs));
  }
}

export class SentShare {
  readonly #options: SentShareOptions;
  readonly #streamed = new RecentShare();
  readonly #uploaded = new RecentShare();
  #seenUploads = { objectBytes: 0, payloadBytes: 0 };
  #notedMs = Number.NEGATIVE_INFINITY;
  /** How many times more the stream has sent than the uploads, when it was last measured. */
  #worse = { factor: 1, atMs: Number.NEGATIVE_INFINITY };

  constructor(options: SentShareOptions) {
    this.#options = options;
  }

  note(contentBytes: number, sentBytes: number): void {
    this.#notedMs = this.#options.clock.monotonicMs();
    this.#streamed.add(contentBytes, sentBytes, this.#notedMs);
  }

  /** Returns the share of a stream that carries records now, or undefined if none does. */
  getMeasured(): number | undefined {
    const nowMs = this.#options.clock.monotonicMs();
    return nowMs - this.#notedMs < IDLE_MS && this.#streamed.content.get(nowMs) >= MEASURED_FROM_BYTES ? this.#streamed.share : undefined;
  }

  get(): number {
    const { clock, isCompressing } = this.#options;
    if (!isCompressing()) return 1;
    const nowMs = clock.monotonicMs();
    const [measured, uploaded] = [this.getMeasured(), this.#getUploadedShare(nowMs)];
    if (measured === undefined) return Math.min(1, uploaded * (nowMs - this.#worse.atMs < REMEMBERED_MS ? this.#worse.factor : 1));
    this.#worse = { factor: Math.max(1, measured / uploaded), atMs: nowMs };
    return measured;
  }

  #getUploadedShare(nowMs: number): number {
    const [seen, { objectBytes, payloadBytes }] = [this.#seenUploads, this.#options.storeUsage];
    if (payloadBytes > seen.payloadBytes) {
      this.#uploaded.add(payloadBytes - seen.payloadBytes, objectBytes - seen.objectBytes, nowMs);
      this.#seenUploads = { objectBytes, payloadBytes };
    }
    return this.#uploaded.share ?? 1;
  }
}
