/**
 * Keeps the balancer from moving partitions to a broker that transfers few bytes, but whose event loop is busy with requests without
 * records, such as heartbeats. The share of the event loop that those requests take is the broker's overhead. The code does no I/O.
 *
 * Such a broker receives no partitions. But its overhead is no reason to move partitions away from it. Nobody knows which partitions its
 * clients would follow, so the overhead would move back and forth.
 */
import type { LoadReport } from "../load/load-report.ts";
import { formatUse } from "./round.ts";
import { mayTake, type Usage, useOf } from "./usage.ts";

/**
 * A broker counts as busy only if its overhead (the share of its event loop for requests without records) exceeds the lowest broker's by
 * more than this. Brokers with equally many clients differ by less.
 */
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
