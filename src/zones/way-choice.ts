/**
 * Decides whether this broker sends relayed records in parcels, or over its lanes. A lane costs the fee between zones for its compressed
 * bytes. Parcels cost mostly their requests, however little they carry, and are slower. Clients of topics with `weir.zone.parcels=false`
 * always take lanes, and are not counted here.
 *
 * The records of about the last ten seconds are priced both ways. The broker begins with lanes, and takes parcels when they save a fifth.
 * It returns to lanes as soon as parcels cost more, and then stays for a minute. So a load at the break-even changes its latency seldom.
 *
 * Example: 1 MB/s that does not compress costs $52 a month over lanes, and $129 in 40 parcels a second. 10 MB/s cost $518 and $218.
 *
 * Clients do not notice the choice. A connection keeps its order when the way changes (`lanes/lane-pipe.ts`).
 */
import type { Clock } from "../base/clock.ts";
import { FadingSum } from "../base/rates/fading-sum.ts";
import { GIGABYTE, LEAST_PARCEL_SAVING, perMonth } from "../protocol/cost-report.ts";
import type { Logger } from "../telemetry/telemetry.ts";
import type { ParcelBill } from "./parcels/parcel-bill.ts";
import { ParcelCount } from "./parcels/parcel-count.ts";
import type { ParcelWriter } from "./parcels/parcel-writer.ts";

export interface WayChoiceOptions {
  readonly clock: Pick<Clock, "monotonicMs">;
  readonly logger: Logger;
  /** The dollars for a GB between zones. */
  readonly zonePrice: number;
  readonly bill: Pick<ParcelBill, "price">;
  readonly writer: Pick<ParcelWriter, "bucketInUse">;
  /** Returns the share of their bytes that lanes send. */
  readonly getSentShare: () => number;
}

/** What a fetch adds to each way. A parcel is `written` once for all relays, and `read` once by each. */
export type FetchedBytes = Readonly<Record<"written" | "read" | "onLane", number>>;

const FADE_MS = 10_000;
const LANES_KEPT_MS = 60_000;

export class WayChoice {
  readonly #options: WayChoiceOptions;
  readonly #laneBytes = new FadingSum(FADE_MS);
  readonly #parcelDollars = new FadingSum(FADE_MS);
  readonly #parcels = new ParcelCount();
  /** The GETs that the current parcel would get. */
  readonly #readers = new Set<number>();
  #areParcelsCheaper = false;
  #lanesUntilMs = Number.NEGATIVE_INFINITY;

  constructor(options: WayChoiceOptions) {
    this.#options = options;
  }

  get usesParcels(): boolean {
    return this.#areParcelsCheaper;
  }

  /** Counts bytes of Produce requests that are about to be sent to their owner. */
  noteProduced(owner: number, bytes: number): void {
    this.#note(2 * owner, { written: bytes, read: bytes, onLane: bytes });
  }

  /** Counts records that are about to be sent to a relay. */
  noteFetched(relay: number, bytes: FetchedBytes): void {
    this.#note(2 * relay + 1, bytes);
  }

  #note(reader: number, { written: writtenBytes, read: readBytes, onLane }: FetchedBytes): void {
    const { clock, bill, writer } = this.#options;
    if (onLane === 0) return;
    const nowMs = clock.monotonicMs();
    const { timing, isInZone } = writer.bucketInUse;
    const puts = Number(writtenBytes > 0 && this.#parcels.add(writtenBytes, nowMs, timing));
    // A parcel is charged with its first bytes. So parcels are left only between two of them, when the last one has all its bytes.
    if (puts > 0 && this.#areParcelsCheaper) this.#compare(nowMs);
    if (puts > 0) this.#readers.clear();
    const gets = Number(readBytes > 0 && !this.#readers.has(reader));
    if (gets > 0) this.#readers.add(reader);
    this.#parcelDollars.add(bill.price(isInZone, { puts, gets, writtenBytes, readBytes }), nowMs);
    this.#laneBytes.add(onLane, nowMs);
    if (!this.#areParcelsCheaper && nowMs >= this.#lanesUntilMs) this.#compare(nowMs);
  }

  #compare(nowMs: number): void {
    const { zonePrice, getSentShare, logger } = this.#options;
    const lanes = (this.#laneBytes.get(nowMs) / GIGABYTE) * getSentShare() * zonePrice;
    const parcels = this.#parcelDollars.get(nowMs);
    const areCheaper = this.#areParcelsCheaper ? parcels <= lanes : parcels < (1 - LEAST_PARCEL_SAVING) * lanes;
    if (areCheaper === this.#areParcelsCheaper) return;
    this.#areParcelsCheaper = areCheaper;
    if (!areCheaper) this.#lanesUntilMs = nowMs + LANES_KEPT_MS;
    const [inParcels, overLanes] = [parcels, lanes].map((dollars) => perMonth(dollars, { elapsedMs: FADE_MS }).toFixed(0));
    const way = areCheaper ? "through the object store" : "over the network";
    logger.info(
      "relay.way-changed",
      `relayed records now go ${way}: at this load, parcels cost $${inParcels} a month and the network $${overLanes}`,
      { way: areCheaper ? "parcel" : "lane" },
    );
  }
}
