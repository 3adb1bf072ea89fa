/**
 * Records when this broker became or stopped being the leader of partitions during the last day. The console's charts use this to tell
 * whether an interval had no traffic, or its stats were lost when a broker failed.
 */
import type { Clock } from "../../base/clock.ts";
import type { ClusterMetadata } from "../../metadata/cluster-metadata.ts";
import type { Ownership } from "../../partition/ownership.ts";
import { DAY_STEPS, type OwnershipStep, STEP_MS } from "../../protocol/stats-report.ts";

export const OWNERSHIP_ENTRIES_MAX = 50_000;

export interface OwnershipLogOptions {
  readonly clock: Clock;
  readonly metadata: Pick<ClusterMetadata, "image" | "onChange">;
  readonly ownership: Pick<Ownership, "onChange">;
}

interface Entry {
  readonly step: number;
  readonly topicId: string;
  gained: number;
  created: number;
}

export class OwnershipLog {
  /** How many partitions this broker has gained or lost as their leader, for each 10 s time step and topic, oldest first. */
  readonly #entries: Entry[] = [];
  #firstStep: number;

  constructor({ clock, metadata, ownership }: OwnershipLogOptions) {
    this.#firstStep = Math.floor(clock.wallMs() / STEP_MS);
    // On a change, the `ownership` listener below runs before this `metadata` listener. So the `ownership` listener still finds the
    // previous metadata in `before`.
    let before = metadata.image;
    metadata.onChange(() => {
      before = metadata.image;
    });
    ownership.onChange(({ gained, lost }) => {
      const step = Math.floor(clock.wallMs() / STEP_MS);
      for (const { topicId, partition } of gained) this.#note(step, topicId, 1, before.getPartition(topicId, partition) ? 0 : 1);
      for (const { topicId } of lost) if (metadata.image.getTopicById(topicId) !== undefined) this.#note(step, topicId, -1, 0);
      this.#trim(step);
    });
  }

  /** The number of the first 10 s interval from which this log of gained and lost partitions is complete. */
  get firstStep(): number {
    return this.#firstStep;
  }

  list(topicIds: ReadonlySet<string>): OwnershipStep[] {
    const steps = new Map<number, [number, number, number]>();
    for (const { step, topicId, gained, created } of this.#entries) {
      if (!topicIds.has(topicId)) continue;
      const sum = steps.getOrInsertComputed(step, () => [step, 0, 0]);
      sum[1] += gained;
      sum[2] += created;
    }
    return [...steps.values()];
  }

  #note(step: number, topicId: string, gained: number, created: number): void {
    const last = this.#entries.at(-1);
    if (last?.step !== step || last.topicId !== topicId) this.#entries.push({ step, topicId, gained, created });
    else {
      last.gained += gained;
      last.created += created;
    }
  }

  #trim(nowStep: number): void {
    const entries = this.#entries;
    const kept = entries.findIndex(({ step }, at) => step >= nowStep - DAY_STEPS && entries.length - at <= OWNERSHIP_ENTRIES_MAX);
    const last = entries.splice(0, kept < 0 ? entries.length : kept).at(-1);
    if (last !== undefined) this.#firstStep = Math.max(this.#firstStep, last.step + 1);
  }
}
