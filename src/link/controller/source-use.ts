/**
 * Detects clients that still produce to or consume from a link's source cluster after a promotion or failover. Weir cannot block them
 * there, so it only reports them as warnings.
 */
import { dropWholeGaps } from "../../base/collections/offset-gaps.ts";
import { ignoreTrouble } from "../../base/trouble.ts";
import type { KafkaClient } from "../../client/kafka-client.ts";
import type { ClusterMetadata } from "../../metadata/cluster-metadata.ts";
import { type Link, listLinkedTopics } from "../../metadata/links/link-maps.ts";
import { isCopy } from "../../metadata/topics/copied-topics.ts";
import type { LinkProblem } from "../../protocol/links/link-reports.ts";
import type { LinkTask, TaskReport } from "../link-ports.ts";
import type { LinkPorts } from "../link-services.ts";
import { readCopiedBack } from "../source/copied-back.ts";
import { listSourceTopics, readSourceEnds } from "./source-topics.ts";

export const SOURCE_IN_USE = "link-source-in-use";

export class SourceUseTask implements LinkTask {
  readonly #metadata: Pick<ClusterMetadata, "image">;
  readonly #ports: Pick<LinkPorts, "switchedGroups">;
  /**
   * For failed-over topics, the source cluster's end offsets when this controller first read them, by topic id and partition. Growth beyond
   * them shows that producers still write to the source. A promotion records the source's end offsets in the metadata instead, but a
   * failover cannot, because the source may be down.
   */
  readonly #firstEnds = new Map<string, Map<number, number>>();

  constructor(metadata: Pick<ClusterMetadata, "image">, ports: Pick<LinkPorts, "switchedGroups">) {
    this.#metadata = metadata;
    this.#ports = ports;
  }

  async poll(link: Link, source: KafkaClient): Promise<TaskReport> {
    const { image } = this.#metadata;
    const switched = [...listLinkedTopics(image, link.name)].flatMap(([topicId, entry]) => {
      const name = image.getTopicById(topicId)?.name;
      const { endOffsets } = entry;
      return isCopy(entry) || name === undefined ? [] : [{ name, topicId, endOffsets }];
    });
    const switchedIds = new Set(switched.map(({ topicId }) => topicId));
    for (const topicId of this.#firstEnds.keys()) if (!switchedIds.has(topicId)) this.#firstEnds.delete(topicId);
    if (switched.length === 0) return {};
    const listed = await listSourceTopics(
      source,
      switched.map(({ name }) => name),
    );
    const ends = await readSourceEnds(source, [...listed.values()]);
    const readers = await this.#ports.switchedGroups.findReaders(source, [...listed.keys()]);
    const warnings: LinkProblem[] = [];
    for (const { name: topic, topicId, endOffsets } of switched) {
      const first = this.#firstEnds.get(topicId) ?? new Map<number, number>();
      let written = 0;
      for (const [partition, end] of ends.get(topic) ?? []) {
        if (endOffsets === undefined && !first.has(partition)) this.#firstEnds.set(topicId, first.set(partition, end));
        // If the source is a Weir cluster that has recovered from a failure, its end offset may have jumped by billions without any
        // records. `dropWholeGaps` subtracts such jumps, so that they do not count as written records.
        written += dropWholeGaps(Math.max(0, end - ((endOffsets === undefined ? first.get(partition) : endOffsets[partition]) ?? 0)));
      }
      if (written > 0) {
        const message = `${topic} has grown at the source by ${written} since its switch, and those records are not copied`;
        warnings.push({ code: SOURCE_IN_USE, message, remedy: "restart its producers with this cluster's address", topic });
      }
      for (const group of readers.get(topic) ?? []) {
        const message = `the group ${group} still reads ${topic} at the source, which gets no new records`;
        warnings.push({ code: SOURCE_IN_USE, message, remedy: "restart its members with this cluster's address", topic, group });
      }
    }
    if (warnings.length === 0) return {};
    // The source cluster may now have a reverse link, which copies a topic from this cluster. Such a topic is expected to grow and to have
    // consumers at the source, so no warnings are reported for it.
    const copiedBack = await readCopiedBack(source, image.clusterId).catch(ignoreTrouble);
    return { warnings: warnings.filter(({ topic = "" }) => copiedBack?.has(topic) !== true) };
  }
}
