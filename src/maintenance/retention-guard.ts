/**
 * Makes a shortened retention undoable. The metadata records each topic's previous retention settings. Before retention deletes a record
 * that those would keep, the topic gets a hidden copy that `weir topic undelete` can restore (`metadata/undelete/topic-retention.ts`). If
 * that fails, the pass deletes nothing.
 */
import type { Config } from "../config/config.ts";
import { allows } from "../metadata/cluster-format.ts";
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

/** A function that returns whether this pass of retention deletes a record of the topic that the given limits would keep. */
export type DeletesMore = (limits: ReturnType<typeof toLimits>) => boolean;

const NOTES_PER_CHANGE = 100;

/** One instance serves one pass of retention. */
export class RetentionGuard {
  readonly #options: RetentionGuardOptions;
  readonly #isOn: boolean;
  readonly #uses: (RetentionUse & { readonly name: string })[] = [];

  constructor(options: RetentionGuardOptions) {
    this.#options = options;
    this.#isOn = getUndeleteMs(options.config) > 0 && allows(options.metadata.image, "pages");
  }

  /**
   * Notes whether the topic's retention was shortened or extended. Call it without an `await` after planning the topic's deletions, so that
   * both see the same settings.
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

  /** Writes the changed retention settings to the metadata log, which creates the hidden copies. Rejects with a Trouble. */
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
