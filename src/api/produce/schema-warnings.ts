/**
 * Implements `weir.schema.check=warn`. After a batch is appended, a copy of it is checked against its schema, and invalid values are
 * logged. The producer does not wait for that.
 */
import type { ValueDemand } from "../../partition/topic-rules.ts";
import type { PartitionProduceResponse } from "../../protocol/messages/produce.ts";
import type { ValueChecks } from "../../registry/validation/value-checks.ts";
import type { Counter } from "../../telemetry/telemetry.ts";
import type { ApiServices } from "../services.ts";

/**
 * The maximum total size of the batch copies that wait for their schema check. Further batches are not checked. Each counts as at least
 * MIN_WATCHED_BYTES.
 */
const MAX_WATCHED_BYTES = 16 * 1024 ** 2;
const MIN_WATCHED_BYTES = 4096;

export class SchemaWarnings {
  readonly #logger: ApiServices["logger"];
  readonly #loadChecks: () => Pick<ValueChecks, "check">;
  readonly #results: Readonly<Record<"valid" | "invalid" | "skipped", Counter>>;
  #watchedBytes = 0;

  constructor({ logger, metrics }: Pick<ApiServices, "logger" | "metrics">, loadChecks: () => Pick<ValueChecks, "check">) {
    this.#logger = logger;
    this.#loadChecks = loadChecks;
    const help = "Record batches that topics with weir.schema.check=warn have stored, by result: valid, invalid or skipped.";
    const count = (result: string): Counter => metrics.counter("weir_schema_check_batches_total", help, { result });
    this.#results = { valid: count("valid"), invalid: count("invalid"), skipped: count("skipped") };
  }

  /**
   * Checks a batch's values against their schema, and logs the first invalid one. It copies `batch` before its first await. It resolves to
   * the milliseconds that the check has used, and never rejects.
   */
  async watch(batch: Uint8Array, demand: ValueDemand, { index, baseOffset }: PartitionProduceResponse): Promise<number> {
    if (this.#watchedBytes >= MAX_WATCHED_BYTES) {
      this.#results.skipped.add(1);
      return 0;
    }
    const sizeBytes = Math.max(batch.length, MIN_WATCHED_BYTES);
    this.#watchedBytes += sizeBytes;
    const { found, usedMs } = await this.#loadChecks().check(new Uint8Array(batch), demand);
    this.#watchedBytes -= sizeBytes;
    if (found?.kind === "refused") {
      this.#results.invalid.add(1);
      const [first] = found.recordErrors;
      const place = { topic: demand.topicName, partition: index, offset: Number(baseOffset) + (first?.batchIndex ?? 0) };
      this.#logger.warn("schema.value-invalid", first?.message ?? found.message, place);
    } else this.#results[found === undefined ? "valid" : "skipped"].add(1);
    return usedMs;
  }
}
