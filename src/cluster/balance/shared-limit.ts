/**
 * Lets the balancer apply one broker's measured capacity to the others. A broker that has reached the limit of its network or volume knows
 * its real capacity. The others only have a configured capacity, which may be many times too high, so they would receive all of that
 * broker's load. Their capacity is therefore lowered too, but stays a little above their current load. The code does no I/O.
 */
import type { LoadReport } from "../load/load-report.ts";

/**
 * The balancer lowers its capacity estimate for brokers whose real limit is unknown. It keeps the estimate high enough that none of them
 * exceeds this utilization as a result.
 */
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
