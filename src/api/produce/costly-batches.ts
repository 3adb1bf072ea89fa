/**
 * Limits what the validation of a Produce request costs. A zstd batch of 4 kB can hold 128 MiB, and a topic's `compression.type` can make a
 * megabyte of a batch of 100 bytes (decision 0089).
 *
 * - Time: a request may decompress or compress an amount at once that follows from its size. From the first batch beyond that, its
 *   batches are postponed. They are validated one by one, in turn with those of other requests.
 * - Memory: rewritten batches and the errors of records are charged to a `WorkMemory`. A batch is postponed while that is full, and gets
 *   MESSAGE_TOO_LARGE if its request exceeds the limit.
 */
import { freeIfLarge } from "../../base/buffer-pool.ts";
import { runLongStep } from "../../base/work/long-steps.ts";
import { deriveWorkLimit } from "../../config/limits.ts";
import { type BatchRefusal, readBatchProducer } from "../../partition/batch/batch-validation.ts";
import { NO_GUARD } from "../../partition/verification.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import { hasClosed } from "../handler.ts";
import type { ApiServices } from "../services.ts";
import { WorkMemory } from "../work-memory.ts";
import type { BatchOrder } from "./batch-order.ts";
import type { FramedBatch, Produce } from "./produce-answers.ts";

export type CostlyBatchServices = Pick<ApiServices, "clock" | "config">;

/** Returns the bytes of records that a request may decompress or compress at once. Ordinary records shrink by less than this factor. */
export const findContentAllowance = (requestBytes: number): number => Math.min(128 * 1024 + 32 * requestBytes, 16 * 1024 * 1024);

export class CostlyBatches {
  readonly #services: CostlyBatchServices;
  readonly #order: BatchOrder;
  readonly #memory: WorkMemory;
  readonly #tooLarge: BatchRefusal;

  constructor(services: CostlyBatchServices, order: BatchOrder) {
    const { config } = services;
    this.#services = services;
    this.#order = order;
    this.#memory = new WorkMemory(Math.max(deriveWorkLimit(config) / 2, config.sizeLimits.largestBatchBytes));
    const message = `The batches of this request take more than ${this.#memory.limitBytes} bytes of the broker's memory when they are compressed again or rejected. Lower the producer's max.request.size.`;
    this.#tooLarge = { kind: "refused", reason: "too-large", message, stage: "request", recordErrors: [], isExplained: true };
  }

  /** Returns the rejection for the rest of a request's batches, once it has exceeded its memory. */
  findRefusal(produce: Produce): BatchRefusal | undefined {
    return produce.madeBytes > this.#memory.limitBytes ? this.#tooLarge : undefined;
  }

  /** Charges memory that the validation of a batch has made. Returns false if the batch must be dropped, and validated again later. */
  tryCharge(produce: Produce, bytes: number): boolean {
    const madeBytes = produce.madeBytes + bytes;
    produce.memoryWait = madeBytes > this.#memory.limitBytes ? undefined : this.#memory.grow(produce, madeBytes);
    if (produce.memoryWait === undefined) produce.madeBytes = madeBytes;
    return produce.memoryWait === undefined;
  }

  /** Ends the request's account after its response. The rewritten batches that the WAL has copied are freed then. */
  releaseAfter(produce: Produce, answer: Promise<unknown>): void {
    const release = (): void => {
      for (const { batch, answer } of produce.appends)
        if (batch.isRewritten === true && batch.linked !== "forward" && answer.baseOffset >= 0n) freeIfLarge(batch.bytes);
      this.#memory.release(produce);
    };
    answer.then(release, release);
  }

  /** Validates the postponed batches. `tryValidate` returns false if `tryCharge` has. */
  async finish(produce: Produce, postponed: readonly FramedBatch[], tryValidate: (batch: FramedBatch) => boolean): Promise<void> {
    const { clock } = this.#services;
    const isGivenUp = (): boolean => hasClosed(produce.context.connection);
    produce.contentBytesLeft = Number.POSITIVE_INFINITY;
    for (let at = 0; at < postponed.length && !isGivenUp();) {
      await produce.memoryWait;
      const step = (): boolean => !isGivenUp() && tryValidate(postponed[at]!);
      if (await runLongStep(clock, produce.context.apiName, step)) at++;
    }
    await produce.memoryWait;
    if (!isGivenUp()) return;
    const left = postponed.map((each) => ({ ...each, batch: readBatchProducer(each.records), guard: NO_GUARD }));
    for (const { answer } of [...produce.appends, ...left]) answer.errorCode ||= ErrorCodes.REQUEST_TIMED_OUT;
    this.#order.noteRefused([...produce.appends, ...left]);
    produce.appends.length = 0;
  }
}
