/**
 * Stops copying a topic that was deleted in a link's source cluster. Otherwise the link would wait for that topic before it copies consumer
 * group offsets, and nobody could delete the local copy.
 *
 * A topic may look deleted only because a source broker had outdated metadata. So copying resumes if the source lists the topic again. The
 * partition leaders then compare topic ids to check that it is the same topic. If the source has no topic ids, a topic that reappears
 * counts as recreated, and stays stopped.
 */
import type { Clock } from "../../base/clock.ts";
import { groupBySize } from "../../base/collections/lists.ts";
import type { ClusterMetadata } from "../../metadata/cluster-metadata.ts";
import type { LinkEditor, LinkedTopicEdit } from "../../metadata/links/link-edits.ts";
import { listLinkedTopics } from "../../metadata/links/link-maps.ts";
import { deletedAtSource, isDeletedAtSource, MISSING_AT_SOURCE, recreated } from "../copy/stops.ts";
import { type ClusterCopies, EDIT_DEADLINE_MS } from "../link-ports.ts";

export interface GoneTopicsOptions {
  readonly clock: Clock;
  readonly metadata: Pick<ClusterMetadata, "image">;
  readonly editor: LinkEditor;
  readonly ports: { readonly clusterCopies: Pick<ClusterCopies, "report"> };
}

const REPORT_MS = 2_000;
const TOPICS_AT_ONCE = 500;

export class GoneTopics {
  readonly #options: GoneTopicsOptions;
  /** The ids of the copied topics that were missing from the last listing of the source's topics. */
  #unlisted: ReadonlySet<string> = new Set();

  constructor(options: GoneTopicsOptions) {
    this.#options = options;
  }

  /**
   * Stops the copies of topics that the source cluster has deleted, and resumes those that have reappeared. Call it after each listing of
   * the source's topics. Rejects with a Trouble.
   */
  async follow(link: string, isListed: (topic: string) => boolean): Promise<void> {
    const { metadata, editor, ports, clock } = this.#options;
    const { image } = metadata;
    const topics = [...listLinkedTopics(image, link)].flatMap(([topicId, entry]) => {
      const name = image.getTopicById(topicId)?.name;
      return name === undefined ? [] : [{ name, topicId, entry }];
    });
    const unlisted = topics.filter(({ name, entry }) => entry.state === "copying" && !isListed(name));
    const lasting = unlisted.filter(({ topicId }) => this.#unlisted.has(topicId));
    this.#unlisted = new Set(unlisted.map(({ topicId }) => topicId));
    // A topic is also missing from the source's Metadata response if the link's user has lost the DESCRIBE permission on it. So a topic
    // counts as deleted only if a partition leader that fetches it also reports it as missing, and not as denied.
    const reported = lasting.length === 0 ? [] : await ports.clusterCopies.report(link, REPORT_MS);
    const missing = new Set(reported.flatMap(({ topicId, problem }) => (problem?.code === MISSING_AT_SOURCE ? topicId : [])));
    const gone = missing.intersection(new Set(lasting.map(({ topicId }) => topicId)));
    const edits = topics.flatMap(({ name, topicId, entry }): LinkedTopicEdit[] => {
      const { revision } = entry;
      if (isDeletedAtSource(entry) && isListed(name)) {
        if (entry.sourceTopicId !== null) return [{ topicId, revision, set: { state: "copying" } }];
        return [{ topicId, revision, set: { state: "stopped", stop: recreated({ entry, topic: name }) } }];
      }
      return gone.has(topicId) ? [{ topicId, revision, set: { state: "stopped", stop: deletedAtSource(link, name) } }] : [];
    });
    for (const some of groupBySize(edits, TOPICS_AT_ONCE, () => 1)) {
      // The edit is rejected if one of its topics has changed its state meanwhile. That is ignored, because the next poll of the source
      // tries again.
      await editor.editLinks({ op: "change-topics", edits: some, nowMs: clock.latestWallMs() }, EDIT_DEADLINE_MS);
    }
  }
}
