/**
 * Stops copying a topic that was deleted in a link's source cluster. Otherwise the offsets of all groups would wait for it, and nobody
 * could delete it. A broker of the source may only have had old metadata, so the copy goes on if the topic is listed again. Its owners then
 * compare its id. A topic without an id counts as created again.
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
  readonly metadata: Pick<ClusterMetadata, "image"> & LinkEditor;
  readonly ports: { readonly clusterCopies: Pick<ClusterCopies, "report"> };
}

const REPORT_MS = 2_000;
const TOPICS_AT_ONCE = 500;

export class GoneTopics {
  readonly #options: GoneTopicsOptions;
  /** The ids of the copies that the last listing lacked. */
  #unlisted: ReadonlySet<string> = new Set();

  constructor(options: GoneTopicsOptions) {
    this.#options = options;
  }

  /** Call it after each listing of the source's topics. Rejects with a Trouble. */
  async follow(link: string, isListed: (topic: string) => boolean): Promise<void> {
    const { metadata, ports, clock } = this.#options;
    const { image } = metadata;
    const topics = [...listLinkedTopics(image, link)].flatMap(([topicId, entry]) => {
      const name = image.getTopicById(topicId)?.name;
      return name === undefined ? [] : [{ name, topicId, entry }];
    });
    const unlisted = topics.filter(({ name, entry }) => entry.state === "copying" && !isListed(name));
    const lasting = unlisted.filter(({ topicId }) => this.#unlisted.has(topicId));
    this.#unlisted = new Set(unlisted.map(({ topicId }) => topicId));
    // A listing also lacks the topics that the link may no longer describe. Their owners report another problem.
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
      // The change is rejected if a topic has changed its state. The next poll tries again.
      await metadata.editLinks({ op: "change-topics", edits: some, nowMs: clock.latestWallMs() }, EDIT_DEADLINE_MS);
    }
  }
}
