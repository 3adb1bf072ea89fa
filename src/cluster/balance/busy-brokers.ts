/**
 * Keeps the balancer from filling a broker that has little work, but whose event loop is busy with requests without records. Pure.
 *
 * Such a broker receives no partitions. It does not give any away for its overhead, because nobody knows which partitions its clients would
 * follow, and the overhead would be passed back and forth.
 */
import type { LoadReport } from "../load/load-report.ts";
import { formatUse } from "./round.ts";
import { mayTake, type Usage, useOf } from "./usage.ts";

/** The difference in overhead from which a broker counts as busier. Brokers with equally many clients differ by less. */
const MARGIN = 0.1;

/** Excludes busy brokers from receiving partitions. Of the brokers that may receive any, the one with the least overhead always remains. */
export function spareBusyBrokers<Broker extends Usage & Pick<LoadReport, "overhead">>(brokers: readonly Broker[]): readonly Broker[] {
  // A broker of an earlier release reports no overhead. It may have just as many clients, so it is no better target.
  const known = brokers.filter(({ overhead }) => overhead !== undefined);
  const getTotal = (broker: Broker): number => useOf(broker) + broker.overhead!;
  const takers = known.filter(mayTake);
  const least = Math.min(...takers.map(({ overhead }) => overhead!));
  const mean = takers.reduce((sum, broker) => sum + getTotal(broker), 0) / takers.length;
  const busy = new Set(takers.filter((broker) => broker.overhead! > least + MARGIN && getTotal(broker) > mean));
  return brokers.map((broker) =>
    busy.has(broker) ? { ...broker, doubt: `requests without records take ${formatUse(broker.overhead!)} of its event loop` } : broker,
  );
}
