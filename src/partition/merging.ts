/**
 * When small segment objects are merged, and how far (`storage/merge/merger.ts` does it): every `merge.interval.ms`, or when many have gathered. Each broker merges what its
 * own partitions have, so that nobody hands out work and a takeover needs no care: whoever owns a partition next finds its ranges as they are.
 *
 * A merged range is kept or dropped whole. It spans an eighth of what retention keeps at most.
 */
import type { Clock, TimerHandle } from "../base/clock.ts";
import { Trouble } from "../base/trouble.ts";
import type { Config } from "../config/config.ts";
import { FORMAT_FEATURE, NEWEST_FORMAT } from "../metadata/cluster-format.ts";
import type { ClusterMetadata } from "../metadata/cluster-metadata.ts";
import type { RangeLimits } from "../storage/merge/merge-plan.ts";
import type { Merger, MergeStream } from "../storage/merge/merger.ts";
import type { ObjectReplacementPort } from "../storage/ports.ts";
import type { Logger } from "../telemetry/telemetry.ts";
import type { Ownership } from "./ownership.ts";
import type { TopicRules, TopicRulesCache } from "./topic-rules.ts";

export interface MergingOptions {
  readonly metadata: ClusterMetadata & Pick<ObjectReplacementPort, "canReplace" | "getCleanedEnd">;
  readonly ownership: Ownership;
  readonly topicRules: TopicRulesCache;
  readonly merger: Merger;
  readonly config: Config;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** So many uploads come in an hour. */
const MANY_INPUTS = 360;
/** Looked at so often within an interval. */
const CHECKS_PER_INTERVAL = 60;
const RETENTION_SHARE = 1 / 8;

/** What one range of a topic may span. */
export function findRangeLimits({ isDeleted, retentionMs, retentionBytes }: TopicRules): RangeLimits {
  const shareOf = (limit: number): number => (isDeleted && limit >= 0 ? limit * RETENTION_SHARE : Number.POSITIVE_INFINITY);
  return { maxSpanMs: shareOf(retentionMs), maxBytes: shareOf(retentionBytes) };
}

export class Merging {
  readonly #options: MergingOptions;
  readonly #closing = new AbortController();
  #timer: TimerHandle | undefined;
  #checks = 0;
  #hasToldFormat = false;

  constructor(options: MergingOptions) {
    this.#options = options;
    this.#schedule();
  }

  close(): void {
    this.#closing.abort();
    this.#timer?.cancel();
  }

  /** The next passes take the object. */
  isMergedSoon(objectKey: string): boolean {
    const { config, merger } = this.#options;
    return config.getNumber("merge.interval.ms") >= 0 && merger.isSmall(objectKey);
  }

  #schedule(): void {
    const { clock, config, metadata } = this.#options;
    const intervalMs = config.getNumber("merge.interval.ms");
    if (this.#closing.signal.aborted || intervalMs < 0) return;
    this.#timer = clock.schedule(Math.max(intervalMs / CHECKS_PER_INTERVAL, 1), () => {
      this.#checks = (this.#checks + 1) % CHECKS_PER_INTERVAL;
      const work = metadata.canReplace ? this.run(this.#checks === 0 ? 2 : MANY_INPUTS) : this.#tellFormat();
      void work.finally(() => this.#schedule());
    });
  }

  async #tellFormat(): Promise<void> {
    if (this.#hasToldFormat) return;
    this.#hasToldFormat = true;
    const command = `weir features upgrade ${FORMAT_FEATURE}=${NEWEST_FORMAT}`;
    const message = `segment objects are not merged and compacted topics keep all records until the cluster's format is raised: ${command}; earlier releases cannot open the cluster afterwards`;
    this.#options.logger.warn("merge.format-old", message);
  }

  /** Merges when there are so many small objects. What fails is tried again later. */
  async run(minInputs: number): Promise<void> {
    const { merger, logger } = this.#options;
    const { signal } = this.#closing;
    try {
      for (;;) {
        const streams = [...this.#listStreams()];
        const inputs = await merger.findInputs(streams);
        if (inputs.size < minInputs) return;
        const result = await merger.merge(streams, inputs, signal);
        logger.info("merge.done", "small segment objects were merged into larger ones", { ...result });
        if (result.inputCount === inputs.size || result.outputCount === 0) return;
      }
    } catch (error) {
      if (signal.aborted) return;
      if (!(error instanceof Trouble)) throw error;
      logger.warn("merge.failed", `segment objects could not be merged, which is tried again: ${error.message}`, { code: error.code });
    }
  }

  *#listStreams(): Generator<MergeStream> {
    const { ownership, metadata, topicRules } = this.#options;
    for (const stream of ownership.list()) {
      const topic = metadata.image.getTopicById(stream.topicId);
      if (topic === undefined) continue;
      yield { stream, ...findRangeLimits(topicRules.get(topic)), border: metadata.getCleanedEnd(stream) };
    }
  }
}
