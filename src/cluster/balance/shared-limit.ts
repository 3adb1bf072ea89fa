/**
 * Lets the balancer assume one broker's measured capacity for the others. A broker that has met the limit of its network or volume knows
 * its real capacity. The others only have a setting, which may be many times too high, and would be given all its load. So they count as
 * limited too, but as able to do a little more than they do now. Pure.
 */
import type { LoadReport } from "../load/load-report.ts";

/** The highest utilization that is assumed for the busiest broker without a measured capacity. */
const ASSUMED_USE = 0.8;

export function assumeSharedLimit<Broker extends Pick<LoadReport, "capacity" | "work" | "measuredShare">>(
  brokers: readonly Broker[],
): readonly Broker[] {
  if (brokers.every(({ measuredShare }) => measuredShare === undefined)) return brokers;
  const shares = brokers.map(({ measuredShare, work, capacity }) => measuredShare ?? work.short / capacity / ASSUMED_USE);
  const share = Math.min(1, Math.max(...shares));
  return brokers.map((broker) =>
    broker.measuredShare === undefined ? { ...broker, capacity: Math.ceil(broker.capacity * share) } : broker,
  );
}
