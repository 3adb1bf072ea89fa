/** The metrics and the log event of forwarding produced batches to a link's source cluster. */
import type { Histogram, Logger, Metrics, Series } from "../../telemetry/telemetry.ts";
import { type ForwardOutcome, isFailure } from "./source-answers.ts";

const BUCKETS = [0.002, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10];

export class ForwardMetrics {
  readonly #logger: Logger;
  readonly #seconds: Histogram;
  readonly #links = new Map<string, { bytes: number; errors: number }>();

  constructor({ metrics, logger }: { readonly metrics: Metrics; readonly logger: Logger }, exists: (link: string) => boolean) {
    this.#logger = logger;
    const list = (field: "bytes" | "errors"): Series[] => {
      for (const link of this.#links.keys()) if (!exists(link)) this.#links.delete(link);
      return Array.from(this.#links, ([link, counts]) => ({ labels: { link }, value: counts[field] }));
    };
    const bytesHelp = "Bytes of record batches that were forwarded to a link's source, copied back and acknowledged.";
    metrics.observedSeries("weir_link_forwarded_bytes_total", bytesHelp, ["link"], () => list("bytes"));
    const errorsHelp = "Record batches that were to be forwarded to a link's source, and got an error response.";
    metrics.observedSeries("weir_link_forward_errors_total", errorsHelp, ["link"], () => list("errors"));
    this.#seconds = metrics.histogram(
      "weir_link_forward_seconds",
      "Time from forwarding a record batch to a link's source until its copy is durable.",
      BUCKETS,
    );
  }

  count(link: string, topic: string, outcome: ForwardOutcome, bytes: number, tookMs: number): void {
    const counts = this.#links.getOrInsertComputed(link, () => ({ bytes: 0, errors: 0 }));
    if (outcome.kind === "written" || outcome.kind === "duplicate") {
      counts.bytes += bytes;
      this.#seconds.observe(tookMs / 1000);
      return;
    }
    counts.errors++;
    if (!isFailure(outcome)) return;
    const message = `a cluster link could not forward a produced batch to its source: ${outcome.message}`;
    this.#logger.warn("link.forward-failed", message, { link, topic, outcome: outcome.kind });
  }
}
