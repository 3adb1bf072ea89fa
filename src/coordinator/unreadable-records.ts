/** Logs and counts the records of an internal topic that its coordinator cannot read and skips (`replay-records.ts`). */
import type { Counter, Logger, Metrics } from "../telemetry/telemetry.ts";
import type { SetAside } from "./replay-records.ts";

export function countUnreadable(metrics: Metrics, topic: string): Counter {
  const help =
    "Records of an internal topic that its coordinator could not read and has left out: damaged, forged, or of a later release. A partition that is loaded again counts them again.";
  return metrics.counter("weir_coordinator_records_unreadable_total", help, { topic });
}

interface ReportOptions {
  readonly event: `${"group" | "transaction" | "share" | "registry"}.record-unreadable`;
  readonly partition: number;
  readonly logger: Logger;
  readonly count: Counter;
}

export function reportUnreadable({ event, partition, logger, count }: ReportOptions): SetAside {
  return (offset, error, isRest) => {
    count.add(1);
    const message = isRest
      ? "a coordinator cannot read the rest of a batch in its internal topic, and skips it"
      : "a coordinator cannot read a record in its internal topic, and skips it";
    logger.error(event, message, { partition, offset, error });
  };
}
