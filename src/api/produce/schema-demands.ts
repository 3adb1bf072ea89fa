/**
 * For Produce: the topics that demand a registered schema id in each record. `registry/validation/` does the work, and is loaded for the
 * first batch of such a topic.
 *
 * A refusal is INVALID_RECORD. While the registry cannot be asked it is NOT_ENOUGH_REPLICAS, which all clients retry at the same broker.
 */
import type { BatchRefusal, CheckedBatch } from "../../partition/batch/batch-validation.ts";
import type { SchemaDemand } from "../../partition/topic-rules.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import type { PartitionProduceResponse } from "../../protocol/messages/produce.ts";
import type { BatchCheck, DoubtedId } from "../../registry/validation/batch-check.ts";
import type { Counter } from "../../telemetry/telemetry.ts";
import type { ApiServices } from "../services.ts";

/** With `doubted`, the batch must not be appended before `confirm` has passed it. `linked`: see `linked-produce.ts`. */
export type ProducedBatch = CheckedBatch & { readonly doubted?: readonly DoubtedId[]; readonly linked?: "append" | "forward" };

const REASONS = ["no-id", "not-registered", "unavailable"] as const;
type Reason = (typeof REASONS)[number];

export class SchemaDemands {
  readonly #services: ApiServices;
  readonly #refusals: ReadonlyMap<Reason, Counter>;
  readonly #lookUps: Counter;
  #loaded: BatchCheck | undefined;

  constructor(services: ApiServices) {
    const { metrics } = services;
    this.#services = services;
    const help = "Record batches that topics with schema validation have refused. With the reason unavailable, the producer retries.";
    const count = (reason: Reason): Counter => metrics.counter("weir_schema_validation_refusals_total", help, { reason });
    this.#refusals = new Map(REASONS.map((reason) => [reason, count(reason)]));
    this.#lookUps = metrics.counter("weir_schema_validation_lookups_total", "Schema ids of produced records that were looked up.");
    metrics.observedGauge(
      "weir_schema_validation_cached_ids",
      "Schema ids that this broker accepts in produced records without a look-up.",
      () => this.#loaded?.cachedCount ?? 0,
    );
  }

  check(batch: CheckedBatch, demands: readonly SchemaDemand[]): ProducedBatch | BatchRefusal {
    const found = this.#load().check(batch.bytes, demands);
    if (found === undefined) return batch;
    if (!("kind" in found)) return { ...batch, doubted: found };
    this.#report("no-id", demands[0]!, found.message);
    return found;
  }

  /** Asks the registry. A refusal is returned, and "try again" is written into the answer. Never rejects. */
  async confirm(batch: ProducedBatch, answer: PartitionProduceResponse, timeoutMs: number): Promise<BatchRefusal | undefined> {
    const { bytes, doubted } = batch;
    if (doubted === undefined) return undefined;
    const found = await this.#load().confirm(bytes, doubted, timeoutMs);
    if (found === undefined) return undefined;
    this.#report(found.kind === "refused" ? "not-registered" : "unavailable", doubted[0]!.demand, found.message);
    if (found.kind === "refused") return found;
    answer.errorCode = ErrorCodes.NOT_ENOUGH_REPLICAS;
    answer.errorMessage = found.message;
    return undefined;
  }

  /** Some clients show only the error code, and a producer with acks=0 gets no answer. */
  #report(reason: Reason, { topicName }: SchemaDemand, message: string): void {
    this.#refusals.get(reason)?.add(1);
    this.#services.logger.info("schema.batch-refused", message, { topic: topicName, reason });
  }

  #load(): BatchCheck {
    if (this.#loaded !== undefined) return this.#loaded;
    const { BatchCheck }: typeof import("../../registry/validation/batch-check.ts") = require("../../registry/validation/batch-check.ts");
    const { registry, metadata, clock, decompress } = this.#services;
    this.#loaded = new BatchCheck({ registry, metadata, clock, decompress, lookUps: this.#lookUps });
    return this.#loaded;
  }
}
