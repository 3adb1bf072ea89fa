/**
 * Reports this broker's client applications to `weir cluster clients` and the console.
 *
 * A user with DESCRIBE on the cluster sees all applications. A tenant's administrator sees those of the tenant's users. Every user sees its
 * own. A failed login is listed under the user name that was tried, because that user must fix the password or learn of the attempt.
 *
 * Topics, groups and transactional ids that the requester may not describe are removed before the request's filters apply, so a filter
 * cannot reveal them. ACL denials are not logged.
 */

import { tryReadMemberTenant, tryReadTenantName } from "../../config/topics/tenant-names.ts";
import {
  type ApplicationFields,
  type ApplicationName,
  CLIENTS_CALL,
  type ClientErrorFields,
  type ClientsAnswer,
  type ClientsRequest,
  isNamed,
  isProblem,
  toNameFilter,
} from "../../protocol/clients/clients-report.ts";
import type { RequestContext } from "../handler.ts";
import { isAllowed, isAllowedOnCluster, PERMISSIONS, type Right } from "../permissions.ts";
import type { ApiServices } from "../services.ts";
import type { OwnService } from "./own-service.ts";

type Services = Pick<ApiServices, "applications" | "authorizer" | "clock" | "tenants">;

/** The maximum length of the response's JSON. An application without errors takes about 500 characters. */
export const ANSWER_CHARACTERS_MAX = 1_000_000;
const ABORTS_MAX = 50;
const HIDDEN_REASON = "the reason names a topic, group or transactional id that you may not describe";

/** Returns whether the requester may describe a resource. It returns true for a null name, which means that there is no resource. */
type MayDescribe = (right: Right, name: string | null) => boolean;

export const CLIENTS_SERVICE: OwnService<Services, ClientsRequest, ClientsAnswer> = {
  call: CLIENTS_CALL,
  permission: "per-resource",
  isBare: true,
  answer(services, request, context) {
    const report = services.applications.report(request);
    const seesAll = isAllowedOnCluster(services, context, PERMISSIONS[60].reports, true);
    const mayDescribe: MayDescribe = (right, name) => name === null || isAllowed(services, context, right, name, true);
    const nowMs = services.clock.wallMs();
    const isFailing = ({ errors }: ApplicationFields): boolean => errors.some((error) => isProblem(error, nowMs));
    const wanted = (seesAll ? report.applications : pickOwn(services, context, report.applications))
      .filter((application) => isNamed(application, request) && (request.isFailing !== true || isFailing(application)))
      .map((application) => hideNames(application, mayDescribe))
      .filter((application) => request.topic === undefined || hasTopic(application, request.topic))
      .filter(toNameFilter(request) ?? (() => true))
      .sort((left, right) => Number(isFailing(right)) - Number(isFailing(left)) || right.lastMs - left.lastMs);
    const applications = takeFitting(wanted);
    const aborts = report.aborts
      ?.filter(({ transactionalId }) => mayDescribe(PERMISSIONS[65].transaction, transactionalId))
      .slice(0, ABORTS_MAX);
    const answer = { applications, aborts, omittedCount: wanted.length - applications.length };
    return seesAll ? { ...answer, forgottenCount: report.forgottenCount } : { ...answer, forgottenCount: 0, isRestricted: true };
  },
};

/** Returns a function that says whether the requester may see all details of an application. */
export function getApplicationVisibility(
  services: Pick<Services, "authorizer">,
  context: RequestContext,
): (application: ApplicationName) => boolean {
  if (isAllowedOnCluster(services, context, PERMISSIONS[60].reports, true)) return () => true;
  const { connection } = context;
  const administered = new Set<string | undefined>(services.authorizer.listAdministered(connection).map(({ name }) => name));
  return ({ principal }) => principal !== null && (principal === connection.principal || administered.has(tryReadMemberTenant(principal)));
}

function pickOwn(services: Services, context: RequestContext, all: readonly ApplicationFields[]): ApplicationFields[] {
  const administered = new Set<string | undefined>(services.authorizer.listAdministered(context.connection).map(({ name }) => name));
  const maySee = getApplicationVisibility(services, context);
  return all.flatMap((application) => {
    if (application.principal === null) return [];
    const tenant = tryReadMemberTenant(application.principal);
    if (maySee(application)) return application;
    const topics = application.topics.filter(
      ({ name }) => administered.has(tryReadTenantName(name)) && services.tenants.isSharedWith(tenant, name),
    );
    return topics.length === 0 ? [] : showReader(application, topics);
  });
}

/**
 * Describes another tenant's application to the owner of the shared topics that it reads. The owner sees only who reads those topics and
 * how much, and nothing else that the application does.
 */
function showReader(
  { principal, clientId, software, firstMs, connections }: ApplicationFields,
  topics: ApplicationFields["topics"],
): ApplicationFields {
  const rates = { producedBytes: 0, fetchedBytes: topics.reduce((sum, topic) => sum + (topic.fetchedBytes ?? 0), 0), requests: 0 };
  const lastMs = Math.max(...topics.map((topic) => topic.lastMs));
  const hidden = { addresses: [], listeners: [], zones: [], throttledShare: 0, errors: [], hints: [], groups: [], transactionalIds: [] };
  return { principal, clientId, software, connections, firstMs, lastMs, rates, topics, ...hidden };
}

function hasTopic({ topics, errors }: ApplicationFields, wanted: string): boolean {
  return topics.some(({ name }) => name === wanted) || errors.some(({ topic }) => topic === wanted);
}

function hideNames(application: ApplicationFields, mayDescribe: MayDescribe): ApplicationFields {
  return {
    ...application,
    topics: application.topics.filter(({ name }) => mayDescribe(PERMISSIONS[60].topic, name)),
    errors: application.errors.map((error) => hideResources(error, mayDescribe)),
    createdTopics: application.createdTopics?.filter((name) => mayDescribe(PERMISSIONS[60].topic, name)),
    groups: application.groups?.filter((name) => mayDescribe(PERMISSIONS[60].group, name)),
    transactionalIds: application.transactionalIds?.filter((name) => mayDescribe(PERMISSIONS[65].transaction, name)),
  };
}

/**
 * Removes the topic, group and transactional id from an error if the requester may not describe them. The reason and the remedy go too,
 * because they may quote those names. The error code and the count stay.
 */
function hideResources(error: ClientErrorFields, mayDescribe: MayDescribe): ClientErrorFields {
  const topic = mayDescribe(PERMISSIONS[60].topic, error.topic) ? error.topic : null;
  const group = mayDescribe(PERMISSIONS[60].group, error.group) ? error.group : null;
  const transactionalId = mayDescribe(PERMISSIONS[65].transaction, error.transactionalId) ? error.transactionalId : null;
  if (topic === error.topic && group === error.group && transactionalId === error.transactionalId) return error;
  return { ...error, topic, group, transactionalId, reason: HIDDEN_REASON, remedy: null, unexplainedEpoch: undefined };
}

function takeFitting(applications: readonly ApplicationFields[]): readonly ApplicationFields[] {
  let characters = 0;
  for (const [index, application] of applications.entries()) {
    characters += JSON.stringify(application).length;
    if (characters > ANSWER_CHARACTERS_MAX) return applications.slice(0, index);
  }
  return applications;
}
