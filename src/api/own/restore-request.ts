/**
 * Serves `weir restore --topic` (decision 0055). It needs ALTER on the cluster, and CREATE and WRITE on the topic. It also serves
 * `weir restore --apply-retention` (decision 0085), which needs only the first.
 *
 * The topic is created with a flag that says it is being restored (`metadata/topics/restoring-topics.ts`). Its leaders append the batches
 * in the same way as batches that a cluster link copies. The end offset of each log is the only record of progress. Finally, one metadata
 * log entry replaces the topic by a fork of itself. So the restored topic has no producer state, and transactions that were open are
 * aborted (`partition/forking.ts`).
 */
import { codeOf, Trouble } from "../../base/trouble.ts";
import { isTableSetting } from "../../config/tables/topic-table.ts";
import { isInternalTopicName, SCHEMAS_TOPIC } from "../../config/topics/topic-names.ts";
import type { NewTopic, TopicView } from "../../metadata/cluster-metadata.ts";
import { nameLink } from "../../metadata/links/copy-refusals.ts";
import { listPausedTopics, planEndOfPause } from "../../metadata/maps/paused-retention.ts";
import { REGISTRY_SETTING } from "../../metadata/registry-notes.ts";
import { findRestoreMark, isRestoring, toRestoringConfigs } from "../../metadata/topics/restoring-topics.ts";
import { appendRestored, storeCheckpoints } from "../../partition/copies/restored-log.ts";
import { PartitionLog } from "../../partition/partition-log.ts";
import { ErrorCodes, errorInfo } from "../../protocol/error-codes.ts";
import { RESTORE_CALL, type RestoreAnswer, type RestoredSettings, type RestoreRequest } from "../../protocol/topics/restore-call.ts";
import { type ApiError, TIMED_OUT } from "../answers.ts";
import { logAction } from "../audit.ts";
import type { RequestContext } from "../handler.ts";
import { isAllowed, isAllowedOnCluster, PERMISSIONS, RESTORE_TOPICS, refusalOf } from "../permissions.ts";
import { codeOfUnavailable, findTopic } from "../served-log.ts";
import type { ApiServices } from "../services.ts";
import { outcomeError, planConfigs, planTopic, reservedByLink } from "../topics/topic-creation.ts";
import type { OwnService } from "./own-service.ts";

type Services = Pick<
  ApiServices,
  "authorizer" | "clock" | "config" | "crc32c" | "links" | "logger" | "metadata" | "partitions" | "storage" | "tenants" | "topicRules"
>;

type Verb<Name> = Extract<RestoreRequest, { readonly verb: Name }>;
type Outcome = RestoreAnswer | ApiError;

/** The deadline of one step of a restore. It is shorter than the clients' timeout. */
const WITHIN_MS = 20_000;
const NOT_OWNER: ApiError = { code: ErrorCodes.NOT_LEADER_OR_FOLLOWER, message: null };
const GONE: ApiError = {
  code: ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION,
  message: "The topic was deleted meanwhile, or its restore is finished. See `weir topic list`.",
};

const invalid = (message: string): ApiError => ({ code: ErrorCodes.INVALID_REQUEST, message });

export const RESTORE_SERVICE: OwnService<Services, RestoreRequest, RestoreAnswer> = {
  call: RESTORE_CALL,
  permission: "per-resource",
  isBare: true,
  async answer(services, request, context) {
    if (!isAllowedOnCluster(services, context, RESTORE_TOPICS)) return refusalOf(RESTORE_TOPICS);
    try {
      return await (request.verb === "apply-retention" ? applyRetention(services, context) : serve(services, request, context));
    } catch (error) {
      if (!(error instanceof Trouble)) throw error;
      const code = codeOf(error) === "restore-refused" ? ErrorCodes.INVALID_REQUEST : TIMED_OUT.code;
      return { code, message: error.message };
    }
  },
};

async function applyRetention({ metadata, logger }: Services, context: RequestContext): Promise<Outcome> {
  await metadata.readOn();
  const topics = listPausedTopics(metadata.image).filter((topicId) => metadata.image.getTopicById(topicId) !== undefined).length;
  const outcomes = await metadata.alterConfigs(planEndOfPause(metadata.image), WITHIN_MS);
  if (outcomes.some((outcome) => outcome !== "done")) return TIMED_OUT;
  logAction(logger, context.connection, "the restored topics", { api: "restore apply-retention", count: topics, result: "NONE" });
  return { topics };
}

async function serve(
  services: Services,
  request: Exclude<RestoreRequest, Verb<"apply-retention">>,
  context: RequestContext,
): Promise<Outcome> {
  const { metadata, logger } = services;
  if (request.verb === "finish" || ("topicId" in request && metadata.image.getTopicById(request.topicId) === undefined))
    await metadata.readOn();
  const topic = "name" in request ? await findTopic(metadata, request.name) : metadata.image.getTopicById(request.topicId);
  const name = "name" in request ? request.name : topic?.name;
  if (name === undefined) return GONE;
  const mayCreate =
    isAllowedOnCluster(services, context, PERMISSIONS[19].any, true) || isAllowed(services, context, PERMISSIONS[19].topic, name);
  if (!mayCreate || !isAllowed(services, context, PERMISSIONS[0].topic, name))
    return { code: ErrorCodes.TOPIC_AUTHORIZATION_FAILED, message: `A restore needs CREATE and WRITE on the topic ${name}.` };
  if (request.verb === "describe") return describe(topic);
  if (request.verb !== "begin" && !isRestoring(topic)) return GONE;
  if (request.verb === "append" || request.verb === "checkpoint") return write(services, request, context);
  const outcome = await (request.verb === "begin" ? begin(services, request, topic) : finish(services, request, topic!));
  const result = "code" in outcome ? errorInfo(outcome.code)!.name : "NONE";
  logAction(logger, context.connection, name, { api: `restore ${request.verb}`, count: 1, result });
  return outcome;
}

function describe(topic: TopicView | undefined): RestoreAnswer {
  const mark = findRestoreMark(topic);
  return { ...(topic && { topicId: topic.topicId }), ...(mark && { source: mark.source }) };
}

/**
 * Validates the configs of a topic that is restored from a backup. Configs for Iceberg tables and for the schema registry are rejected,
 * because they have effects outside the topic. They must be set after the restore, so that they get the checks of a config change.
 */
function planSettings(services: Services, name: string, settings: RestoredSettings): ReadonlyMap<string, string> | ApiError {
  const foreign = Object.keys(settings).find((setting) => isTableSetting(setting) || setting === REGISTRY_SETTING);
  if (foreign !== undefined) return { code: ErrorCodes.INVALID_CONFIG, message: `Set ${foreign} after the restore.` };
  return planConfigs(services, { name, configs: Object.entries(settings).map(([setting, value]) => ({ name: setting, value })) });
}

async function begin(services: Services, request: Verb<"begin">, existing: TopicView | undefined): Promise<Outcome> {
  const { metadata, links, topicRules } = services;
  const { name, partitionCount, replicationFactor } = request;
  if (isInternalTopicName(name) || name === SCHEMAS_TOPIC)
    return invalid(`The topic ${name} belongs to the whole cluster. Restore it under another name, or restore the cluster.`);
  const configs = planSettings(services, name, request.settings);
  if ("code" in configs) return configs;
  let topic: TopicView | ApiError | undefined = findRestoreMark(existing)?.source === request.source ? existing : undefined;
  if (topic === undefined) {
    const link = new Map(await links.commands.findReserved([name])).get(name);
    if (link !== undefined) return reservedByLink(name, nameLink(metadata.image, name, link));
    const plan = planTopic(services, { name, partitionCount, replicationFactor, assignments: [], configs: [] });
    topic = "code" in plan ? plan : await create(services, { ...plan, configs: toRestoringConfigs(request) });
  }
  if ("code" in topic) return topic;
  const { isDeleted, retentionMs, retentionBytes } = topicRules.get({ ...topic, configs });
  return { ...describe(topic), retention: isDeleted ? { ms: retentionMs, bytes: retentionBytes } : { ms: -1, bytes: -1 } };
}

async function write(services: Services, request: Verb<"append" | "checkpoint">, { connection }: RequestContext): Promise<Outcome> {
  const parts = [];
  for (const piece of request.pieces) {
    const log = await services.partitions.open(request.topicId, piece.partition);
    if (!(log instanceof PartitionLog)) return { code: codeOfUnavailable(log), message: null };
    parts.push({ ...piece, log });
  }
  const late = new AbortController();
  const tooSlow = new Trouble({ code: "restore-slow", message: "The broker's uploads are too slow.", retryable: true });
  const timer = services.clock.schedule(WITHIN_MS, () => late.abort(tooSlow));
  try {
    const step = { ...services, sender: connection, signal: late.signal, deadlineMs: WITHIN_MS };
    const isDone = await (request.verb === "append" ? appendRestored : storeCheckpoints)(parts, step);
    return isDone ? { endOffsets: parts.map(({ log }) => log.logEndOffset) } : NOT_OWNER;
  } finally {
    timer.cancel();
  }
}

async function finish(services: Services, { endOffsets, settings }: Verb<"finish">, topic: TopicView): Promise<Outcome> {
  const { name, topicId, partitionCount, replicationFactor } = topic;
  const configs = planSettings(services, name, settings);
  if ("code" in configs) return configs;
  // Find a partition whose restore is not fully uploaded. The restore ends each partition with a checkpoint of its producer state, which
  // lies after the last restored offset. So the uploaded end offset must be greater than `end`. An empty partition needs no checkpoint.
  const lacking = endOffsets.findIndex(
    (end, at) => end > 0 && (services.metadata.image.getPartition(topicId, at)?.committedEndOffset ?? 0) <= end,
  );
  if (lacking >= 0) return { ...TIMED_OUT, message: `The partition ${name}-${lacking} is not uploaded completely.` };
  const fork = { sourceTopicId: topicId, endOffsets };
  const restored = await create(services, { name, partitionCount, replicationFactor, configs, fork });
  return "code" in restored ? restored : describe(restored);
}

async function create({ metadata }: Services, topic: NewTopic): Promise<TopicView | ApiError> {
  const [outcome] = await metadata.createTopics([topic], WITHIN_MS);
  return outcome === undefined ? TIMED_OUT : outcome.kind === "done" ? outcome.topic : outcomeError(outcome, topic.name);
}
