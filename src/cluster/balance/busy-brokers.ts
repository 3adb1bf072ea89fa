/**
 * Keeps the balancer from moving partitions to a busy broker. A broker can transfer few bytes and still be busy with requests that carry no
 * records, such as heartbeats. The fraction of the event loop that those requests take is the broker's overhead. The code does no I/O.
 *
 * Overhead is no reason to move partitions away from a broker, though. It is unknown which partitions its clients would follow, so the
 * overhead would only move back and forth.
 */
import type { LoadReport } from "../load/load-report.ts";
import { formatUse } from "./round.ts";
import { mayTake, type Usage, useOf } from "./usage.ts";

/**
 * A broker's overhead is the fraction of its event loop that requests without records take. A broker counts as busy only if its overhead is
 * more than this above the lowest overhead of any broker. Brokers with equally many clients differ by less.
 */
const MARGIN = 0.1;

/**
 * Stops busy brokers from receiving partitions. A broker is busy if requests without records take much of its event loop. The least busy of
 * the eligible brokers is never excluded.
 */
export function spareBusyBrokers<Broker extends Usage & Pick<LoadReport, "overhead">>(brokers: readonly Broker[]): readonly Broker[] {
  // Leave out brokers that do not know how busy their event loop is. They may have just as many clients, so they must not look like better
  // targets for partitions.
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
