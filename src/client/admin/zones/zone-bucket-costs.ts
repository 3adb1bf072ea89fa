/** The part of `weir cluster cost` about zone buckets: their cost, and whether a WAL replica is cheaper there or on another broker. */
import { ZONE_BUCKET_TIMING } from "../../../config/zones/zone-buckets.ts";
import {
  type CostReportFields,
  GIGABYTE,
  perMonth,
  priceReplica,
  type ZoneBucketFields,
  type ZoneBucketPriceFields,
} from "../../../protocol/cost-report.ts";

export interface Spent {
  readonly count: number;
  readonly dollars: number;
  readonly dollarsPerMonth: number;
}

/**
 * The costs of the buckets in `zone.buckets`, by kind of request or traffic. The entry `writes` includes `walWrites`. In the entries
 * `sentBytes`, `receivedBytes` and `crossedBytes`, `count` is a number of bytes.
 */
export type ZoneBucketCosts = Readonly<Record<keyof Omit<ZoneBucketFields, "prices" | "hasParcels">, Spent>>;

export interface WalChoice {
  /** What the present load of all brokers would cost with `express:` and with `peer:` WAL replicas, whichever they use now. */
  readonly dollarsPerMonth: { readonly express: number; readonly peer: number };
  /**
   * The monthly cost if each broker keeps its WAL replica wherever that is cheaper for it, in a zone bucket or on another broker. The WAL
   * kind `auto:` does that if there are zone buckets.
   */
  readonly autoDollarsPerMonth: number;
  /** Whether any broker has the setting `zone.buckets`. */
  readonly hasZoneBuckets: boolean;
  readonly cheaper: "express" | "peer";
  /**
   * The break-even produce rate of one broker. From this steady rate up, a WAL replica in a zone bucket (`express:`) is cheaper than one on
   * another broker. It is null if `express:` is never cheaper.
   */
  readonly expressFromBytesPerSecond: number | null;
}

/**
 * Sums the costs of the requests and the traffic to the buckets of `zone.buckets` over all brokers. Returns undefined if no broker has such
 * buckets.
 */
export function sumZoneBucketCosts(reports: readonly CostReportFields[]): ZoneBucketCosts | undefined {
  if (reports.every(({ zoneBuckets }) => zoneBuckets === undefined)) return undefined;
  const spend = (kind: keyof ZoneBucketCosts, price: keyof ZoneBucketPriceFields, unit: number): Spent => {
    const spent = { count: 0, dollars: 0, dollarsPerMonth: 0 };
    for (const report of reports) {
      if (report.zoneBuckets === undefined) continue;
      const dollars = (report.zoneBuckets[kind] / unit) * report.zoneBuckets.prices[price];
      spent.count += report.zoneBuckets[kind];
      spent.dollars += dollars;
      spent.dollarsPerMonth += perMonth(dollars, report);
    }
    return spent;
  };
  return {
    writes: spend("writes", "writes", 1_000),
    walWrites: spend("walWrites", "writes", 1_000),
    reads: spend("reads", "reads", 1_000),
    sentBytes: spend("sentBytes", "writtenGb", GIGABYTE),
    receivedBytes: spend("receivedBytes", "readGb", GIGABYTE),
    crossedBytes: spend("crossedBytes", "crossedGb", GIGABYTE),
  };
}

/**
 * Compares the monthly cost of keeping the WAL replicas in zone buckets (`express:`) with that of keeping them on other brokers (`peer:`),
 * at the present load. Returns undefined if nothing was produced, or if the brokers' cloud has no zone buckets.
 */
export function compareWals(reports: readonly CostReportFields[]): WalChoice | undefined {
  const dollarsPerMonth = { express: 0, peer: 0 };
  let autoDollarsPerMonth = 0;
  const rates: number[] = [];
  for (const report of reports) {
    if (report.zones?.expressWal === undefined || report.zones.expressWal.bytes === 0) continue;
    const { expressWal } = report.zones;
    const price = report.zones.price * expressWal.sentShare;
    const { express, peer } = priceReplica(expressWal, price);
    dollarsPerMonth.express += perMonth(express, report);
    dollarsPerMonth.peer += perMonth(peer, report);
    autoDollarsPerMonth += perMonth(Math.min(express, peer), report);
    rates.push(findExpressBreakEven(expressWal.prices, price, expressWal.intervalMs));
  }
  if (rates.length === 0) return undefined;
  const rate = Math.max(...rates);
  const cheaper = dollarsPerMonth.express < dollarsPerMonth.peer ? "express" : "peer";
  const hasZoneBuckets = reports.some(({ zoneBuckets }) => zoneBuckets !== undefined);
  const expressFromBytesPerSecond = Number.isFinite(rate) ? Math.round(rate) : null;
  return { dollarsPerMonth, autoDollarsPerMonth, hasZoneBuckets, cheaper, expressFromBytesPerSecond };
}

/**
 * Returns the produce rate, in bytes a second, from which a WAL replica in a zone bucket is cheaper than one on another broker. From that
 * rate on, the bucket's PUT requests cost less than the cross-zone traffic that they avoid. `zonePrice` is the fee for sending one GB to a
 * broker in another zone. The result is Infinity if even a PUT of the largest size costs more than it saves.
 */
export function findExpressBreakEven(prices: ZoneBucketPriceFields, zonePrice: number, intervalMs: number): number {
  const savedPerByte = (zonePrice - prices.writtenGb - prices.crossedGb) / GIGABYTE;
  const putPrice = prices.writes / 1_000;
  if (savedPerByte * ZONE_BUCKET_TIMING.sendBytes <= putPrice) return Number.POSITIVE_INFINITY;
  return ((1_000 / Math.max(1, intervalMs)) * putPrice) / savedPerByte;
}
