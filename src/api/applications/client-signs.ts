/**
 * Searches a broker's client applications for signs of misconfiguration, such as unreachable advertised addresses or record timestamps that
 * are already past retention. The results are the input for the warnings about clients (`protocol/clients/client-findings-report.ts`). They
 * are not filtered by ACLs.
 */
import type { TopicView } from "../../metadata/cluster-metadata.ts";
import type {
  MetadataOnlyFields,
  OldPasswordFields,
  OldTimestampFields,
  TopicWritesFields,
} from "../../protocol/clients/client-findings-report.ts";
import { type ApplicationName, TOOL_CLIENT_IDS } from "../../protocol/clients/clients-report.ts";
import { type Application, REMEMBERED_MS } from "./application.ts";
import { type Applications, toKey } from "./applications.ts";
import { WRITE_WINDOW_MS } from "./topic-writes.ts";
import { getExpiredBeforeMs, isLikeSeconds } from "./written-records.ts";

/** An application that has produced or fetched within this time proves that its host can reach the advertised address of its listener. */
const REACHED_MS = 60_000;

const HOSTS_MAX = 20;

const toName = ({ principal, clientId, addresses }: Application): ApplicationName => ({ principal, clientId, addresses: [...addresses] });

function listRoutes({ listeners, addresses }: Application): string[] {
  return listeners.flatMap((listener) => addresses.map((host) => `${listener} ${host}`));
}

/**
 * Lists the applications that keep sending Metadata requests and never get further. They probably cannot reach the advertised addresses. An
 * application is left out if another application on the same hosts produces or fetches through the same listeners. That proves the
 * addresses reachable, so the first application is just a tool that needs only metadata.
 */
export function listMetadataOnly(applications: Applications): MetadataOnlyFields[] {
  const nowMs = applications.options.clock.monotonicMs();
  const isNoTool = ({ clientId }: Application): boolean => !TOOL_CLIENT_IDS.includes(clientId);
  const suspects = [...applications.list().filter((each) => each.metadataRequests?.isSuspect(nowMs) === true && isNoTool(each))];
  if (suspects.length === 0) return [];
  const working = applications.list().filter((each) => nowMs - each.lastRecordsMs <= REACHED_MS && isNoTool(each));
  const reached = new Set(working.flatMap(listRoutes));
  return suspects
    .filter((application) => !listRoutes(application).every((route) => reached.has(route)))
    .map((application) => {
      const { givenAddresses, count, firstMs } = application.metadataRequests!;
      const listeners = [...application.listeners];
      return { application: toName(application), listeners, givenAddresses, requests: count, forMs: Math.round(nowMs - firstMs) };
    });
}

/**
 * Lists the applications that produced records with timestamps already past the topic's retention, most recent first. A topic is left out
 * if its configs have since changed so that it retains such records.
 */
export function listOldTimestamps(applications: Applications): (OldTimestampFields & { readonly application: ApplicationName })[] {
  const { clock } = applications.options;
  const [nowMs, wallMs] = [clock.monotonicMs(), clock.wallMs()];
  const found: ReturnType<typeof listOldTimestamps> = [];
  for (const application of applications.list()) {
    if (!application.hasProduced) continue;
    for (const [key, { written }] of application.topics) {
      const old = written?.old;
      const topic = old === undefined || nowMs - old.lastMs > REMEMBERED_MS ? undefined : applications.findTopic(key);
      if (old === undefined || topic === undefined) continue;
      const { records, timestamp, lastMs } = old;
      const rules = applications.topics!.topicRules.get(topic);
      if (timestamp >= getExpiredBeforeMs(rules, wallMs)) continue;
      const facts = { records, timestamp, isLikeSeconds: isLikeSeconds(timestamp), retentionMs: rules.retentionMs };
      found.push({ application: toName(application), topic: topic.name, ...facts, agoMs: Math.round(nowMs - lastMs) });
    }
  }
  return found.sort((left, right) => left.agoMs - right.agoMs);
}

/** Lists the applications that have connections with an old password. Only the hosts of those connections are named. */
export function listOldPasswords({ withOldPassword }: Applications): OldPasswordFields[] {
  const names = withOldPassword.values().map(({ name }) => name);
  return Array.from(Map.groupBy(names, ({ principal, clientId, host }) => toKey(principal, clientId, host)).values(), (same) => {
    const { principal, clientId } = same[0]!;
    return { principal, clientId, addresses: [...new Set(same.map(({ host }) => host))].slice(0, HOSTS_MAX), connections: same.length };
  });
}

export function listUnevenTopics({ writtenTopics, topics, options }: Applications): string[] {
  return topics === undefined ? [] : writtenTopics.listUneven(topics.metadata.image, options.clock.monotonicMs()).map(({ name }) => name);
}

export function reportWrites({ writtenTopics, topics, options }: Applications, topic: TopicView): TopicWritesFields | undefined {
  return topics && writtenTopics.report(topic, topics.metadata.image, options.clock.monotonicMs());
}

/** The applications that have lately written to a topic's busiest partition. */
export function listWriters(applications: Applications, { name, topicId }: TopicView, partition: number): ApplicationName[] {
  const nowMs = applications.options.clock.monotonicMs();
  const isWriter = ({ topics }: Application): boolean => {
    const written = topics.get(topicId)?.written ?? topics.get(name)?.written;
    return written?.busiestPartition === partition && nowMs - written.busiestMs <= WRITE_WINDOW_MS;
  };
  return [...applications.list().filter(isWriter).map(toName)];
}
