/** Moves away partitions that this broker cannot serve. The controller chooses the new leaders, and ignores pins, as in a drain. */
import type { HandOver } from "../../partition/hand-over.ts";
import { BATCH_PARTITIONS } from "../../partition/hand-over.ts";
import type { Ownership } from "../../partition/ownership.ts";
import { type StreamId, streamKey } from "../../storage/types.ts";
import { hasFitReceiver, type Surroundings } from "./receivers.ts";

export interface SheddingOptions extends Surroundings {
  readonly ownership: Pick<Ownership, "leaderEpochOf">;
  readonly handOver: Pick<HandOver, "handOver">;
  readonly getWork: (id: StreamId) => number;
  /** A hand-over would only pause the partitions. */
  readonly isUploadStalled: () => boolean;
}

export class Shedding {
  readonly #options: SheddingOptions;
  #underWay: Promise<unknown> = Promise.resolve();
  #isClosed = false;

  constructor(options: SheddingOptions) {
    this.#options = options;
  }

  get isPossible(): boolean {
    return !this.#isClosed && hasFitReceiver(this.#options) && !this.#options.isUploadStalled();
  }

  /** Those of `partitions` that are still this broker's. Returns those that have moved. Rejects with a Trouble. */
  async shed(partitions: Iterable<StreamId>, why: string): Promise<readonly StreamId[]> {
    const { ownership, handOver, getWork } = this.#options;
    const unique = new Map(Array.from(partitions, ({ topicId, partition }) => [streamKey({ topicId, partition }), { topicId, partition }]));
    const own = [...unique.values()].filter((id) => ownership.leaderEpochOf(id.topicId, id.partition) !== undefined);
    const moved: StreamId[] = [];
    for (let first = 0; first < own.length && this.isPossible; first += BATCH_PARTITIONS) {
      const handing = handOver.handOver(own.slice(first, first + BATCH_PARTITIONS), { why, getWork });
      this.#underWay = handing.catch(() => {});
      moved.push(...(await handing).moved);
    }
    return moved;
  }

  /** Returns the hand-over that is under way. It does not reject. */
  close(): Promise<unknown> {
    this.#isClosed = true;
    return this.#underWay;
  }
}
