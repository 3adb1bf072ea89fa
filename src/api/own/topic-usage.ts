/**
 * Measures the object store usage of each topic name, for the part that this broker reports. The sum over all brokers counts each stored
 * byte once:
 *
 * - A partition is counted by its leader. Offline partitions and deleted topics that are retained (hidden forks) are counted by the
 *   controller.
 * - Records that a fork shares with related topics count for the oldest of them that still has the records. They count for a hidden fork
 *   only if no live topic has them.
 * - A table is counted by the broker that counts its topic's first partition.
 */

import { filterInSlices, forEachInSlices } from "../../base/collections/in-slices.ts";
import { keepTrouble, Trouble } from "../../base/trouble.ts";
import type { HiddenTopic, TopicView } from "../../metadata/cluster-metadata.ts";
import type { TopicState } from "../../metadata/entities.ts";
import { TABLE_BINDINGS } from "../../metadata/maps/table-bindings.ts";
import type { TopicCostFields } from "../../protocol/cost-report.ts";
import type { CommittedRange } from "../../storage/ports.ts";
import type { ApiServices } from "../services.ts";
import { startReport } from "./own-service.ts";

type Services = Pick<ApiServices, "clock" | "config" | "metadata" | "partitions" | "ranges" | "storeUsage" | "tables">;

export type TopicUsage = { -readonly [Field in Exclude<keyof TopicCostFields, "name">]-?: number };

/** The size of each table in bytes, by topic name. It is null if the size is not known now. */
export type TableSizes = ReadonlyMap<string, number | null>;

type Stored = Pick<CommittedRange, "objectKey" | "endOffset" | "sizeBytes"> & {
  readonly page?: { readonly storedBytes?: number } | undefined;
};

export const newUsage = (): TopicUsage => ({ producedBytes: 0, storedBytes: 0, objectBytes: 0, tableBytes: 0, unknownTables: 0 });

export function addUsage(sum: TopicUsage, added: TopicUsage): void {
  for (const field of Object.keys(added) as (keyof TopicUsage)[]) sum[field] += added[field];
}

export async function readTableSizes(services: Services): Promise<TableSizes> {
  const { image } = services.metadata;
  const topics = await filterInSlices(
    startReport(services),
    image.topics(),
    ({ topicId }) => TABLE_BINDINGS.get(image, topicId) !== undefined && countsHere(services, topicId, 0),
  );
  if (topics.length === 0) return new Map();
  const tables = await services.tables.list(topics, () => true, false).catch(keepTrouble);
  if (tables instanceof Trouble) return new Map(topics.map(({ name }) => [name, null]));
  return new Map(tables.map(({ topic, bytes }) => [topic, bytes]));
}

/** Measures the usage of each topic name, including the names of deleted topics. */
export async function measureTopics(services: Services, tables: TableSizes): Promise<ReadonlyMap<string, TopicUsage>> {
  const { storeUsage, metadata, config } = services;
  const { image } = metadata;
  const usages = new Map<string, TopicUsage>();
  const usageOf = (name: string): TopicUsage => usages.getOrInsertComputed(name, newUsage);
  const sharing = new Sharing(services);
  const slices = startReport(services);
  await forEachInSlices(slices, image.topics(), (topic) => sharing.add(topic));
  await forEachInSlices(slices, image.topics(), (topic) => addStored(services, usageOf(topic.name), sharing.listPaid(topic)));
  if (image.controllerNodeId === config.nodeId)
    await forEachInSlices(slices, image.hiddenTopics(), (hidden) => addStored(services, usageOf(hidden.name), sharing.listKept(hidden)));
  await forEachInSlices(slices, storeUsage.listPayloads(), ({ name, bytes }) => {
    usageOf(name).producedBytes += bytes;
  });
  for (const [name, bytes] of tables) Object.assign(usageOf(name), { tableBytes: bytes ?? 0, unknownTables: Number(bytes === null) });
  return usages;
}

function countsHere({ metadata: { image }, partitions, config }: Services, topicId: string, partition: number): boolean {
  if (image.getPartition(topicId, partition)?.ownerNodeId === -1) return image.controllerNodeId === config.nodeId;
  return partitions.find(topicId, partition) !== "not-owner";
}

/**
 * Adds a topic's stored offset ranges to its usage. Each counts twice: as the size of its record batches, and as its compressed size in the
 * bucket.
 * - The compressed size is known exactly for an object that holds only this topic, and for the old ranges that a page
 *   lists. Restarts and other topics do not affect it.
 * - Ranges in objects that are shared with other topics are assumed to compress by the same ratio as those.
 * - If no size is known exactly, the compression ratio of this broker's uploads is used.
 *
 * A compressed size is capped at the size of the batches, because the rest of the object may be another topic's deleted data.
 */
function addStored({ ranges, storeUsage }: Services, usage: TopicUsage, stored: Iterable<Stored>): void {
  let [allBytes, knownBytes, knownObjectBytes] = [0, 0, 0];
  for (const { objectKey, sizeBytes, page } of stored) {
    allBytes += sizeBytes;
    const objectBytes = page?.storedBytes ?? (ranges.isShared?.(objectKey) === false ? ranges.getObjectBytes?.(objectKey) : undefined);
    if (objectBytes === undefined) continue;
    knownBytes += sizeBytes;
    knownObjectBytes += Math.min(objectBytes, sizeBytes);
  }
  usage.storedBytes += allBytes;
  usage.objectBytes += allBytes * (knownBytes === 0 ? storeUsage.objectShare : knownObjectBytes / knownBytes);
}

/**
 * Decides which topic is charged for stored records that several topics share. That happens with forks, which are topics that start with
 * the records of another topic without copying them.
 */
class Sharing {
  readonly #services: Services;
  /** Maps the topic id of each fork to the ids of the topics that it was forked from, directly or indirectly. */
  readonly #sources = new Map<string, readonly string[]>();
  /** Maps a topic id to the ids of the topics that were forked from it, directly or indirectly. */
  readonly #forks = new Map<string, string[]>();
  readonly #keptKeys = new Set<string>();

  constructor(services: Services) {
    this.#services = services;
  }

  /** Records which topics this topic was forked from. Call it for all topics before `listPaid` or `listKept`. */
  add(topic: TopicView): void {
    const sources = listSources(topic);
    if (sources.length > 0) this.#sources.set(topic.topicId, sources);
    for (const source of sources) this.#forks.getOrInsert(source, []).push(topic.topicId);
  }

  *listPaid(topic: TopicView): Generator<Stored> {
    const { topicId, partitionCount } = topic;
    const depthOf = (id: string): number => this.#sources.get(id)?.length ?? 0;
    const elders = this.#listRelatives(listSources(topic)).filter((id) => (depthOf(id) - depthOf(topicId) || (id < topicId ? -1 : 1)) < 0);
    for (let partition = 0; partition < partitionCount; partition++) {
      if (!countsHere(this.#services, topicId, partition)) continue;
      for (const range of this.#services.ranges.getRanges({ topicId, partition })) if (!this.#isHeld(elders, partition, range)) yield range;
    }
  }

  *listKept(hidden: HiddenTopic): Generator<Stored> {
    const relatives = this.#listRelatives([hidden.topicId, ...listSources(hidden)]);
    for (const [partition, { ranges }] of hidden.partitions.entries()) {
      for (const { object, endOffset, sizeBytes } of ranges) {
        const range = { objectKey: object?.key ?? "", page: object?.page, endOffset, sizeBytes };
        const key = `${listSources(hidden)[0] ?? hidden.topicId} ${partition} ${endOffset} ${range.objectKey}`;
        if (!this.#keptKeys.has(key) && !this.#isHeld(relatives, partition, range)) yield range;
        this.#keptKeys.add(key);
      }
    }
  }

  #listRelatives(topicIds: readonly string[]): string[] {
    return [...new Set(topicIds.flatMap((id) => [id, ...(this.#forks.get(id) ?? [])]))];
  }

  /**
   * Returns whether any of the topics `topicIds` also refers to this stored range. A topic's old ranges are listed in pages, which are not
   * read here. Instead, a page is assumed to list the range if the range was originally stored for that page's topic.
   */
  #isHeld(topicIds: readonly string[], partition: number, range: Stored & Pick<CommittedRange, "storedAs">): boolean {
    return topicIds.some((topicId) => {
      const found = this.#services.ranges.findRange({ topicId, partition }, range.endOffset - 1);
      if (found === undefined || found.baseOffset >= range.endOffset) return false;
      return found.objectKey === range.objectKey || (found.page !== undefined && range.storedAs?.topicId === topicId);
    });
  }
}

/** Returns the ids of the topics that a topic was forked from, directly or indirectly, oldest first. They may have been deleted since. */
const listSources = ({ fork }: TopicView & Pick<TopicState, "fork">): readonly string[] =>
  fork?.sources.map(({ topicId }) => topicId) ?? [];
