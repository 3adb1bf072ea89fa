/**
 * Selects a limited number of series from the output of /metrics, for a bug report. With 100,000 partitions, the whole output has tens of
 * megabytes.
 */
import type { ReportParts } from "../../protocol/bug-report-call.ts";

export const SERIES_OF_METRIC = 400;
const MAX_CHARACTERS = 512 * 1024;
/** The label that identifies the metrics that clients push (KIP-714). A bug report leaves them out, because clients choose their names. */
const PUSHED = 'client_instance_id="';

/**
 * Selects the time series from /metrics that go into a bug report. The limit on the number of series applies to each metric separately, so
 * a metric with many series cannot crowd out the metrics after it.
 */
export function pickSeries(text: string): ReportParts["metrics"] {
  const metrics = text.split("\n\n").flatMap((metric) => {
    const lines = metric.split("\n", SERIES_OF_METRIC + 3).filter((line) => line !== "" && !line.startsWith("#"));
    return lines.length === 0 || lines[0]!.includes(PUSHED) ? [] : [lines];
  });
  for (let most = SERIES_OF_METRIC; ; most >>= 1) {
    const series = metrics.flatMap((lines) => lines.slice(0, most));
    if (series.reduce((sum, { length }) => sum + length, 0) > MAX_CHARACTERS) continue;
    return { series, cutNames: metrics.filter(({ length }) => length > most).map(([first]) => /^\w*/.exec(first!)![0]) };
  }
}
