/**
 * Reports this broker's evidence of misconfigured producers and connections, such as expired timestamps or skewed partitions. A user sees
 * only the topics that it may describe, and only the applications that `weir cluster clients` would show it. ACL denials in that filtering
 * are not logged.
 */
import { ignoreTrouble } from "../../base/trouble.ts";
import { withDeadline } from "../../base/waits/deadline.ts";
import type { TopicView } from "../../metadata/cluster-metadata.ts";
import {
  CLIENT_FINDINGS_CALL,
  CLIENT_FINDINGS_MAX,
  type ClientFindingsAnswer,
  type ClientFindingsRequest,
  type PartitionWritersFields,
} from "../../protocol/clients/client-findings-report.ts";
import {
  listMetadataOnly,
  listOldPasswords,
  listOldTimestamps,
  listUnevenTopics,
  listWriters,
  reportWrites,
} from "../applications/client-signs.ts";
import { sampleKeys } from "../applications/key-samples.ts";
import { Silenced } from "../findings/silenced.ts";
import { PERMISSIONS, type Right } from "../permissions.ts";
import type { ApiServices } from "../services.ts";
import { getApplicationVisibility } from "./clients-report.ts";
import { getVisibility, type OwnService, startReport } from "./own-service.ts";

type Services = Pick<ApiServices, "applications" | "authorizer" | "clock" | "config" | "decompress" | "metadata" | "partitions">;

/**
 * The permission to see who produces to a topic, and how its records are spread over the partitions. Sharing a topic with other tenants
 * does not give them this permission.
 */
const DESCRIBE_OWN_TOPIC: Right = { ...PERMISSIONS[60].topic, isNeverShared: true };
const WRITERS_MAX = 5;
/**
 * The time limit for sampling record keys, for all partitions of a request together. A sample that is not ready in time is left out of the
 * response. It is still completed and cached, so that the next request gets it.
 */
const SAMPLES_WITHIN_MS = 500;

const takeFirst = <Item>(items: readonly Item[]): Item[] => items.slice(0, CLIENT_FINDINGS_MAX);

export const CLIENT_FINDINGS_SERVICE: OwnService<Services, ClientFindingsRequest, ClientFindingsAnswer> = {
  call: CLIENT_FINDINGS_CALL,
  permission: "per-resource",
  isBare: true,
  async answer(services, request, context) {
    const { applications, metadata, clock, decompress } = services;
    const [isVisible, maySee] = [getVisibility(services, context, DESCRIBE_OWN_TOPIC), getApplicationVisibility(services, context)];
    const findTopic = (name: string): TopicView | undefined => (isVisible(name) ? metadata.image.getTopic(name) : undefined);
    const { candidates, principal } = request;
    const isWanted = (topic: string): boolean => (candidates?.topic ?? topic) === topic && isVisible(topic);
    const asksForClients = candidates !== undefined && candidates.topic === undefined;
    const metadataOnly = asksForClients ? listMetadataOnly(applications) : [];
    const oldPasswords = asksForClients || principal !== undefined ? listOldPasswords(applications) : [];
    const oldTimestamps = candidates === undefined ? [] : listOldTimestamps(applications);
    const uneven = candidates === undefined ? [] : listUnevenTopics(applications);

    const silenced = new Silenced(services);
    const isUnevenSilenced = (name: string): boolean =>
      silenced
        .listApplications("topic-uneven")
        .some(({ topics }) => (topics.get(name) ?? topics.get(findTopic(name)?.topicId ?? ""))?.produced !== undefined);

    const partitions: PartitionWritersFields[] = [];
    const untilMs = clock.monotonicMs() + SAMPLES_WITHIN_MS;
    const slices = startReport(services);
    for (const { topic: name, partition } of request.partitions ?? []) {
      const topic = findTopic(name);
      if (topic === undefined) continue;
      const writers = listWriters(applications, topic, partition).filter(maySee).slice(0, WRITERS_MAX);
      const log = services.partitions.getOpen(topic.topicId, partition);
      const leftMs = untilMs - clock.monotonicMs();
      const sample = log?.isServing === true && leftMs > 0 ? sampleKeys(log, decompress, clock) : undefined;
      const keys = sample && (await withDeadline(clock, leftMs, sample).catch(ignoreTrouble));
      partitions.push({ topic: name, partition, writers, keys: keys ?? null });
      if (slices.isOver) await slices.next();
    }
    return {
      metadataOnly: takeFirst(
        metadataOnly.filter(({ application }) => maySee(application) && !silenced.hasClient("client-only-metadata", application.clientId)),
      ),
      oldPasswords: oldPasswords
        .filter(maySee)
        .filter((each) =>
          principal === undefined ? !silenced.hasClient("client-old-password", each.clientId) : each.principal === principal,
        ),
      oldTimestamps: takeFirst(
        oldTimestamps.filter(
          ({ topic, application }) => isWanted(topic) && !silenced.hasClient("topic-old-timestamps", application.clientId),
        ),
      ).map((each) => (maySee(each.application) ? each : { ...each, application: null })),
      uneven: takeFirst(uneven.filter(isWanted)),
      isWorking: (request.applications ?? []).map((name) => maySee(name) && applications.find(name)?.isWorking === true),
      writes: (request.topics ?? []).flatMap((name) => {
        // The hot-partition warning `topic-uneven` is computed from the record counts of all brokers. If it is silenced for a producer of
        // this topic, this broker leaves out its counts, which suppresses the warning.
        const topic = isUnevenSilenced(name) ? undefined : findTopic(name);
        return (topic && reportWrites(applications, topic)) ?? [];
      }),
      partitions,
    };
  },
};
