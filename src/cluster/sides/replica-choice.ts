/**
 * Decides for `auto:` whether a WAL's replica belongs on a peer or in a zone bucket. A peer costs a fee for each byte between zones. A zone
 * bucket costs mostly its PUTs, at most 200 a second. With AWS's prices the bucket is cheaper from about 13.5 MB/s.
 *
 * The window is divided into ten slices. At the end of each, the load of the whole window is priced both ways. The choice changes if the
 * other place would have saved 5 %. Example: 14 MB/s cost $726 a month on a peer and $702 in a bucket, so either choice stays.
 */
import type { Clock } from "../../base/clock.ts";
import { perMonth, priceReplica, type ZoneBucketPriceFields } from "../../protocol/cost-report.ts";
import { WalObjectCount } from "../../storage/wal/sides/object-count.ts";

export type ReplicaKind = "peer" | "express";

export interface ReplicaChoiceOptions {
  /** `wal.auto.window.ms` */
  readonly windowMs: number;
  /** Of a WAL in a zone bucket. */
  readonly pace: { readonly intervalMs: number; readonly sendBytes: number };
  readonly prices: ZoneBucketPriceFields;
  /** Of a GB between zones. */
  readonly zonePrice: number;
  readonly clock: Pick<Clock, "monotonicMs">;
}

interface Slice {
  readonly puts: number;
  readonly bytes: number;
  readonly elapsedMs: number;
}

export const SLICES = 10;
/** The first minutes after a start have the partitions' arrival, and clients that catch up. */
const LEAST_SLICES = 3;
/** A smaller saving changes nothing. The cost model counts with it. */
export const LEAST_SAVING = 0.05;
/** After a full network, a peer is avoided for so many windows. In a zone bucket the broker cannot see whether a peer would be full again. */
const FULL_WINDOWS = 6;

export class ReplicaChoice {
  readonly #options: ReplicaChoiceOptions;
  readonly #count: WalObjectCount;
  /** The oldest first. */
  readonly #slices: Slice[] = [];
  #open: { sinceMs: number; puts: number; bytes: number; looks: number; fullLooks: number };
  #fullUntilMs = Number.NEGATIVE_INFINITY;
  #cheaper: ReplicaKind = "peer";
  #costs = "a broker begins with a peer, until it knows its load";

  constructor(options: ReplicaChoiceOptions) {
    this.#options = options;
    this.#count = new WalObjectCount(options.pace);
    this.#open = { sinceMs: options.clock.monotonicMs(), puts: 0, bytes: 0, looks: 0, fullLooks: 0 };
  }

  get wanted(): ReplicaKind {
    return this.avoidsPeers ? "express" : this.#cheaper;
  }

  /** False: `wanted` is only the first guess. */
  get isKnown(): boolean {
    return this.#slices.length >= LEAST_SLICES || this.avoidsPeers;
  }

  get reason(): string {
    return this.avoidsPeers ? "the network was full, and a replica on a peer also uses that peer's network" : this.#costs;
  }

  /** Hot path. */
  noteCommit(usedBytes: number): void {
    const nowMs = this.#options.clock.monotonicMs();
    this.#endSliceIfOver(nowMs);
    this.#count.add(usedBytes, nowMs);
  }

  /** Call it at regular intervals. `isFull`: the replica is on a peer, and its commits queue in the network. */
  look(isFull: boolean): void {
    this.#endSliceIfOver(this.#options.clock.monotonicMs());
    this.#open.looks += 1;
    if (isFull) this.#open.fullLooks += 1;
  }

  /** The network was full. */
  get avoidsPeers(): boolean {
    return this.#options.clock.monotonicMs() < this.#fullUntilMs;
  }

  #endSliceIfOver(nowMs: number): void {
    const { windowMs } = this.#options;
    const [open, { puts, bytes }] = [this.#open, this.#count];
    if (nowMs - open.sinceMs < windowMs / SLICES) return;
    this.#open = { sinceMs: nowMs, puts, bytes, looks: 0, fullLooks: 0 };
    // Nobody has looked while the cluster's bucket stood in. Its slow pace would hide most of the PUTs.
    if (open.looks === 0) return;
    if (open.fullLooks > 0.8 * open.looks) this.#fullUntilMs = nowMs + FULL_WINDOWS * windowMs;
    this.#slices.push({ puts: puts - open.puts, bytes: bytes - open.bytes, elapsedMs: nowMs - open.sinceMs });
    if (this.#slices.length > SLICES) this.#slices.shift();
    if (this.#slices.length >= LEAST_SLICES) this.#compare();
  }

  #compare(): void {
    const { prices, zonePrice } = this.#options;
    const sum = (key: keyof Slice): number => this.#slices.reduce((total, slice) => total + slice[key], 0);
    const [bytes, elapsedMs] = [sum("bytes"), sum("elapsedMs")];
    const dollars = priceReplica({ puts: sum("puts"), bytes, prices }, zonePrice);
    const other = this.#cheaper === "peer" ? "express" : "peer";
    if (dollars[other] < (1 - LEAST_SAVING) * dollars[this.#cheaper]) this.#cheaper = other;
    const [peer, express] = [dollars.peer, dollars.express].map((each) => perMonth(each, { elapsedMs }).toFixed(0));
    this.#costs = `at ${(bytes / elapsedMs / 1_000).toFixed(1)} MB/s, a peer costs $${peer} a month and a zone bucket $${express}`;
  }
}
