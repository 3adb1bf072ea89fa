/** Adds up what several brokers report about the same applications. It does no IO. */
import { combineSteps } from "../../../base/rates/trend.ts";
import {
  type AbortFields,
  type ApplicationFields,
  type ClientErrorFields,
  type ClientTrendFields,
  isProblem,
  TOOL_CLIENT_IDS,
  TREND_NAMES,
  toApplicationId,
} from "../../../protocol/clients/clients-report.ts";
import type { ClientTopic } from "../../../protocol/report-schemas.ts";

export interface ApplicationError extends ClientErrorFields {
  readonly isProblem: boolean;
}

export interface Application extends ApplicationFields {
  readonly id: string;
  readonly errors: readonly ApplicationError[];
  /** The number of producers that the application has started. It is absent if the user may not see it. */
  readonly newProducers?: number | undefined;
  readonly createdTopics: readonly string[];
  /**
   * The broker addresses that Metadata responses gave to the application. The field is present only if the application has done nothing but
   * ask for metadata, at every broker that reports it. It is never empty.
   */
  readonly givenAddresses?: readonly string[] | undefined;
}

/**
 * An error from one of these APIs makes Weir's own CLI or console appear in the list of applications. Null stands for an error outside any
 * request. Their other errors do not, because those are mostly typing mistakes that the user has already seen.
 */
const APIS_OF_APPLICATIONS: readonly (string | null)[] = ["Produce", "SaslHandshake", "SaslAuthenticate", null];

export const listProblems = ({ errors }: Application): ApplicationError[] => errors.filter((error) => error.isProblem);

/**
 * Returns whether the client is Weir's own CLI or console, and so is hidden from the list of applications. It returns false if that client
 * has produced records, or has failed to produce or to log in.
 */
export function isTool(application: Application): boolean {
  return (
    TOOL_CLIENT_IDS.includes(application.clientId) &&
    application.topics.every(({ producedBytes }) => producedBytes === null) &&
    !listProblems(application).some(({ api }) => APIS_OF_APPLICATIONS.includes(api))
  );
}

/**
 * Merges the brokers' reports into one entry for each application. Those with problems come first, and then those with hints. Ties are
 * sorted by name, so that the order is stable.
 */
export function addApplications(reported: readonly ApplicationFields[], nowMs: number): Application[] {
  const rankOf = (application: Application): number => (listProblems(application).length > 0 ? 0 : application.hints.length > 0 ? 1 : 2);
  const nameOf = ({ clientId, principal, id }: Application): string => [clientId, principal, id].join("\0");
  return Array.from(Map.groupBy(reported, toApplicationId), ([id, parts]) => addParts(id, sortLatestFirst(parts), nowMs))
    .map((application) => ({ application, key: rankOf(application) + nameOf(application) }))
    .sort((left, right) => (left.key < right.key ? -1 : 1))
    .map(({ application }) => application);
}

/**
 * Adds a reason and a remedy to an application's transaction errors that the reporting broker could not explain. `aborts` has the
 * transaction aborts that the coordinators have reported. An error gets the explanation of the abort with the same transactional id and
 * producer epoch.
 */
export function explainByAborts(application: ApplicationFields, aborts: readonly AbortFields[]): ApplicationFields {
  const errors = application.errors.map(({ unexplainedEpoch, ...error }) => {
    const abort = aborts.find((each) => each.producerEpoch === unexplainedEpoch && each.transactionalId === error.transactionalId);
    return abort === undefined ? error : { ...error, reason: abort.reason, remedy: abort.remedy };
  });
  return { ...application, errors };
}

/**
 * Merges the brokers' reports about one application. `parts` has one report from each broker, sorted so that the broker that has seen the
 * application last comes first.
 */
function addParts(id: string, parts: readonly ApplicationFields[], nowMs: number): Application {
  const { principal, clientId, lastMs } = parts[0]!;
  const unite = (
    list: "software" | "addresses" | "listeners" | "zones" | "groups" | "transactionalIds" | "givenAddresses" | "createdTopics",
  ): string[] => [...new Set(parts.flatMap((part) => part[list] ?? []))];
  const [topics, errors, hints] = [
    parts.flatMap((part) => part.topics),
    parts.flatMap((part) => part.errors),
    parts.flatMap((part) => part.hints),
  ];
  const givenAddresses = parts.every((part) => part.givenAddresses !== undefined) ? unite("givenAddresses") : [];
  const kindOf = ({ api, error, topic, group, transactionalId, isRoutine }: ClientErrorFields): string =>
    JSON.stringify([api, error, topic, group, transactionalId, isRoutine]);
  return {
    id,
    principal,
    clientId,
    software: unite("software"),
    addresses: unite("addresses"),
    listeners: unite("listeners"),
    zones: unite("zones"),
    connections: sum(parts, ({ connections }) => connections),
    firstMs: Math.min(...parts.map(({ firstMs }) => firstMs)),
    lastMs,
    rates: {
      producedBytes: sum(parts, ({ rates }) => rates.producedBytes),
      fetchedBytes: sum(parts, ({ rates }) => rates.fetchedBytes),
      requests: sum(parts, ({ rates }) => rates.requests),
    },
    // The maximum is used, because quotas apply at each broker separately, and one broker that throttles is enough to slow the application.
    throttledShare: Math.max(...parts.map(({ throttledShare }) => throttledShare)),
    topics: Array.from(Map.groupBy(topics, ({ name }) => name).values(), addTopics).sort((left, right) =>
      left.name < right.name ? -1 : 1,
    ),
    errors: Array.from(Map.groupBy(sortLatestFirst(errors), kindOf).values(), (same) => addErrors(same, nowMs)),
    hints: Array.from(Map.groupBy(hints, ({ name }) => name).values(), (same) => same[0]!),
    groups: unite("groups").sort(),
    transactionalIds: unite("transactionalIds").sort(),
    ...(givenAddresses.length > 0 && { givenAddresses }),
    createdTopics: unite("createdTopics").sort(),
    ...(parts.every((part) => part.newProducers !== undefined) && { newProducers: sum(parts, (part) => part.newProducers!) }),
    ...(parts.every((part) => part.steps !== undefined) && { steps: addSteps(parts.map((part) => part.steps!)) }),
  };
}

function addSteps(parts: readonly ClientTrendFields[]): ClientTrendFields {
  const add = (name: keyof ClientTrendFields): number[] =>
    combineSteps(
      parts.map((part) => part[name]),
      0,
      name === "throttledShare" ? Math.max : undefined,
    );
  return Object.fromEntries(TREND_NAMES.map((name) => [name, add(name)])) as Record<keyof ClientTrendFields, number[]>;
}

function addTopics(same: readonly ClientTopic[]): ClientTopic {
  const add = (rate: "producedBytes" | "fetchedBytes"): number | null =>
    same.every((topic) => topic[rate] === null) ? null : sum(same, (topic) => topic[rate] ?? 0);
  const lastMs = Math.max(...same.map((topic) => topic.lastMs));
  return { name: same[0]!.name, producedBytes: add("producedBytes"), fetchedBytes: add("fetchedBytes"), lastMs };
}

/** Merges the brokers' counts of one kind of error of an application. `same` must be sorted with the most recent error first. */
function addErrors(same: readonly ClientErrorFields[], nowMs: number): ApplicationError {
  const { steps: _, ...latest } = same[0]!;
  const steps = same.every((error) => error.steps !== undefined) && { steps: combineSteps(same.map((error) => error.steps!)) };
  const firstMs = Math.min(...same.map((error) => error.firstMs));
  return { ...latest, ...steps, count: sum(same, ({ count }) => count), firstMs, isProblem: isProblem(latest, nowMs) };
}

function sortLatestFirst<Item extends { readonly lastMs: number }>(items: readonly Item[]): Item[] {
  return items.toSorted((left, right) => right.lastMs - left.lastMs);
}

function sum<Item>(items: readonly Item[], amountOf: (item: Item) => number): number {
  return items.reduce((total, item) => total + amountOf(item), 0);
}
