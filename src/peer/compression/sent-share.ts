/**
 * Estimates which share of its bytes a kind of stream really sends between zones, for pricing the network. 0.25 means that a GB of records
 * costs the fee of 250 MB.
 *
 * While records are streamed, the share is measured over about the last ten seconds. Otherwise it is guessed from how well the recent
 * uploads have compressed. A stream can do worse than uploads, for example if the event loop has no time to compress. So for an hour, the
 * guess is no better than the last measurement. Without that rule, a broker would keep returning to a way that it has found to be dearer.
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
const REMEMBERED_MS = 3_600_000;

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
  #measured = { share: 0, atMs: Number.NEGATIVE_INFINITY };

  constructor(options: SentShareOptions) {
    this.#options = options;
  }

  note(contentBytes: number, sentBytes: number): void {
    this.#streamed.add(contentBytes, sentBytes, this.#options.clock.monotonicMs());
  }

  get(): number {
    const { clock, isCompressing } = this.#options;
    if (!isCompressing()) return 1;
    const nowMs = clock.monotonicMs();
    if (this.#streamed.content.get(nowMs) >= MEASURED_FROM_BYTES) {
      this.#measured = { share: this.#streamed.share ?? 1, atMs: nowMs };
      return this.#measured.share;
    }
    return Math.max(this.#getUploadedShare(nowMs), nowMs - this.#measured.atMs < REMEMBERED_MS ? this.#measured.share : 0);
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
