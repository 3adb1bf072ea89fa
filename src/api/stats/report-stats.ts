/** Builds the web console's live stats. ACLs are checked before anything is summed, and denials are not logged. */

import { collectInSlices, filterInSlices, forEachInSlices, sortInSlices } from "../../base/collections/in-slices.ts";
import type { TimeSlices } from "../../base/time-slices.ts";
import { isRunning } from "../../metadata/broker-status.ts";
import type { TopicView } from "../../metadata/cluster-metadata.ts";
import { HIDDEN_TOPICS } from "../../protocol/cost-report.ts";
import type { VitalFields } from "../../protocol/stats-report.ts";
import {
  addTo,
  type HistoryFields,
  type HistorySpan,
  type MoveFields,
  type StatsReport,
  type StatsRequest,
  type SurveyFields,
  type TopicRowFields,
} from "../../protocol/stats-report.ts";
import { type StreamId, streamKey } from "../../storage/types.ts";
import type { RequestContext } from "../handler.ts";
import { getVisibility, startReport } from "../own/own-service.ts";
import { isAllowed, isAllowedOnCluster, PERMISSIONS } from "../permissions.ts";
import type { ApiServices } from "../services.ts";
import { reportTopicHistory } from "./report-history.ts";
import type { StatsSources } from "./stats-sources.ts";
import { summarizeTopics } from "./topic-summaries.ts";
import { countUploadedBytes, surveyTopics, type TopicSurvey } from "./topic-survey.ts";

type Services = Pick<ApiServices, "admin" | "authorizer" | "clock" | "config" | "metadata" | "partitions" | "ranges">;

const BUSIEST_TOPICS = 20;
/**
 * For a client that may see only some topics, the traffic histories of those topics are summed. This is the most topics for which that is
 * done.
 */
const SUMMED_TOPICS_MAX = 1_000;
const NAMED_PARTITIONS = 5;
const NO_RATES = [0, 0, 0, 0] as const;

interface Asked {
  readonly services: Services;
  readonly stats: StatsSources;
  readonly mayDescribeCluster: boolean;
  /** Returns undefined if the topic does not exist, or if the client may not describe it. */
  findById(topicId: string): TopicView | undefined;
  findByName(name: string): TopicView | undefined;
  survey(): Promise<TopicSurvey>;
}

export async function reportStats(
  services: Services,
  stats: StatsSources,
  context: RequestContext,
  request: StatsRequest,
): Promise<StatsReport> {
  const slices = startReport(services);
  const { image } = services.metadata;
  const isVisible = getVisibility(services, context);
  const ifVisible = (topic: TopicView | undefined) => (topic !== undefined && isVisible(topic.name) ? topic : undefined);
  const asked: Asked = {
    services,
    stats,
    mayDescribeCluster: isAllowedOnCluster(services, context, PERMISSIONS[60].reports, true),
    findById: (topicId) => ifVisible(image.getTopicById(topicId)),
    findByName: (name) => ifVisible(image.getTopic(name)),
    survey: () => surveyTopics(services, context.connection, isVisible, slices),
  };
  if (request.group !== undefined && request.span !== undefined) {
    const isShown = (topicId: string): boolean => asked.findById(topicId) !== undefined;
    const mayDescribe = isAllowed(services, context, PERMISSIONS[15].group, request.group, true);
    const lagHistory = mayDescribe ? stats.lagHistory.read(request.group, isShown, request.span) : undefined;
    return { rates: NO_RATES, tailBytes: 0, topics: [], lagHistory };
  }
  const { rates, latencies } = stats.sampler.readRecent();
  const tails = await countTails(asked, slices);
  const active = await collectInSlices(slices, new Set([...rates.keys(), ...tails.keys()]), asked.findById);
  const summed = active.filter(({ isInternal }) => !isInternal);
  const toRow = (topic: TopicView): TopicRowFields => ({
    name: topic.name,
    rates: rates.get(topic.topicId) ?? NO_RATES,
    uploadedBytes: countUploadedBytes(services, topic),
    tailBytes: tails.get(topic.topicId) ?? 0,
  });
  const bytesOf = ({ topicId }: TopicView): number => (rates.get(topicId)?.[0] ?? 0) + (rates.get(topicId)?.[2] ?? 0);
  const pickTopics = async ({ topics = [], isSurveyed }: StatsRequest): Promise<readonly TopicView[]> => {
    if (topics === "all") return isSurveyed ? filterInSlices(slices, image.topics(), ({ name }) => isVisible(name)) : active;
    if (topics === "busiest")
      return (await sortInSlices(slices, summed, (left, right) => bytesOf(right) - bytesOf(left))).slice(0, BUSIEST_TOPICS);
    return [...new Set(topics)].flatMap((name) => asked.findByName(name) ?? []);
  };
  return {
    rates: summed.reduce((sum, { topicId }) => addTo(sum, rates.get(topicId) ?? NO_RATES), [...NO_RATES] as number[]),
    tailBytes: summed.reduce((sum, { topicId }) => sum + (tails.get(topicId) ?? 0), 0),
    topics: (await collectInSlices(slices, await pickTopics(request), toRow)).filter(
      (row) => row.rates !== NO_RATES || row.uploadedBytes + row.tailBytes > 0,
    ),
    summaries: request.hasSummaries
      ? await summarizeTopics(services, context, await pickTopics({ ...request, isSurveyed: true }), slices)
      : undefined,
    survey: request.isSurveyed && request.topics !== "all" ? await reportSurvey(asked) : undefined,
    vitals: asked.mayDescribeCluster
      ? {
          ...stats.getVitals(),
          latencies,
          failing: reportFailing(asked),
          rejecting: reportRejecting(asked),
          moves: request.hasMoves ? listMoves(asked) : [],
        }
      : undefined,
    history:
      request.history === undefined || request.span === undefined ? undefined : await reportHistory(asked, request.history, request.span),
  };
}

/** Returns the bytes that are only in the WAL and not uploaded yet, by topic id. */
async function countTails({ services, stats }: Asked, slices: TimeSlices): Promise<ReadonlyMap<string, number>> {
  const tails = new Map<string, number>();
  await forEachInSlices(slices, services.partitions.listOpen(), ({ topicId, stream }) => {
    if (stream.nextOffset > stream.committedEndOffset) tails.set(topicId, (tails.get(topicId) ?? 0) + stats.getTailBytes(stream.id));
  });
  return tails;
}

/** Reports the number of failing partitions, and the worst one. A partition that cannot be opened is worse than one that cannot be read. */
function reportFailing({ stats, findById }: Asked): VitalFields["failing"] {
  const faults = stats.faults?.list() ?? [];
  const worst = faults.find(({ offset }) => offset === undefined) ?? faults[0];
  if (worst === undefined) return undefined;
  const { topicId, partition, offset = null, trouble } = worst;
  const topic = findById(topicId)?.name;
  // For a topic that ACLs hide, only the code is shown, because the message names the topic's id and its objects.
  const reason = topic === undefined ? trouble.code : trouble.message;
  const { code, remedy = null } = trouble;
  return { count: faults.length, topic: topic ?? HIDDEN_TOPICS, partition, offset, code, reason, remedy };
}

function reportRejecting({ services, stats, findById }: Asked): VitalFields["rejecting"] {
  const all = stats.rejectedWrites?.list() ?? [];
  const led = all.filter(({ topicId, partition }) => typeof services.partitions.find(topicId, partition) !== "string");
  if (led[0] === undefined) return undefined;
  const { topicId, partition, reason } = led[0];
  const topic = findById(topicId)?.name;
  return { count: led.length, topic: topic ?? HIDDEN_TOPICS, partition, reason: topic === undefined ? null : reason };
}

async function reportSurvey({ services: { metadata, admin }, survey }: Asked): Promise<SurveyFields> {
  const { topicIds, partitions: byOwner, uploadedBytes, restoring } = await survey();
  const leaders = metadata.image.brokers().filter((broker) => isRunning(broker) && !admin.isDown(broker.nodeId));
  const partitions = [...byOwner.values()].reduce((sum, count) => sum + count, 0);
  const offlinePartitions = leaders.reduce((left, { nodeId }) => left - (byOwner.get(nodeId) ?? 0), partitions);
  return { clusterId: metadata.image.clusterId, topics: topicIds.length, partitions, offlinePartitions, restoring, uploadedBytes };
}

async function reportHistory(asked: Asked, name: string | null, span: HistorySpan): Promise<HistoryFields | undefined> {
  const report = (topicIds: readonly string[], isTotal = false) => reportTopicHistory(asked.services, asked.stats, topicIds, isTotal, span);
  if (name !== null) {
    const topic = asked.findByName(name);
    return topic && report([topic.topicId]);
  }
  const { topicIds, hasHidden } = await asked.survey();
  // The broker's total traffic includes deleted topics, whose ACLs cannot be checked. So it is shown only with DESCRIBE on the cluster.
  if (!hasHidden && asked.mayDescribeCluster) return report(topicIds, true);
  return topicIds.length === 0 || topicIds.length > SUMMED_TOPICS_MAX ? undefined : report(topicIds);
}

function listMoves({ stats, findById }: Asked): readonly MoveFields[] {
  const name = (ids: readonly StreamId[]) => ({
    count: ids.length,
    partitions: ids
      .slice(0, NAMED_PARTITIONS)
      .map(({ topicId, partition }) => ({ topic: findById(topicId)?.name ?? HIDDEN_TOPICS, partition })),
  });
  const notes = stats.listHandOvers();
  const running = new Set(notes.flatMap(({ end, partitions }) => (end === undefined ? partitions.map(streamKey) : [])));
  const waiting = stats.listRequestedMoves().filter((move) => !running.has(streamKey(move)));
  return [
    ...notes.map(({ toNodeId, why, partitions, end }): MoveFields => {
      const state = end === undefined ? "running" : "done";
      return { state, atMs: end?.atMs ?? null, to: toNodeId ?? null, why, ...name(partitions), pauseMs: end?.pauseMs ?? null };
    }),
    ...Array.from(
      Map.groupBy(waiting, ({ toNodeId }) => toNodeId),
      ([to, moves]): MoveFields => {
        return { state: "waiting", atMs: null, to, why: "an operator has asked for it", ...name(moves), pauseMs: null };
      },
    ),
  ];
}
