/**
 * Forks a topic. The new topic shares the stored records of its source, up to a given offset in each partition. A fork is a CreateTopics
 * request with the configs of `config/fork-settings.ts`.
 *
 * An offset inside a batch is rounded down to the batch's first offset. Records that the source has not uploaded yet are uploaded first.
 * This broker uploads its own partitions, and waits for the other leaders to upload theirs. A dry run (`validateOnly`) uploads but does not
 * wait, so a client can use dry runs to make all leaders upload at once.
 *
 * The fork inherits the source's replication factor and configs, except those of its Iceberg table. The request's own configs take
 * precedence. Inheritance would reveal the source's configs to a client that may describe only the fork's. So such a client's fork inherits
 * none, and keeps every record until it is given other configs.
 */

import { messageOf } from "../../base/trouble.ts";
import { withDeadline } from "../../base/waits/deadline.ts";
import {
  FORK_AT,
  FORK_COMPLETE_FROM,
  FORK_SOURCE,
  FORK_UNCLEANED,
  UNDELETE_PAST_RETENTION,
  UNDELETE_REPLACED,
} from "../../config/fork-settings.ts";
import { isTableSetting, readTableMode, TABLE_SETTING } from "../../config/tables/topic-table.ts";
import { listKnownSettings } from "../../config/topic-settings.ts";
import type { ImageView, TopicFork, TopicView } from "../../metadata/cluster-metadata.ts";
import { REGISTRY_SETTING } from "../../metadata/registry-notes.ts";
import { describeRestoring, isRestoring } from "../../metadata/topics/restoring-topics.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import { type ApiError, clampDeadline, TIMED_OUT } from "../answers.ts";
import { findTopic } from "../served-log.ts";
import type { ApiServices } from "../services.ts";
import { getReplicationFactor } from "./replicas.ts";
import type { TopicRequest } from "./topic-creation.ts";

type Services = Pick<ApiServices, "clock" | "logger" | "metadata" | "partitions" | "storage">;

/** While a fork waits for other leaders to upload the source's records, it polls the metadata log at this interval. */
const CHECK_INTERVAL_MS = 50;
const FORK_SETTINGS: ReadonlySet<string> = new Set([FORK_SOURCE, FORK_AT, FORK_UNCLEANED]);
/**
 * The configs of a fork that must keep all records, such as a fork that brings back records which compaction has removed. Such a fork
 * cannot inherit its source's configs. Compaction would remove those records again. And a retention time that never took effect in the
 * source would delete the old records at once.
 */
const KEEP_EVERYTHING = [
  ["cleanup.policy", "delete"],
  ["retention.ms", "-1"],
  ["retention.bytes", "-1"],
] as const;

interface WantedEnd {
  readonly offset: number;
  readonly takesMore: boolean;
}

export interface PlannedFork {
  /** The fork request, rewritten as an ordinary topic creation with the source's partition count and the inherited configs. */
  readonly request: TopicRequest;
  readonly fork: TopicFork;
  /**
   * What happens to the source topic's configs:
   * - "shown": the fork inherits them, and the client may see them.
   * - "hidden": the fork inherits them, but the client must not see them.
   * - "withheld": the fork does not inherit them.
   */
  readonly settings: "shown" | "hidden" | "withheld";
  /**
   * The mode of the source topic's Iceberg table, if it has a table that the new topic does not inherit. It is undefined if the client may
   * not see the source topic's configs.
   */
  readonly leftTable: string | undefined;
}

export interface ForkOptions {
  readonly timeoutMs: number;
  readonly isDryRun: boolean;
  readonly mayRead: (topicName: string) => boolean;
  readonly mayDescribeConfigs: (topicName: string) => boolean;
  readonly mayDelete: (topicName: string) => boolean;
}

export function isFork({ configs }: Pick<TopicRequest, "configs">): boolean {
  return configs.some(({ name }) => FORK_SETTINGS.has(name));
}

/** Validates a fork request, uploads the source's records if needed, and returns what to create or an error. It never rejects. */
export async function planFork(services: Services, request: TopicRequest, options: ForkOptions): Promise<PlannedFork | ApiError> {
  const sourceName = findSetting(request, FORK_SOURCE) ?? "";
  if (!options.mayRead(sourceName)) {
    return { code: ErrorCodes.TOPIC_AUTHORIZATION_FAILED, message: `Not authorized to read topic ${sourceName}, which is to be forked.` };
  }
  const source = await findTopic(services.metadata, sourceName);
  if (source === undefined) return { code: ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION, message: `There is no topic ${sourceName} to fork.` };
  if (source.isInternal) return refuse(`Topic ${sourceName} is internal and cannot be forked.`);
  if (isRestoring(source)) return refuse(describeRestoring(sourceName));
  const ends = parseEnds(findSetting(request, FORK_AT) ?? "");
  if (ends?.length !== source.partitionCount) {
    return refuse(`${FORK_AT} must name an offset for each of the ${source.partitionCount} partitions of ${sourceName}, such as 120,98+`);
  }
  if (request.partitionCount !== -1 || request.assignments.length > 0) return refuse("A fork has the partitions of its source.");
  const uncleaned = findSetting(request, FORK_UNCLEANED)?.trim().toLowerCase() ?? "false";
  if (uncleaned !== "true" && uncleaned !== "false") return refuse(`${FORK_UNCLEANED} must be true or false.`);
  const isUncleaned = uncleaned === "true";
  try {
    const endOffsets = await findEndOffsets(services, source, ends, options);
    if (endOffsets === undefined) return TIMED_OUT;
    const refusal = checkFirstBatches(services.metadata.image, source, ends, endOffsets);
    if (refusal !== undefined) return refusal;
    const planned = inheritSettings(services.metadata.image, source, request, options, isUncleaned);
    return { ...planned, fork: { sourceTopicId: source.topicId, endOffsets, isUncleaned } };
  } catch (error) {
    services.logger.warn("topic.fork-failed", `a topic could not be forked: ${messageOf(error)}`, {
      topic: request.name,
      source: sourceName,
    });
    return { code: ErrorCodes.KAFKA_STORAGE_ERROR, message: `Topic ${sourceName} cannot be forked now: ${messageOf(error)}` };
  }
}

export function inheritSettings(
  image: ImageView,
  source: TopicView,
  request: TopicRequest,
  { mayDescribeConfigs }: ForkOptions,
  keepsEverything = false,
): Omit<PlannedFork, "fork"> {
  const isSourceHidden = !mayDescribeConfigs(source.name);
  const inherits = !isSourceHidden || !mayDescribeConfigs(request.name);
  const inherited = inherits ? listKnownSettings(source.configs) : KEEP_EVERYTHING;
  const configs = new Map<string, string | null>([...inherited, ...(keepsEverything ? KEEP_EVERYTHING : [])]);
  // This setting is not inherited. A fork that is named _schemas must become the schema registry's topic only if the request asks for that.
  configs.delete(REGISTRY_SETTING);
  // Table configs are not inherited. The fork's table would store every record again, perhaps under the name of the source's table.
  for (const name of configs.keys()) if (isTableSetting(name)) configs.delete(name);
  for (const { name, value } of request.configs) if (!FORK_SETTINGS.has(name)) configs.set(name, value);
  const { partitionCount } = source;
  const replicationFactor = request.replicationFactor === -1 ? getReplicationFactor(image, source) : request.replicationFactor;
  return {
    request: { ...request, partitionCount, replicationFactor, configs: [...configs].map(([name, value]) => ({ name, value })) },
    settings: inherits ? (isSourceHidden ? "hidden" : "shown") : "withheld",
    leftTable: isSourceHidden || configs.has(TABLE_SETTING) ? undefined : readTableMode(source.configs),
  };
}

/** Describes a fork as configs for the response. `created` is undefined in a dry run. */
export function describeFork(
  image: ImageView,
  { endOffsets, isUncleaned, hiddenSource, replaced }: TopicFork,
  created: TopicView | undefined,
): ReadonlyMap<string, string> {
  // A fork that undeletes a topic does not report its end offsets. With many partitions, they might not fit into a protocol string.
  if (hiddenSource !== undefined) {
    const notes = new Map<string, string>(hiddenSource === "kept" ? [[UNDELETE_PAST_RETENTION, "true"]] : []);
    const aside = replaced && Iterator.from(image.hiddenTopics()).find(({ topicId }) => topicId === replaced.topicId);
    return aside?.hidden.sizeBytes ? notes.set(UNDELETE_REPLACED, aside.topicId) : notes;
  }
  const settings = new Map([[FORK_AT, endOffsets.join(",")]]);
  if (isUncleaned !== true || created === undefined) return settings;
  const firstOffsets = endOffsets.map((endOffset, partition) => {
    const view = image.getPartition(created.topicId, partition);
    return view === undefined ? endOffset : Math.max(view.logStartOffset, view.compaction?.completeFromOffset ?? 0);
  });
  return settings.set(FORK_COMPLETE_FROM, firstOffsets.join(","));
}

export function findSetting({ configs }: TopicRequest, setting: string): string | undefined {
  return configs.find(({ name }) => name === setting)?.value ?? undefined;
}

function parseEnds(text: string): readonly WantedEnd[] | undefined {
  if (!/^\d{1,15}\+?(,\d{1,15}\+?)*$/.test(text)) return undefined;
  return text.split(",").map((each) => ({ offset: Number.parseInt(each, 10), takesMore: each.endsWith("+") }));
}

/**
 * Returns the offset at which each partition of the fork ends, once the source's records are uploaded that far. Resolves to undefined if
 * the upload does not finish in time. Rejects with a Trouble.
 */
async function findEndOffsets(
  services: Services,
  { topicId }: TopicView,
  ends: readonly WantedEnd[],
  { timeoutMs, isDryRun }: ForkOptions,
): Promise<readonly number[] | undefined> {
  const { clock, metadata, partitions, storage } = services;
  const committedEnd = (partition: number): number => metadata.image.getPartition(topicId, partition)?.committedEndOffset ?? 0;
  const listMissing = (): readonly number[] => [...ends.keys()].filter((partition) => committedEnd(partition) < ends[partition]!.offset);
  const isOwn = (partition: number): boolean => partitions.find(topicId, partition) !== "not-owner";
  const late = new AbortController();
  const upload = async (): Promise<void> => {
    // The records that a start has found in the WAL are uploaded only after their partition is opened.
    const unopened = listMissing().filter((partition) => partitions.find(topicId, partition) === undefined);
    await Promise.all(unopened.map((partition) => partitions.openForClient(topicId, partition)));
    if (listMissing().some(isOwn)) await storage.flushToObjects(late.signal);
    // Wait only for the partitions that other brokers lead, because this broker has just uploaded its own. If one of its own still ends
    // below the requested offset, that offset does not exist, and the controller will reject the fork.
    while (!isDryRun && listMissing().some((partition) => !isOwn(partition))) {
      await clock.sleep(CHECK_INTERVAL_MS, late.signal);
      await metadata.readOn();
    }
  };
  if (listMissing().length > 0) await withDeadline(clock, clampDeadline(timeoutMs), upload(), () => late.abort());
  if (late.signal.aborted) return undefined;
  return Promise.all(
    ends.map(({ offset, takesMore }, partition) => {
      const end = committedEnd(partition);
      if (takesMore) return Math.max(end, offset);
      return offset >= end ? offset : storage.findBorder({ topicId, partition }, offset);
    }),
  );
}

/**
 * Returns an error if a fork would end inside a partition's first batch, and that batch begins below the log start offset. A fork's end
 * offset is rounded down to the start of its batch, so it would be out of range. The controller rejects that too, but with misleading
 * advice. It sees only the rounded offset, and suggests the log start offset, which would be rounded down in the same way.
 */
function checkFirstBatches(
  image: ImageView,
  { name, topicId }: TopicView,
  ends: readonly WantedEnd[],
  endOffsets: readonly number[],
): ApiError | undefined {
  for (const [partition, { offset }] of ends.entries()) {
    const logStartOffset = image.getPartition(topicId, partition)?.logStartOffset ?? 0;
    if (offset < logStartOffset || endOffsets[partition]! >= logStartOffset) continue;
    return refuse(
      `Partition ${name}-${partition} is no longer complete below offset ${logStartOffset}, where its log begins. ` +
        `Offset ${offset} is inside its first batch, and a fork cannot split a batch. Choose an offset after that batch.`,
    );
  }
  return undefined;
}

function refuse(message: string): ApiError {
  return { code: ErrorCodes.INVALID_REQUEST, message };
}
