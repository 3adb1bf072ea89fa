/**
 * Works out which consumer group each client error belongs to:
 * - An error that names a group belongs to that group.
 * - An error of a read request, such as Fetch, names only a topic. It belongs to each of the application's groups that reads this topic.
 * - If the application has only one group, all its read errors belong to that group, whatever the topic. That is because librdkafka leaves
 *   a topic that does not exist out of its subscription.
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
 * Counts how often an error has occurred in the last hour. That is the sum of `steps`, the counts per 30 s interval, because `count`
 * includes older occurrences. `count` is used only if the request has asked for no `steps`.
 */
const countRecent = ({ count, steps }: ApplicationError): number => (steps === undefined ? count : Math.max(1, sumSteps(steps)));

/** Errors of Weir's command line and console are ignored. Their user has already seen them, and they say nothing about a group. */
const isTool = ({ clientId }: Application): boolean => TOOL_CLIENT_IDS.includes(clientId);

export class GroupErrors {
  readonly applications: readonly Application[];
  /**
   * Whether all errors are known. It is false if a broker has not reported all its client applications, or if the user may not see all of
   * them.
   */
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

  /**
   * Returns whether the consumer group may have errors. If not, `list` would return nothing for any topic, so the caller need not look up
   * the group's topics.
   */
  mayHave(group: string): boolean {
    return this.#byGroup.has(group);
  }

  /**
   * Returns the errors that the consumer group's applications got in the last hour, the latest first. `topics` are the topics that the
   * group reads.
   */
  list(group: string, topics: ReadonlySet<string>): GroupError[] {
    const isOwn = ({ application, error }: GroupError): boolean =>
      error.group !== null || application.groups.length === 1 || topics.has(error.topic!);
    const own = this.#byGroup.get(group)?.filter(isOwn) ?? [];
    return own.sort((left, right) => right.error.lastMs - left.error.lastMs);
  }

  /**
   * Counts the errors that the consumer group's applications got in the last hour. Returns null instead of 0 if the brokers' reports were
   * incomplete.
   */
  count(group: string, topics: ReadonlySet<string>): number | null {
    const count = this.list(group, topics).reduce((sum, { error }) => sum + countRecent(error), 0);
    return count === 0 && !this.isComplete ? null : count;
  }
}

/**
 * Reads the client applications that have errors, plus those with the given `ids`, and attributes their errors to consumer groups. An
 * application with read errors is requested a second time, from all brokers. That is needed because only a partition's leader knows the
 * read errors, and only the coordinator knows the application's groups.
 *
 * If the user may see only some applications, the result is marked as incomplete. Set `mayBeRestricted` to prevent that if the user is
 * known to see all applications of the group in question.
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
