/**
 * Schema validation in Produce. A topic can require that its records have registered schema ids, or that their values match their schema
 * (`weir.schema.check`). `registry/validation/` does the work, and is loaded at the first batch of such a topic. Values are checked in a
 * child process.
 *
 * An invalid batch gets INVALID_RECORD. While the registry or that process is unavailable, a batch gets NOT_ENOUGH_REPLICAS, which all
 * clients retry at the same broker.
 */

import type { BatchRefusal, CheckedBatch } from "../../partition/batch/batch-validation.ts";
import type { SchemaDemand, ValueDemand } from "../../partition/topic-rules.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import type { PartitionProduceResponse } from "../../protocol/messages/produce.ts";
import type { BatchCheck, TryAgain } from "../../registry/validation/batch-check.ts";
import type { ValueChecks } from "../../registry/validation/value-checks.ts";
import type { Counter } from "../../telemetry/telemetry.ts";
import type { RequestContext } from "../handler.ts";
import type { ApiServices } from "../services.ts";
import type { PendingAppend, Produce, ProducedBatch } from "./produce-answers.ts";
import type { SchemaChecks } from "./produce-waits.ts";
import { SchemaWarnings } from "./schema-warnings.ts";

type SchemaDemandServices = Pick<
  ApiServices,
  "clock" | "config" | "decompress" | "logger" | "metadata" | "metrics" | "quotas" | "registry" | "startChecker"
>;

const REASONS = ["no-id", "not-registered", "content", "unavailable"] as const;
type Reason = (typeof REASONS)[number];

export class SchemaDemands implements SchemaChecks {
  readonly #services: SchemaDemandServices;
  readonly #refusals: ReadonlyMap<Reason, Counter>;
  readonly #lookUps: Counter;
  readonly #warnings: SchemaWarnings;
  #loaded: BatchCheck | undefined;
  #values: ValueChecks | undefined;

  constructor(services: SchemaDemandServices) {
    const { metrics } = services;
    this.#services = services;
    const help = "Record batches that topics with schema validation have rejected. With the reason unavailable, the producer retries.";
    const count = (reason: Reason): Counter => metrics.counter("weir_schema_validation_refusals_total", help, { reason });
    this.#refusals = new Map(REASONS.map((reason) => [reason, count(reason)]));
    this.#lookUps = metrics.counter("weir_schema_validation_lookups_total", "Schema ids of produced records that were looked up.");
    metrics.observedGauge(
      "weir_schema_validation_cached_ids",
      "Schema ids that this broker accepts in produced records without a look-up.",
      () => this.#loaded?.cachedCount ?? 0,
    );
    this.#warnings = new SchemaWarnings(services, () => this.#loadValues());
    metrics.observedGauge(
      "weir_schema_check_waiting_bytes",
      "Record batches that wait for the checker process.",
      () => this.#values?.waitingBytes ?? 0,
    );
  }

  check(batch: CheckedBatch, demands: readonly SchemaDemand[], valueCheck: ValueDemand | undefined): ProducedBatch | BatchRefusal {
    const found = demands.length === 0 ? undefined : this.#load().check(batch.bytes, demands);
    if (found !== undefined && "kind" in found) {
      this.#report("no-id", demands[0]!, found.message);
      return found;
    }
    if (valueCheck !== undefined) return { ...batch, unverified: found ?? [], valueCheck };
    return found === undefined ? batch : { ...batch, unverified: found };
  }

  /** Checks the batch's schema ids with the registry, and its values in the child process that validates records. */
  async confirm(
    { context, response }: Produce,
    { batch, answer, log }: PendingAppend,
    timeoutMs: number,
  ): Promise<BatchRefusal | undefined> {
    const { bytes, unverified, valueCheck } = batch;
    // The retry of a batch that is already stored is not checked again, because its schema may have changed since.
    if (unverified === undefined || log?.isDuplicate(batch) === true) return undefined;
    const ofIds = unverified.length === 0 ? undefined : await this.#load().confirm(bytes, unverified, timeoutMs);
    if (ofIds !== undefined) return this.#reject(ofIds, "not-registered", unverified[0]!.demand, answer);
    if (valueCheck?.mode !== "refuse") return undefined;
    const { found, usedMs } = await this.#loadValues().check(bytes, valueCheck, timeoutMs);
    response.throttleTimeMs = Math.max(response.throttleTimeMs, this.#countTime(context, usedMs));
    // Check again for a duplicate. If this batch is a retry, the original may have been appended during the schema check, through another
    // connection. It must not be rejected then.
    return found === undefined || log?.isDuplicate(batch) === true ? undefined : this.#reject(found, "content", valueCheck, answer);
  }

  /** The checker's time counts against the producer's quota. */
  async watch({ bytes, valueCheck }: ProducedBatch, answer: PartitionProduceResponse, context: RequestContext): Promise<void> {
    this.#countTime(context, await this.#warnings.watch(bytes, valueCheck!, answer));
  }

  /** Counts the schema checker's time against the client's request quota, and returns the throttle time. */
  #countTime(context: RequestContext, usedMs: number): number {
    const { quotas } = this.#services;
    return quotas.limitsRequestTime ? quotas.countRequestTime(context, usedMs) : 0;
  }

  #reject(
    found: BatchRefusal | TryAgain,
    reason: Reason,
    demand: SchemaDemand,
    answer: PartitionProduceResponse,
  ): BatchRefusal | undefined {
    this.#report(found.kind === "refused" ? reason : "unavailable", demand, found.message);
    if (found.kind === "refused") return found;
    answer.errorCode = ErrorCodes.NOT_ENOUGH_REPLICAS;
    answer.errorMessage = found.message;
    return undefined;
  }

  /**
   * Counts and logs a rejected batch. The log line is needed because some clients show only the error code, and a producer with acks=0 gets
   * no response.
   */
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

  #loadValues(): ValueChecks {
    if (this.#values !== undefined) return this.#values;
    const {
      ValueChecks,
    }: typeof import("../../registry/validation/value-checks.ts") = require("../../registry/validation/value-checks.ts");
    const { config, registry, metadata, clock, logger, metrics, startChecker: start } = this.#services;
    const [timeoutMs, memoryBytes] = [config.getNumber("schema.decoder.timeout.ms"), config.getNumber("schema.decoder.memory.bytes")];
    const limits = { timeoutMs, memoryBytes, areSettings: true };
    this.#values = new ValueChecks({ registry, metadata, clock, logger, metrics, limits, start, lookUps: this.#lookUps });
    return this.#values;
  }
}
