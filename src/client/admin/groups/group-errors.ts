/**
 * Attributes the errors of applications to groups. An error that names a group belongs to that group. A read error names only a topic, and
 * belongs to each group of its application that reads this topic. If the application has only one group, all its read errors belong to it,
 * because librdkafka leaves a topic that does not exist out of its subscription.
 */
import { sumSteps } from "../../../base/rates/trend.ts";
import { ignoreTrouble } from "../../../base/trouble.ts";
import { type ClientsRequest, TOOL_CLIENT_IDS } from "../../../protocol/clients/clients-report.ts";
import type { KafkaClient } from "../../kafka-client.ts";
import { type Application, type ApplicationError, listProblems } from "../clients/add-applications.ts";
import { readApplications } from "../clients/read-applications.ts";

const READING_APIS: readonly (string | null)[] = [
  "Fetch",
  "ShareFetch",
  "ShareAcknowledge",
  "ListOffsets",
  "OffsetForLeaderEpoch",
  "Metadata",
];

export interface GroupError {
  readonly application: Application;
  readonly error: ApplicationError;
}

const isOfReading = ({ api, group, topic }: ApplicationError): boolean => group === null && topic !== null && READING_APIS.includes(api);

/**
 * Counts an error's occurrences in the last hour from `steps`, because `count` also includes older ones. Brokers of earlier releases report
 * no `steps`.
 */
const countRecent = ({ count, steps }: ApplicationError): number => (steps === undefined ? count : Math.max(1, sumSteps(steps)));

/** Errors of Weir's command line and console are ignored. Their user has already seen them, and they say nothing about a group. */
const isTool = ({ clientId }: Application): boolean => TOOL_CLIENT_IDS.includes(clientId);

export class GroupErrors {
  readonly applications: readonly Application[];
  /** False if a broker has not reported all its applications, or the user may not see all. */
  readonly isComplete: boolean;
  readonly #byGroup = new Map<string, GroupError[]>();

  constructor(applications: readonly Application[], isComplete: boolean) {
    this.applications = applications;
    this.isComplete = isComplete;
    for (const application of applications.filter((each) => !isTool(each))) {
      for (const error of listProblems(application)) {
        const groups = error.group !== null ? [error.group] : isOfReading(error) ? application.groups : [];
        for (const group of groups) this.#byGroup.getOrInsertComputed(group, () => []).push({ application, error });
      }
    }
  }

  /** Whether `list` can return errors for the group, before its topics are known. */
  mayHave(group: string): boolean {
    return this.#byGroup.has(group);
  }

  /** Returns the errors of the last hour, the latest first. */
  list(group: string, topics: ReadonlySet<string>): GroupError[] {
    const isOwn = ({ application, error }: GroupError): boolean =>
      error.group !== null || application.groups.length === 1 || topics.has(error.topic!);
    const own = this.#byGroup.get(group)?.filter(isOwn) ?? [];
    return own.sort((left, right) => right.error.lastMs - left.error.lastMs);
  }

  /** Counts the errors of the last hour. Returns null if there is none, and a broker may have left some out. */
  count(group: string, topics: ReadonlySet<string>): number | null {
    const count = this.list(group, topics).reduce((sum, { error }) => sum + countRecent(error), 0);
    return count === 0 && !this.isComplete ? null : count;
  }
}

/**
 * Reads the applications that have errors, and those with the given ids. Only the coordinator knows an application's groups, and only a
 * partition's leader knows its read errors. So an application with read errors is read again from all brokers.
 *
 * If the user may see only some applications, the result is marked incomplete. `mayBeRestricted` prevents that, for a caller that knows
 * that the user sees all of the group's.
 */
export async function readGroupErrors(
  kafka: KafkaClient,
  { ids = [], trends = "errors" }: Pick<ClientsRequest, "ids" | "trends"> = {},
  mayBeRestricted = false,
): Promise<GroupErrors> {
  const read = (request: ClientsRequest) => readApplications(kafka, request).catch(ignoreTrouble);
  const failing = await read({ isFailing: true, trends: "errors" });
  if (failing?.isSupported !== true) return new GroupErrors([], false);
  const reading = failing.applications.filter((each) => !isTool(each) && listProblems(each).some(isOfReading));
  const wanted = ids.length > 0 ? ids : reading.map(({ id }) => id);
  const answers = wanted.length === 0 ? [failing] : [failing, await read({ ids: wanted, trends })];
  const byId = new Map(answers.flatMap((answer) => answer?.applications ?? []).map((each) => [each.id, each]));
  const isComplete = (mayBeRestricted || !failing.isRestricted) && answers.every((answer) => answer?.incompleteBrokers.length === 0);
  return new GroupErrors([...byId.values()], isComplete);
}
