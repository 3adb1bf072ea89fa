/**
 * Decides for `auto:` whether a WAL's replica belongs on another broker (a peer) or in a zone bucket. A peer costs a fee for each
 * compressed byte between zones. A zone bucket costs mostly its PUTs, at most 200 a second. With AWS's prices and records that do not
 * compress, the bucket is cheaper from about 13.5 MB/s. For records that shrink four times, it is never cheaper.
 *
 * The window (`wal.auto.window.ms`) is divided into ten slices. At the end of each, the load of the whole window is priced both ways. The
 * choice changes if the other place would have saved 5 %. For example, 14 MB/s cost $726 a month on a peer and $702 in a bucket. That is
 * less than 5 % apart, so the replica stays where it is.
 *
 * A surge moves the replica to a zone bucket without waiting for the window. A surge is a load that, for 6 s, is far cheaper in a bucket or
 * overloads the peer's volume. It may come from clients that only catch up, so measuring starts again when it ends. For two hours after a
 * surge, only an overloaded volume counts as another one. Regular bursts are therefore priced together with the pauses between them.
 */
import type { Clock } from "../../base/clock.ts";
import { perMonth, priceReplica, type ZoneBucketPriceFields } from "../../protocol/cost-report.ts";
import { WalObjectCount } from "../../storage/wal/sides/object-count.ts";

export type ReplicaKind = "peer" | "express";

export interface ReplicaChoiceOptions {
  /** The period over which the costs of the two kinds of replica are compared, from `wal.auto.window.ms`. */
  readonly windowMs: number;
  /** The settings that limit the PUT rate of a WAL in a zone bucket. */
  readonly timing: { readonly intervalMs: number; readonly sendBytes: number };
  readonly prices: ZoneBucketPriceFields;
  /** The price of a GB of traffic between zones. */
  readonly zonePrice: number;
  /** Returns the share of its bytes that a replica on a peer sends, or would send. */
  readonly getSentShare: () => number;
  /** The throughput of this broker's volume. The volume of the broker that stores the replica is assumed to have the same. */
  readonly volumeBytesPerSecond: number;
  readonly clock: Pick<Clock, "monotonicMs">;
}

interface Load {
  readonly puts: number;
  readonly bytes: number;
  /** What a replica on a peer would send of `bytes`. */
  readonly sentBytes: number;
}

interface Slice extends Load {
  readonly elapsedMs: number;
}

export const SLICES = 10;
/**
 * The load counts as known once it was measured for this many tenths of `wal.auto.window.ms`. The first minutes after a broker starts are
 * not typical, because partitions arrive and clients catch up.
 */
const LEAST_SLICES = 3;
/**
 * The smallest saving, as a share of the current cost, for which the WAL replica moves between a peer and a zone bucket. The cost model
 * uses it too.
 */
export const LEAST_SAVING = 0.05;
/**
 * How long the WAL replica is kept off other brokers after it has saturated the network, as a multiple of `wal.auto.window.ms`. A fixed
 * time is used because, with the replica in a zone bucket, the broker cannot see whether the network would be saturated again.
 */
const FULL_WINDOWS = 6;

/**
 * The thresholds that define a surge, which is a sudden high load that moves the WAL replica to a zone bucket at once. The move must save
 * both `leastSaving` of the cost and `leastDollarsAMonth`. With AWS's prices, that is so from about 25 MB/s.
 */
const SURGE = { periodMs: 2_000, periods: 3, leastSaving: 1 / 3, leastDollarsAMonth: 500, restWindows: 12 };
/**
 * A WAL whose write rate reaches this fraction of a volume's throughput may saturate the volume of the broker that stores its replica. That
 * broker also uses the volume for its own WAL writes, and for the reads of its uploads.
 */
const HEAVY_SHARE = 0.3;

export class ReplicaChoice {
  readonly #options: ReplicaChoiceOptions;
  readonly #count: WalObjectCount;
  /** The WAL's load in each of the last ten slices of `wal.auto.window.ms`, the oldest first. */
  readonly #slices: Slice[] = [];
  #open: Load & { sinceMs: number; checks: number; fullChecks: number };
  #period: Load & { readonly sinceMs: number };
  #total: Load = { puts: 0, bytes: 0, sentBytes: 0 };
  /** The number of 2 s periods in a row whose load was high enough to move the replica to a zone bucket at once (a surge). */
  #surgePeriods = 0;
  #surgeEndMs = Number.NEGATIVE_INFINITY;
  #hasOverloadedHolder = false;
  #fullUntilMs = Number.NEGATIVE_INFINITY;
  #cheaper: ReplicaKind = "peer";
  #costs = "a broker begins with a peer, until it knows its load";

  constructor(options: ReplicaChoiceOptions) {
    this.#options = options;
    this.#count = new WalObjectCount(options.timing);
    this.#open = { sinceMs: options.clock.monotonicMs(), ...this.#total, checks: 0, fullChecks: 0 };
    this.#period = this.#open;
  }

  get wanted(): ReplicaKind {
    return this.avoidsPeers ? "express" : this.#cheaper;
  }

  /**
   * Whether the choice in `wanted` is based on measured load. It is false right after the broker starts. `wanted` is then only the default,
   * which is a replica on another broker.
   */
  get isKnown(): boolean {
    return this.#slices.length >= LEAST_SLICES || this.avoidsPeers || this.isSurging;
  }

  get isSurging(): boolean {
    return this.#surgePeriods >= SURGE.periods;
  }

  /** True if the replica on another broker delays producers, because the network or that broker's volume is overloaded. */
  get isPeerOverloaded(): boolean {
    return this.avoidsPeers || (this.isSurging && this.#hasOverloadedHolder);
  }

  get reason(): string {
    return this.avoidsPeers ? "the network was full, and a replica on a peer also uses that peer's network" : this.#costs;
  }

  /** Counts one WAL commit of `usedBytes` for the cost estimate. It is on the hot path. */
  noteCommit(usedBytes: number): void {
    const nowMs = this.#options.clock.monotonicMs();
    this.#endSliceIfOver(nowMs);
    this.#count.add(usedBytes, nowMs);
  }

  /**
   * Updates the choice between another broker and a zone bucket. It must be called at regular intervals. `isFull` means that the WAL
   * replica is on another broker, and the writes to it queue in the network. `hasSlowWrites` means that the replica is on a broker whose
   * volume is slow.
   */
  check(isFull: boolean, hasSlowWrites: boolean): void {
    const nowMs = this.#options.clock.monotonicMs();
    this.#endPeriodIfOver(nowMs, hasSlowWrites);
    this.#endSliceIfOver(nowMs);
    this.#open.checks += 1;
    if (isFull) this.#open.fullChecks += 1;
  }

  /**
   * Whether the WAL replica is kept off other brokers because replicating to one has recently saturated the network. This lasts for
   * `FULL_WINDOWS` times `wal.auto.window.ms`.
   */
  get avoidsPeers(): boolean {
    return this.#options.clock.monotonicMs() < this.#fullUntilMs;
  }

  #endPeriodIfOver(nowMs: number, hasSlowWrites: boolean): void {
    const period = this.#period;
    if (nowMs - period.sinceMs < SURGE.periodMs) return;
    this.#period = { sinceMs: nowMs, ...this.#readTotal() };
    const load = toSlice(period, this.#period);
    const { peer, express, text } = this.#price(load);
    const isFarCheaper = peer - express >= Math.max(SURGE.leastSaving * peer, SURGE.leastDollarsAMonth);
    const isHeavy = (1_000 * load.bytes) / load.elapsedMs >= HEAVY_SHARE * this.#options.volumeBytesPerSecond;
    // Decide whether this load would overload the volume of a broker that stored the WAL replica. `hasSlowWrites` shows that only while the
    // replica is on a broker. So after the replica has moved to a zone bucket, an earlier overload is assumed to persist until enough new
    // load has been measured.
    const wouldOverload = isHeavy && (hasSlowWrites || (this.#hasOverloadedHolder && this.#slices.length < LEAST_SLICES));
    const isRested = nowMs - this.#surgeEndMs >= SURGE.restWindows * this.#options.windowMs;
    const isSurge = (isFarCheaper && isRested) || wouldOverload;
    if (this.isSurging && !isSurge) this.#surgeEndMs = nowMs;
    this.#surgePeriods = isSurge ? this.#surgePeriods + 1 : 0;
    // A sudden high load (a surge) switches the choice to a zone bucket, and discards the load history in `#slices`. Keep the history if it
    // already favours a zone bucket, because the load is then high enough even without the surge.
    if (!this.isSurging || (isFarCheaper && this.#cheaper === "express" && this.#slices.length >= LEAST_SLICES)) return;
    this.#hasOverloadedHolder = wouldOverload;
    this.#cheaper = "express";
    this.#costs = isFarCheaper ? text : `${formatRate(load)} are too much for the volume of a peer`;
    this.#slices.length = 0;
    this.#open = { ...this.#open, ...this.#period };
  }

  #endSliceIfOver(nowMs: number): void {
    const { windowMs } = this.#options;
    const open = this.#open;
    if (nowMs - open.sinceMs < windowMs / SLICES) return;
    this.#open = { sinceMs: nowMs, ...this.#readTotal(), checks: 0, fullChecks: 0 };
    // Leave this period out of the cost estimate if `check` was never called in it. That means that the replica had fallen back to the
    // cluster's bucket. Fewer PUTs are sent there, so the period would understate the cost of a zone bucket.
    if (open.checks === 0) return;
    if (open.fullChecks > 0.8 * open.checks) this.#fullUntilMs = nowMs + FULL_WINDOWS * windowMs;
    this.#slices.push(toSlice(open, this.#open));
    if (this.#slices.length > SLICES) this.#slices.shift();
    if (this.#slices.length >= LEAST_SLICES) this.#compare();
  }

  /** Returns the load since the start. The bytes since the last call get the share that is sent now. */
  #readTotal(): Load {
    const { puts, bytes } = this.#count;
    this.#total = { puts, bytes, sentBytes: this.#total.sentBytes + (bytes - this.#total.bytes) * this.#options.getSentShare() };
    return this.#total;
  }

  #compare(): void {
    const sum = (key: keyof Slice): number => this.#slices.reduce((total, slice) => total + slice[key], 0);
    const dollars = this.#price({ puts: sum("puts"), bytes: sum("bytes"), sentBytes: sum("sentBytes"), elapsedMs: sum("elapsedMs") });
    const other = this.#cheaper === "peer" ? "express" : "peer";
    if (dollars[other] < (1 - LEAST_SAVING) * dollars[this.#cheaper]) this.#cheaper = other;
    this.#costs = dollars.text;
  }

  /**
   * Returns what a WAL replica with this load would cost on another broker (`peer`) and in a zone bucket (`express`), in dollars a month.
   */
  #price(load: Slice): Readonly<Record<ReplicaKind, number>> & { readonly text: string } {
    const { prices, zonePrice } = this.#options;
    const dollars = priceReplica({ ...load, prices }, (zonePrice * load.sentBytes) / (load.bytes || 1));
    const [peer, express] = [perMonth(dollars.peer, load), perMonth(dollars.express, load)];
    const text = `at ${formatRate(load)}, a peer costs $${peer.toFixed(0)} a month and a zone bucket $${express.toFixed(0)}`;
    return { peer, express, text };
  }
}

function toSlice(from: Load & { readonly sinceMs: number }, to: typeof from): Slice {
  const [puts, bytes, sentBytes] = [to.puts - from.puts, to.bytes - from.bytes, to.sentBytes - from.sentBytes];
  return { puts, bytes, sentBytes, elapsedMs: to.sinceMs - from.sinceMs };
}

const formatRate = ({ bytes, elapsedMs }: Slice): string => `${(bytes / elapsedMs / 1_000).toFixed(1)} MB/s`;
