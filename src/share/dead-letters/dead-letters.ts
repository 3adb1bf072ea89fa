/**
 * Writes dead letters, the records that a share group has given up on, to its dead-letter topic. Each share-partition has a queue with one
 * write in flight. Dead letters that arrive meanwhile share the next write. The share-partition's limit on in-flight records bounds the
 * queue.
 *
 * Invariants
 * - "sent" is returned only when every record of the range is durable in the dead-letter topic. A write whose outcome is unknown is
 *   repeated, so that topic can have duplicates.
 * - A dead letter is dropped only because of a wrong setting. Each dropped one is counted, and the cause is logged.
 *
 * Neighbours: `letter-targets.ts` (the target partition), `source-copies.ts` (keys and values), `letter-appender.ts` (the append).
 */
import { drawPauseMs } from "../../base/backoff.ts";
import type { Random } from "../../base/random.ts";
import { Trouble } from "../../base/trouble.ts";
import type { SharePartitionKey, StateRange } from "../../coordinator/share-state-port.ts";
import type { ClusterMetadata } from "../../metadata/cluster-metadata.ts";
import { PartitionLog } from "../../partition/partition-log.ts";
import type { Logger, Metrics } from "../../telemetry/telemetry.ts";
import type { DeadLetterCause, DeadLetterPort } from "../dead-letter-port.ts";
import { nameState } from "../state/stored-state.ts";
import { type ForwardLetters, LetterAppender, type LetterAppenderOptions, type LetterFate } from "./letter-appender.ts";
import { LetterCounts } from "./letter-counts.ts";
import { countCopyBytes, type Letter, type LetterSource } from "./letter-records.ts";
import { LetterTargets, type LetterTargetsOptions, notNow } from "./letter-targets.ts";
import { SourceCopies } from "./source-copies.ts";

export interface DeadLettersOptions extends LetterAppenderOptions, LetterTargetsOptions {
  readonly metadata: ClusterMetadata;
  readonly random: Random;
  readonly logger: Logger;
  readonly metrics: Metrics;
  readonly onBug: (error: unknown) => void;
}

type Outcome = "sent" | "dropped" | "aborted";

interface Job extends Pick<Letter, "deliveryCount" | "cause"> {
  nextOffset: number;
  readonly lastOffset: number;
  hasDropped: boolean;
  /** Removes the job from its queue and resolves it. Only the first call has an effect. */
  end(outcome: Outcome): void;
}

interface Queue {
  readonly key: SharePartitionKey;
  readonly source: LetterSource;
  readonly jobs: Set<Job>;
}

type Bundle = readonly (readonly [Job, Letter])[];

const RETRIES = { firstPauseMs: 50, maxPauseMs: 5_000, shares: [0.5, 1] } as const;
/**
 * A warning is logged only after more than this many consecutive failed writes to the dead-letter topic. A few failures are normal while
 * its partition moves to another broker.
 */
const QUIET_FAILURES = 4;
const MAX_BUNDLE_LETTERS = 1_000;
/** The size limit for the keys and values in one write to the dead-letter topic. The record that reaches it is the last one included. */
const BUNDLE_COPY_BYTES = 1024 * 1024;
/** The most concurrent writes to dead-letter topics that include the records' keys and values. Each holds memory that no budget counts. */
const MAX_COPYING = 8;

const REFUSALS: Partial<Record<LetterFate, string>> = {
  "no-key": "the dead-letter topic is compacted, and the records have no key",
  "too-large": "max.message.bytes of the dead-letter topic is too small for the headers of a record",
};

export class DeadLetters implements DeadLetterPort {
  readonly #options: DeadLettersOptions;
  readonly #targets: LetterTargets;
  readonly #appender: LetterAppender;
  readonly #counts: LetterCounts;
  readonly #queues = new Map<string, Queue>();
  readonly #waitingToCopy: (() => void)[] = [];
  #copyingCount = 0;

  constructor(options: DeadLettersOptions) {
    this.#options = options;
    this.#targets = new LetterTargets(options);
    this.#appender = new LetterAppender(options);
    this.#counts = new LetterCounts(options.metrics);
    options.metrics.observedGauge(
      "weir_share_dead_letters_waiting",
      "Records of share groups whose dead letters are not durable yet.",
      () =>
        this.#queues
          .values()
          .flatMap(({ jobs }) => jobs)
          .reduce((sum, job) => sum + countLeft(job), 0),
    );
  }

  /**
   * Sets the function that forwards dead letters over a cluster link. It is used when the dead-letter topic is a linked copy. It cannot be
   * passed to the constructor, because cluster links are constructed after this object.
   */
  forwardWith(forward: ForwardLetters): void {
    this.#appender.forward = forward;
  }

  isEnabled(groupId: string): boolean {
    return this.#targets.getTopicName(groupId) !== "";
  }

  send(key: SharePartitionKey, range: StateRange, cause: DeadLetterCause, signal: AbortSignal): Promise<Outcome> {
    if (signal.aborted) return Promise.resolve("aborted");
    const { promise, resolve } = Promise.withResolvers<Outcome>();
    const name = nameState(key);
    const running = this.#queues.get(name);
    const queue = running ?? this.#makeQueue(key);
    const { firstOffset, lastOffset, deliveryCount } = range;
    const onAbort = (): void => job.end("aborted");
    const job: Job = {
      nextOffset: firstOffset,
      lastOffset,
      deliveryCount,
      cause: cause === "unknown" ? this.#guessCause(key.groupId, deliveryCount) : cause,
      hasDropped: false,
      end(outcome) {
        signal.removeEventListener("abort", onAbort);
        queue.jobs.delete(job);
        resolve(outcome);
      },
    };
    signal.addEventListener("abort", onAbort);
    queue.jobs.add(job);
    if (running === undefined) this.#run(name, queue).catch(this.#options.onBug);
    return promise;
  }

  #makeQueue(key: SharePartitionKey): Queue {
    const { groupId, topicId, partition } = key;
    const topic = this.#options.metadata.image.getTopicById(topicId)?.name ?? topicId;
    return { key, source: { groupId, topic, partition }, jobs: new Set() };
  }

  /**
   * Guesses why a record goes to the dead-letter topic, when its state was loaded from the share coordinator, which stores no cause. As in
   * Kafka, the cause is the delivery limit if the record has reached it, and otherwise a rejection.
   */
  #guessCause(groupId: string, deliveryCount: number): Letter["cause"] {
    return deliveryCount >= Number(this.#targets.getSetting(groupId, "share.delivery.count.limit")) ? "delivery-limit" : "rejected";
  }

  async #run(name: string, queue: Queue): Promise<void> {
    const { clock, random, logger } = this.#options;
    this.#queues.set(name, queue);
    for (let failures = 0; queue.jobs.size > 0;) {
      try {
        await this.#sendNext(queue);
        failures = 0;
      } catch (error) {
        if (!(error instanceof Trouble)) throw error;
        failures += 1;
        if (failures > QUIET_FAILURES)
          logger.warn(
            "share.dead-letters-wait",
            `a share group cannot write to its dead-letter topic yet: ${error.message}`,
            describe(queue),
          );
        await clock.sleep(drawPauseMs(RETRIES, failures, random));
      }
    }
    this.#queues.delete(name);
  }

  /** Writes the next group of waiting records to the dead-letter topic. Rejects with a Trouble if that must be retried. */
  async #sendNext(queue: Queue): Promise<void> {
    const { key, source } = queue;
    const isCopied = this.#targets.getSetting(key.groupId, "errors.deadletterqueue.copy.record.enable").toLowerCase() === "true";
    if (isCopied) await this.#awaitTurnToCopy();
    try {
      const target = await this.#targets.find(key);
      if (typeof target === "string") return this.#dropAll(queue, target);
      const bundle = await this.#collect(queue, isCopied);
      if (bundle.length === 0) return;
      const fates = await this.#appender.append({ target, source, letters: bundle.map(([, letter]) => letter) });
      this.#settle(queue, bundle, fates, isCopied);
    } finally {
      if (isCopied) this.#endTurnToCopy();
    }
  }

  async #awaitTurnToCopy(): Promise<void> {
    if (this.#copyingCount < MAX_COPYING) this.#copyingCount += 1;
    else await new Promise<void>((resolve) => this.#waitingToCopy.push(resolve));
  }

  #endTurnToCopy(): void {
    const next = this.#waitingToCopy.shift();
    if (next === undefined) this.#copyingCount -= 1;
    else next();
  }

  async #collect({ key, jobs }: Queue, isCopied: boolean): Promise<Bundle> {
    const copies = isCopied ? this.#openCopies(key) : undefined;
    const bundle: [Job, Letter][] = [];
    let copyBytes = 0;
    for (const job of jobs) {
      const { deliveryCount, cause } = job;
      for (let offset = job.nextOffset; offset <= job.lastOffset; offset++) {
        const copy = copies && (await copies.read(offset));
        bundle.push([job, copy === undefined ? { offset, deliveryCount, cause } : { offset, deliveryCount, cause, copy }]);
        copyBytes += countCopyBytes(copy);
        if (bundle.length >= MAX_BUNDLE_LETTERS || copyBytes >= BUNDLE_COPY_BYTES) return bundle;
      }
    }
    return bundle;
  }

  #openCopies({ topicId, partition }: SharePartitionKey): SourceCopies {
    const log = this.#options.partitions.find(topicId, partition);
    if (!(log instanceof PartitionLog)) throw notNow("the partition of the records is not open here");
    return new SourceCopies(log, this.#options.decompress);
  }

  #settle(queue: Queue, bundle: Bundle, fates: readonly LetterFate[], isCopied: boolean): void {
    const refused = new Map<string, number>();
    for (const [index, [job, { offset, copy }]] of bundle.entries()) {
      const fate = fates[index]!;
      const refusal = REFUSALS[fate];
      const lacksCopy = isCopied && (copy === undefined || fate === "headers");
      if (refusal === undefined) this.#counts.add(queue.source, lacksCopy ? "sent-without-copy" : "sent", 1);
      else refused.set(refusal, (refused.get(refusal) ?? 0) + 1);
      job.hasDropped ||= refusal !== undefined;
      job.nextOffset = offset + 1;
      if (offset === job.lastOffset) job.end(job.hasDropped ? "dropped" : "sent");
    }
    for (const [reason, count] of refused) this.#reportDropped(queue, reason, count);
  }

  #dropAll(queue: Queue, reason: string): void {
    const count = queue.jobs.values().reduce((sum, job) => sum + countLeft(job), 0);
    for (const job of queue.jobs) job.end("dropped");
    if (count > 0) this.#reportDropped(queue, reason, count);
  }

  #reportDropped(queue: Queue, reason: string, records: number): void {
    this.#counts.add(queue.source, "dropped", records);
    this.#options.logger.error(
      "share.dead-letters-dropped",
      `a share group archives records without writing them to its dead-letter topic: ${reason}`,
      {
        ...describe(queue),
        records,
      },
    );
  }
}

function countLeft({ nextOffset, lastOffset }: Job): number {
  return lastOffset - nextOffset + 1;
}

function describe({ source: { groupId, topic, partition } }: Queue) {
  return { groupId, topic, partition };
}
