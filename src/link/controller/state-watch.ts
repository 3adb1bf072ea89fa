/**
 * Logs the state changes of topics that a cluster link copies. It also aborts a topic's promotion if the broker that began it does not
 * finish in time.
 */
import type { Clock, TimerHandle } from "../../base/clock.ts";
import { ignoreTrouble } from "../../base/trouble.ts";
import type { ClusterMetadata } from "../../metadata/cluster-metadata.ts";
import type { LinkEditor } from "../../metadata/links/link-edits.ts";
import { LINKED_TOPICS, type LinkedTopic } from "../../metadata/topics/copied-topics.ts";
import type { Logger } from "../../telemetry/telemetry.ts";

export interface StateWatchOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly metadata: Pick<ClusterMetadata, "image">;
  readonly editor: LinkEditor;
  readonly onBug: (error: unknown) => void;
}

/**
 * How long a topic may stay in the state "promoting", in which its producers are paused, before the controller aborts the promotion. The
 * time counts from when this controller first saw that state. An abort that races with the promotion's completion is safe. Each state
 * change names the revision that it expects, so only one of the two succeeds.
 */
const PROMOTION_LIMIT_MS = 10_000;
const RETRY_MS = 1_000;

export class StateWatch {
  readonly #options: StateWatchOptions;
  /**
   * The metadata entries of the linked topics as last seen, by topic id. It is undefined before the first call of `follow`, which logs no
   * changes.
   */
  #seen: Map<string, LinkedTopic> | undefined;
  readonly #timers = new Map<string, TimerHandle>();

  constructor(options: StateWatchOptions) {
    this.#options = options;
  }

  follow(): void {
    const { image } = this.#options.metadata;
    const seen = new Map<string, LinkedTopic>();
    for (const topicId of LINKED_TOPICS.resources(image)) {
      const entry = LINKED_TOPICS.get(image, topicId);
      if (entry === undefined) continue;
      seen.set(topicId, entry);
      if (this.#seen?.get(topicId)?.revision === entry.revision) continue;
      if (this.#seen !== undefined) this.#log(image.getTopicById(topicId)?.name, entry);
      this.#timers.get(topicId)?.cancel();
      this.#timers.delete(topicId);
      if (entry.state === "promoting") this.#endLater(topicId, entry.revision, PROMOTION_LIMIT_MS);
    }
    this.#seen = seen;
  }

  close(): void {
    for (const timer of this.#timers.values()) timer.cancel();
    this.#timers.clear();
  }

  #log(topic: string | undefined, { link, state, stop, resync }: LinkedTopic): void {
    const { logger } = this.#options;
    const what = resync === undefined ? state : "stopped for a resync";
    const fields = { link, topic, state };
    if (stop === undefined || resync !== undefined) logger.info("link.topic-state", `a topic of a cluster link is ${what}`, fields);
    else logger.warn("link.topic-state", `a linked topic is stopped: ${stop.message}`, { ...fields, code: stop.code, remedy: stop.remedy });
  }

  #endLater(topicId: string, revision: number, delayMs: number): void {
    const { clock, editor, onBug } = this.#options;
    const end = async () => {
      const edits = [{ topicId, revision, set: { state: "copying" } } as const];
      const isDecided = await editor
        .editLinks({ op: "change-topics", edits, nowMs: clock.latestWallMs() }, PROMOTION_LIMIT_MS)
        .then(() => true, ignoreTrouble);
      if (this.#timers.get(topicId) !== timer) return;
      if (isDecided) this.#timers.delete(topicId);
      else this.#endLater(topicId, revision, RETRY_MS);
    };
    const timer = clock.schedule(delayMs, () => void end().catch(onBug));
    this.#timers.set(topicId, timer);
  }
}
