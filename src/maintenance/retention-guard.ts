/**
 * Lets an operator undo a shortening of a topic's retention. The metadata stores each topic's previous retention settings. Before retention
 * deletes a record that those settings would keep, a hidden copy of the topic is made. `weir topic undelete` can restore that copy
 * (`metadata/undelete/topic-retention.ts`). If the copy cannot be made, the current retention check deletes nothing.
 */
import type { Config } from "../config/config.ts";
import type { ClusterMetadata, RetentionUse, TopicView } from "../metadata/cluster-metadata.ts";
import { getRetention, isSameRetention, isShorter, toLimits, widen } from "../metadata/undelete/topic-retention.ts";
import { getUndeleteMs } from "../metadata/undelete/undelete-time.ts";
import type { Ownership } from "../partition/ownership.ts";
import type { Logger } from "../telemetry/telemetry.ts";

export interface RetentionGuardOptions {
  readonly metadata: ClusterMetadata;
  readonly ownership: Ownership;
  readonly config: Config;
  readonly logger: Logger;
}

/**
 * Returns whether the current retention check deletes a record that the retention settings `limits` would have kept. It is called with the
 * topic's previous settings.
 */
export type DeletesMore = (limits: ReturnType<typeof toLimits>) => boolean;

const NOTES_PER_CHANGE = 100;

/** Collects the topics whose retention settings have changed during one retention check. Each check creates a new instance. */
export class RetentionGuard {
  readonly #options: RetentionGuardOptions;
  readonly #isOn: boolean;
  readonly #uses: (RetentionUse & { readonly name: string })[] = [];

  constructor(options: RetentionGuardOptions) {
    this.#options = options;
    this.#isOn = getUndeleteMs(options.config) > 0;
  }

  /**
   * Notes whether the topic's retention was shortened or extended since the metadata last recorded it. Call it directly after planning the
   * topic's deletions, with no `await` in between, so that the plan and this check see the same settings.
   */
  check({ topicId, name, configs, isInternal, retention: noted }: TopicView, deletesMore: DeletesMore): void {
    if (!this.#isOn || isInternal) return;
    const { config, ownership } = this.#options;
    const retention = getRetention(config, configs);
    const isShortened = noted !== undefined && isShorter(retention, noted) && deletesMore(toLimits(noted));
    const hasGrown = noted === undefined || !isSameRetention(widen(noted, retention), noted);
    if (isShortened || (hasGrown && ownership.leaderEpochOf(topicId, 0) !== undefined))
      this.#uses.push({ topicId, name, retention, isShortened });
  }

  /**
   * Records the topics' changed retention settings in the metadata log. For each topic whose retention was shortened, the controller then
   * makes a hidden copy for `weir topic undelete`. Rejects with a Trouble.
   */
  async commit(deadlineMs: number): Promise<void> {
    const { metadata, logger } = this.#options;
    while (this.#uses.length > 0) {
      const uses = this.#uses.splice(0, NOTES_PER_CHANGE);
      await metadata.noteRetentions(uses, deadlineMs);
      for (const { name } of uses.filter(({ isShortened }) => isShortened)) {
        const message = "a shorter retention begins to delete records; `weir topic undelete TOPIC --as NEW` returns them";
        logger.info("retention.shortened", message, { topic: name });
      }
    }
  }
}
