/**
 * Collects the errors, connections and unusual events of one consumer group in the last hour, for `weir group describe` and the HTTP API.
 * All values are observed by the brokers, and none is estimated. A value that cannot be read is null.
 */
import { sumSteps } from "../../../base/rates/trend.ts";
import { TOOL_CLIENT_IDS } from "../../../protocol/clients/clients-report.ts";
import type { GroupHistoryFields, RecentFields, ReplacementFields, RewindFields } from "../../../protocol/groups/group-history.ts";
import type { KafkaClient } from "../../kafka-client.ts";
import type { Application, ApplicationError } from "../clients/add-applications.ts";
import { dropSteps, listStepTimes, type Trends, toSeries } from "../clients/application-trend.ts";
import { toNamed } from "../findings/find-applications.ts";
import type { NamedApplication } from "../findings/finding.ts";
import type { GroupSubscription } from "../result-schemas.ts";
import { readGroupErrors } from "./group-errors.ts";
import { describeRewind } from "./group-history.ts";
import type { GroupView } from "./group-view.ts";
import { listMemberTopics, readSubscriptions } from "./subscriptions.ts";

const LISTED_ERRORS = 10;
/** The maximum number of a group's applications for which connection trends are requested. More would not fit into a broker's response. */
const TRENDS_MAX = 100;

export interface Recent<Event> {
  readonly count: number;
  /** The last few events, the latest first. */
  readonly latest: readonly Event[];
}

export interface GroupFacts {
  /**
   * The number of errors that the group's applications got in the last hour. It is null instead of 0 if a broker's report was incomplete.
   */
  readonly errorCount: number | null;
  /** The most recent errors of the group's applications, with one entry for each application and kind of error. */
  readonly errors: { readonly application: NamedApplication; readonly error: Omit<ApplicationError, "steps"> }[];
  /** The number of open connections of the group's applications, including those that they use for other work. */
  readonly connections: number | null;
  readonly subscriptions: GroupSubscription[] | null;
  /** The group's topics that were created automatically, because one of its applications asked for them. */
  readonly createdTopics: string[];
  readonly rewinds: Recent<RewindFields & { readonly message: string }> | null;
  readonly replacements: Recent<ReplacementFields> | null;
  readonly trend: Trends<"members" | "connections" | "errors" | "rewinds" | "replacements">;
}

export interface KnownOfGroup {
  readonly group: GroupView;
  /** The topics for which the group has committed offsets. The list may be incomplete if some offsets could not be read. */
  readonly offsetTopics: Iterable<string>;
  readonly applications: readonly Application[];
  readonly history: GroupHistoryFields | null;
}

export async function readGroupFacts(
  kafka: KafkaClient,
  { group, offsetTopics, applications, history }: KnownOfGroup,
): Promise<GroupFacts> {
  const ids = applications.filter(({ clientId }) => !TOOL_CLIENT_IDS.includes(clientId)).map(({ id }) => id);
  const clientIds = new Set(applications.map(({ clientId }) => clientId));
  const seesMembers = ids.length > 0 && group.members.every(({ client }) => clientIds.has(client));
  const [found, subscriptions] = await Promise.all([
    readGroupErrors(kafka, { ids, trends: ids.length > TRENDS_MAX ? "errors" : "all" }, seesMembers),
    readSubscriptions(kafka, group),
  ]);
  const topics = new Set([...offsetTopics, ...listMemberTopics(group)]);
  const errors = found.list(group.group, topics);
  const own = found.applications.filter(({ id }) => ids.includes(id));
  const nowMs = kafka.options.clock.wallMs();
  const timesMs = listStepTimes(Math.min(history?.sinceMs ?? nowMs, ...errors.map(({ error }) => error.firstMs)), nowMs);
  const ifComplete = (lists: (readonly number[] | undefined)[]) => toSeries(found.isComplete ? lists : [undefined], timesMs);
  return {
    errorCount: found.count(group.group, topics),
    errors: errors
      .slice(0, LISTED_ERRORS)
      .map(({ application, error }) => ({ application: toNamed(application), error: dropSteps(error) })),
    connections: found.isComplete ? own.reduce((sum, { connections }) => sum + connections, 0) : null,
    subscriptions,
    createdTopics: [...new Set(own.flatMap(({ createdTopics }) => createdTopics)).intersection(topics)].sort(),
    rewinds: toRecent(history?.rewinds, (rewind) => ({ ...rewind, message: describeRewind(rewind) })),
    replacements: toRecent(history?.replacements, (replacement) => replacement),
    trend: {
      timesMs,
      members: listMemberCounts(history, group.members.length, timesMs),
      connections: ifComplete(own.map(({ steps }) => steps?.connections)),
      errors: ifComplete(errors.map(({ error }) => error.steps)),
      rewinds: toSeries([history?.rewinds.steps], timesMs),
      replacements: toSeries([history?.replacements.steps], timesMs),
    },
  };
}

function toRecent<Event, Shown>(recent: RecentFields<Event> | undefined, show: (event: Event) => Shown): Recent<Shown> | null {
  return recent === undefined ? null : { count: sumSteps(recent.steps), latest: recent.latest.map(show) };
}

/**
 * Returns the group's number of members at each of `timesMs`, taken from its rebalances. It is null before the first rebalance in the
 * history.
 */
function listMemberCounts(history: GroupHistoryFields | null, present: number, timesMs: readonly number[]): (number | null)[] {
  const rebalances = history?.events.filter((event) => event.kind === "rebalance") ?? [];
  const findCount = (atMs: number): number | null => {
    if (history === null || atMs < history.sinceMs) return null;
    return rebalances.length === 0 ? present : (rebalances.find((rebalance) => rebalance.atMs <= atMs)?.memberCount ?? null);
  };
  return [...timesMs.slice(0, -1).map(findCount), present];
}
