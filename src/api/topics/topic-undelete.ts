/**
 * Restores a deleted topic. Deleting a topic keeps its records in a hidden fork, a copy-on-write clone that clients cannot see. An undelete
 * is a CreateTopics request with the configs of `config/fork-settings.ts`. The new topic is a fork of the hidden one, with all its records.
 * Permissions and configs follow the rules of `topic-fork.ts`, with the old name as the source. The topic's Iceberg table is restored too
 * (`undeleted-table.ts`), and so are the groups' offsets (`group/offsets/kept-offsets.ts`).
 *
 * A running client may have made the broker create a new topic of the same name. The undeletion replaces that topic in one step, so the
 * name is never free. The replaced topic becomes a deleted one, and keeps its records.
 *
 * The hidden fork is removed in the same metadata change, with two exceptions. It stays if the new topic's retention is about to delete
 * records, so that the client can try again with other configs. It also stays if the client may not delete the original topic. A user with
 * only read access could otherwise destroy the records, by restoring them under a name that it owns and purging that topic.
 */
import { FORK_AT, UNDELETE_ID, UNDELETE_REPLACE, UNDELETE_SOURCE } from "../../config/fork-settings.ts";
import { isMemoryMode, MEMORY_UNDELETE_RULE } from "../../config/memory-mode.ts";
import { HiddenCause, type HiddenTopic, type ImageView, type ReplacedTopic } from "../../metadata/cluster-metadata.ts";
import { dropPausedLimits } from "../../metadata/maps/paused-retention.ts";
import { RECREATED } from "../../metadata/maps/topic-history.ts";
import { describeRestoring, isRestoring } from "../../metadata/topics/restoring-topics.ts";
import { getRetention, toLimits } from "../../metadata/undelete/topic-retention.ts";
import { getUndeleteMs } from "../../metadata/undelete/undelete-time.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import { explainMissingTopic } from "../../protocol/topics/deleted-topics.ts";
import type { ApiError } from "../answers.ts";
import type { ApiServices } from "../services.ts";
import { findChangeError } from "./registry-topic.ts";
import type { TopicRequest } from "./topic-creation.ts";
import { type ForkOptions, findSetting, inheritSettings, isFork, type PlannedFork } from "./topic-fork.ts";
import { inheritTable } from "./undeleted-table.ts";

const UNDELETE_SETTINGS: ReadonlySet<string> = new Set([UNDELETE_SOURCE, UNDELETE_ID, UNDELETE_REPLACE]);

export function isUndelete({ configs }: Pick<TopicRequest, "configs">): boolean {
  return configs.some(({ name }) => UNDELETE_SETTINGS.has(name));
}

export function listNewestFirst(image: ImageView, matches: (topic: HiddenTopic) => boolean): readonly HiddenTopic[] {
  return [...image.hiddenTopics()].filter(matches).sort(({ hidden: a }, { hidden: b }) => b.slot - a.slot || b.hiddenAtMs - a.hiddenAtMs);
}

/** Returns the reason why topics that are deleted now are not retained for an undelete, or undefined if they are retained. */
export function findUndeleteBlocker({ config }: Pick<ApiServices, "config">): string | undefined {
  if (config.getNumber("deleted.topic.retention.ms") === 0) return "Deleted topics are not kept, because deleted.topic.retention.ms is 0.";
  if (getUndeleteMs(config) === 0)
    return "Deleted topics are not kept, because deleted.records.removal.ms leaves no time for it. Raise or remove that setting.";
  return undefined;
}

/** Returns the reason why a deleted topic may be purged before `deleted.topic.retention.ms` has passed, if there is one. */
export function findUndeleteLimit({ config }: Pick<ApiServices, "config">): string | undefined {
  return isMemoryMode(config) ? MEMORY_UNDELETE_RULE : undefined;
}

export async function planUndelete(
  services: Pick<ApiServices, "clock" | "config" | "metadata">,
  request: TopicRequest,
  options: ForkOptions,
): Promise<PlannedFork | ApiError> {
  const { metadata, config, clock } = services;
  const sourceName = findSetting(request, UNDELETE_SOURCE);
  const sourceId = findSetting(request, UNDELETE_ID);
  if (sourceName === undefined) return refuse(`${UNDELETE_SOURCE} must name the deleted topic.`);
  if (!options.mayRead(sourceName)) {
    const message = `Not authorized to read topic ${sourceName}, which is to be undeleted.`;
    return { code: ErrorCodes.TOPIC_AUTHORIZATION_FAILED, message };
  }
  if (isFork(request)) return refuse(`${UNDELETE_SOURCE} cannot be combined with the settings of a fork, such as ${FORK_AT}.`);
  if (request.partitionCount !== -1 || request.assignments.length > 0) return refuse("An undeleted topic has the partitions that it had.");
  await metadata.readOn();
  const [source] = listNewestFirst(metadata.image, ({ name, topicId }) => name === sourceName && (sourceId ?? topicId) === topicId);
  if (source === undefined) {
    const missing = `There is no deleted topic ${sourceName}${sourceId === undefined ? "" : ` with id ${sourceId}`}.`;
    const advice = "`weir topic list --deleted` shows what is kept.";
    const why = explainMissingTopic(findUndeleteBlocker(services), findUndeleteLimit(services), advice);
    return { code: ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION, message: `${missing} ${why}` };
  }
  const replaced = planReplacement(services, request, source, options);
  if (replaced !== undefined && "code" in replaced) return replaced;
  const wanted = { ...request, configs: request.configs.filter(({ name }) => !UNDELETE_SETTINGS.has(name)) };
  const withoutTable = inheritSettings(metadata.image, source, wanted, options);
  const withTable = inheritTable(metadata.image, source, withoutTable, options);
  const planned = withTable ?? withoutTable;
  const configs = new Map(planned.request.configs.flatMap(({ name, value }) => (value === null ? [] : [[name, value] as const])));
  const limits = dropPausedLimits(metadata.image, { topicId: source.topicId, configs }, toLimits(getRetention(config, configs)));
  const isKept = isPastRetention(source, limits, clock.latestWallMs());
  const hiddenSource = isKept ? "kept" : options.mayDelete(sourceName) ? "removed" : "protected";
  const endOffsets = source.partitions.map(({ committedEndOffset }) => committedEndOffset);
  // A client that may only read the deleted topic must not move the groups' offsets to a name of its own.
  const takesOffsets = source.hidden.cause === HiddenCause.DELETION && (request.name === sourceName || options.mayDelete(sourceName));
  const takeover = { takesOffsets, ...(withTable && { takesTable: true }), ...(replaced && { replaced }) };
  return { ...planned, fork: { sourceTopicId: source.topicId, endOffsets, hiddenSource, ...takeover } };
}

/** Returns the live topic that the undeletion replaces. If a live topic has the name and is not returned, the name is taken. */
function planReplacement(
  services: Pick<ApiServices, "clock" | "config" | "metadata">,
  request: TopicRequest,
  source: HiddenTopic,
  { mayDelete }: ForkOptions,
): ReplacedTopic | ApiError | undefined {
  const { metadata, config, clock } = services;
  const live = metadata.image.getTopic(request.name);
  if (live === undefined) return undefined;
  const isRecreated =
    live.name === source.name && source.hidden.cause === HiddenCause.DELETION && RECREATED.get(metadata.image, live.topicId) === true;
  if (!isRecreated && findSetting(request, UNDELETE_REPLACE) !== "true") return undefined;
  const hasName = `A new topic has the name ${live.name}, and cannot be replaced.`;
  // The live topic would lose its newer records, its groups' offsets and its table.
  if (source.hidden.cause === HiddenCause.RETENTION)
    return refuse(`A state from before a shorter retention cannot replace the live topic ${live.name}. Choose another name.`);
  if (!mayDelete(live.name)) return refuse(`${hasName} That needs the permission DELETE on it. Another name does not.`);
  const blocker = config.getBoolean("delete.topic.enable") ? findUndeleteBlocker(services) : "Topic deletion is disabled.";
  if (blocker !== undefined) return refuse(`${hasName} ${blocker}`);
  if (isRestoring(live)) return refuse(describeRestoring(live.name));
  return findChangeError(metadata, live, "delete") ?? { topicId: live.topicId, hiddenAtMs: clock.latestWallMs() };
}

function isPastRetention({ hidden, partitions }: HiddenTopic, limits: ReturnType<typeof toLimits>, nowMs: number): boolean {
  const { retentionMs, retentionBytes } = limits;
  if (retentionMs >= 0 && nowMs - (hidden.oldestMs ?? nowMs) > retentionMs) return true;
  if (retentionBytes < 0) return false;
  // Checks `retention.bytes`. Retention deletes a partition's oldest range of stored records if the remaining ranges together still reach
  // that limit.
  return partitions.some(({ ranges, logStartOffset }) => {
    const [first, ...rest] = [...ranges].filter(({ endOffset }) => endOffset > logStartOffset);
    return first !== undefined && rest.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0) >= retentionBytes;
  });
}

function refuse(message: string): ApiError {
  return { code: ErrorCodes.INVALID_REQUEST, message };
}
