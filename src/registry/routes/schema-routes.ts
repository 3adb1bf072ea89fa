/** The schema registry's routes below /schemas, which find a schema by its id or GUID, and /contexts. */
import { OTHER_TENANT } from "../../protocol/name-prefix.ts";
import { SCHEMA_TYPES } from "../../schema/schema.ts";
import { DEFAULT_CONTEXT, getContext, qualify, splitSubject, toContext } from "../../schema/subject-names.ts";
import { OUTSIDE } from "../../security/tenants/shared-topics.ts";
import { quote, RegistryError } from "../registry-error.ts";
import type { Version } from "../state/registry-state.ts";
import { followAlias } from "../state/settings.ts";
import { RULE_LISTS } from "../state/stored-records.ts";
import { isNamedAfterTopic } from "../tenant-subjects.ts";
import { findReadingRight, isLive } from "../work/asked.ts";
import { listRules } from "../work/contracts.ts";
import { deleteContext, deleteTenantSettings } from "../work/deletion.ts";
import { getFlag, getText, type RouteRequest, type Routes, Written, writeList } from "./route.ts";
import { formatText, readDeletedFilter, readPrefixFilter, showAsAsked, showSubject, showVersion } from "./show-schema.ts";

interface Found {
  /** The subject versions that have the requested id or GUID. They all have the same schema. */
  readonly versions: readonly Version[];
  /** The one of `versions` that is shown in the response. The caller is allowed to read it. */
  readonly first: Version;
  /**
   * The subject whose ACLs let the caller read the schema. Other brokers may cache the response for that subject's readers, until any
   * schema is permanently deleted. The field is undefined if something else could change the response, which must then not be cached.
   */
  readonly lastingBy: string | undefined;
}

/**
 * Finds the schema whose id is in the request's path. The query parameter `subject` selects the schema context to search. If the parameter
 * names no context, any context that has that subject is searched.
 */
function findById(request: RouteRequest): Found {
  const { state, parameter, names } = request;
  const all = /^\d{1,10}$/.test(parameter) ? state.findById(Number(parameter)) : [];
  const named = getText(request, "subject") ?? "";
  const meant = names.read(named, state, request.context);
  const namesContext = request.namesContext || named.startsWith(":.");
  const tenant = names.member ?? (namesContext ? undefined : names.findTenant(meant));
  if (names.isOfOwner(meant) || (names.isOutside(meant) && named.startsWith(OTHER_TENANT))) return findShared(request, all, meant);
  if (names.owners.length > 0) return findForReader(request, all, meant);
  if (tenant !== undefined) return findForTenant(request, all, tenant, meant);
  const inContext = (context: string): readonly Version[] => all.filter(({ subject }) => getContext(subject) === context);
  const versions = inContext(getContext(qualify(named, request.context)));
  const hasName = ({ subject }: Version): boolean => named === "" || splitSubject(subject).name === splitSubject(named).name;
  // Search the other contexts only if this one lacks the subject. Imported contexts may each use this id for a different schema.
  const maySearch = !versions.some(hasName) && !namesContext;
  const other = maySearch ? all.find((each) => hasName(each) && (named === "" || !names.isInTenantContext(each.subject))) : undefined;
  if (other === undefined) return expectReadable(request, versions, hasName);
  return { ...expectReadable(request, inContext(getContext(other.subject)), hasName), lastingBy: undefined };
}

/**
 * Looks up a schema id for a request that concerns one tenant. The tenant's own users find only the tenant's schemas. Other callers, such
 * as operators, also find schemas that belong to no tenant, because they may use such schemas for records in the tenant's topics.
 */
function findForTenant(request: RouteRequest, all: readonly Version[], tenant: string, meant: string): Found {
  const { names } = request;
  const own = all.filter((each) => names.findTenantOfVersion(each) === tenant);
  const usable = own.length > 0 || names.member !== undefined ? own : all.filter((each) => names.findTenantOfVersion(each) === undefined);
  // The id exists only in another tenant. The response is 403 and not 404, because after a 404 clients repeat the look-up without the
  // subject, and could then get that other tenant's schema.
  if (usable.length === 0 && all.length > 0 && names.member === undefined) {
    throw new RegistryError("FORBIDDEN", `Schema ${request.parameter} belongs to another tenant than subject ${quote(meant)}.`);
  }
  const isMeant = ({ subject }: Version): boolean => subject === meant;
  const first = usable.find(isMeant) ?? usable.find(({ subject }) => names.isInTenantContext(subject)) ?? usable[0];
  const versions = usable.filter(({ subject }) => getContext(subject) === getContext(first!.subject));
  const found = expectReadable(request, versions, isMeant);
  return own.length > 0 ? found : { ...found, lastingBy: undefined };
}

const isShared = (request: RouteRequest, version: Version): boolean =>
  request.names.isOfOwner(version.subject) && findReadingRight(request, [version]) !== undefined;

/**
 * Finds the schema for a record of a topic that another tenant shares with the caller. If there is none, the status is 403 and not 404.
 * After a 404, a client would ask again without the subject, and might get its own tenant's schema with that id.
 */
function findShared(request: RouteRequest, all: readonly Version[], meant: string): Found {
  const { names, parameter } = request;
  const ofOwner = all.filter((each) => names.findTenantOfVersion(each) === names.findTenant(meant));
  const exact = ofOwner.filter(({ subject }) => subject === meant);
  const versions = (exact.length > 0 ? exact : ofOwner).filter((version) => isShared(request, version));
  if (versions.length > 0) return expectReadable(request, versions, () => true);
  const remedy = "The topic's owner must share the topic, and the schema's subject if that is not named after the topic.";
  throw new RegistryError("FORBIDDEN", `Schema ${quote(parameter)} is not shared with the tenant ${names.member}. ${remedy}`);
}

/** Returns whether the caller may read `version` because another tenant has shared its topic, and the caller's tenant has accepted that. */
function isAccepted(request: RouteRequest, version: Version): boolean {
  const subject = request.names.isOfOwner(version.subject) ? findReadingRight(request, [version]) : undefined;
  return subject !== undefined && request.names.isAccepted(subject);
}

/**
 * Looks up a schema id for a user whose tenant can also read topics that other tenants share with it.
 *
 * Imported schemas keep their ids, so one id may stand for one schema in the user's tenant and for another in a sharing tenant. Only the
 * request's subject tells which is meant. If the request has no subject, an ambiguous id gets status 403.
 *
 * In a sharing tenant, the search covers the subjects of the shared topics. It also covers subjects of RecordNameStrategy, because records
 * in a shared topic may use them. A topic that is only offered counts too, because the user can read it already.
 */
function findForReader(request: RouteRequest, all: readonly Version[], meant: string): Found {
  const { names, parameter } = request;
  const own = all.filter(({ subject }) => !names.isOutside(subject));
  if (own.some(({ subject }) => subject === meant)) return findForTenant(request, own, names.member!, meant);
  const shared = all.filter((each) => isShared(request, each));
  const ofRecords = all.filter(
    (each) => !isNamedAfterTopic(each.subject) && names.owners.includes(names.findTenantOfVersion(each) ?? OUTSIDE),
  );
  const first = own[0] ?? shared[0];
  // Two versions count as the same schema if their content is equal. If they have references, they must also be in the same context,
  // because an equal reference can name different schemas in two contexts.
  const isSame = ({ subject, content }: Version): boolean =>
    Bun.deepEquals(content, first!.content) && (content.references.length === 0 || getContext(subject) === getContext(first!.subject));
  if (first !== undefined && ![...shared, ...ofRecords].every(isSame)) {
    const cause = `The id ${parameter} stands for different schemas in the tenant ${names.member} and in the topics that are shared with it.`;
    const remedy =
      "Send the record's subject in the parameter subject, as current deserializers do with TopicNameStrategy, or use GUIDs. If you need no shared topic, ask its owner to revoke the grant.";
    throw new RegistryError("FORBIDDEN", `${cause} ${remedy}`);
  }
  const found = own.length > 0 ? findForTenant(request, own, names.member!, meant) : expectReadable(request, shared, () => true);
  return { ...found, lastingBy: undefined };
}

/**
 * Finds the schema whose GUID is in the request's path. A tenant's user finds the tenant's schemas, and the schemas of topics that other
 * tenants share with it. Shared topics that the tenant has not accepted yet count only if the caller could otherwise not read the schema.
 */
function findByGuid(request: RouteRequest): Found {
  const all = request.state.findByGuid(request.parameter.toLowerCase());
  const isOwn = ({ subject }: Version): boolean => !request.names.isOutside(subject);
  const asked = all.filter((each) => isOwn(each) || isAccepted(request, each));
  const isEnough = request.names.owners.length === 0 || findReadingRight(request, asked) !== undefined;
  return expectReadable(request, isEnough ? asked : all.filter((each) => isOwn(each) || isShared(request, each)), () => true);
}

function expectReadable(request: RouteRequest, all: readonly Version[], isPreferred: (version: Version) => boolean): Found {
  const name = /^[\w-]{1,40}$/.test(request.parameter) ? request.parameter : quote(request.parameter);
  const [first] = all;
  if (first === undefined) throw new RegistryError("SCHEMA_NOT_FOUND", `Schema ${name} not found`);
  // Keep only the versions with the same schema as the first, because another registry may have given one id to different schemas.
  const versions = all.filter(({ digest, content }) => digest === first.digest || Bun.deepEquals(content, first.content));
  const rank = (version: Version): number => 2 * Number(isPreferred(version)) + Number(isLive(version));
  for (const version of versions.sort((left, right) => rank(right) - rank(left))) {
    const lastingBy = findReadingRight(request, [version]);
    if (lastingBy !== undefined) return { versions: all, first: version, lastingBy };
  }
  request.permissions.demand("read", first.subject, `schema ${name}`);
  return { versions: all, first, lastingBy: undefined };
}

/** Builds the response to a look-up by id or GUID. `where` has further fields of the response. */
async function writeSchema(request: RouteRequest, { first, lastingBy }: Found, where: object): Promise<Written> {
  const shown = { ...where, ...(await showAsAsked(request, first)) };
  if (getFlag(request, "fetchMaxId")) return new Written(JSON.stringify({ ...shown, maxId: findHighestId(request) }));
  return new Written(JSON.stringify(shown), lastingBy);
}

function findHighestId({ state, names }: RouteRequest): number {
  if (names.member === undefined) return state.highestId;
  const own = state.listSubjects().flatMap((subject) => (names.isOutside(subject) ? [] : state.getVersions(subject)));
  return own.reduce((highest, { id }) => Math.max(highest, id), 0);
}

/** Returns the subject versions that have the requested schema id, as far as the caller may list their subjects. */
function listUses(request: RouteRequest): readonly Version[] {
  const isWanted = readDeletedFilter(request);
  return findById(request).versions.filter(({ subject, isDeleted }) => isWanted(isDeleted) && request.permissions.may("list", subject));
}

function listSchemas(request: RouteRequest): Promise<Written> {
  const { state, permissions } = request;
  const [hasPrefix, isWanted, isLatestOnly] = [readPrefixFilter(request), readDeletedFilter(request), getFlag(request, "latestOnly")];
  const ruleType = getText(request, "ruleType");
  const hasRule = ({ content }: Version): boolean =>
    ruleType === undefined || RULE_LISTS.some((list) => listRules(content.ruleSet, list).some(({ type }) => type === ruleType));
  const configured = getFlag(request, "aliases") ? state.listScopes("CONFIG") : [];
  const allAliases = configured.filter((each) => followAlias(state, each) !== each && permissions.may("list", each));
  const aliasesBySubject = Map.groupBy(allAliases, (alias) => followAlias(state, alias));
  return writeList(request, state.listSubjects(), (subject) => {
    const aliases = aliasesBySubject.get(subject);
    if (!(hasPrefix(subject) || aliases?.some(hasPrefix)) || !permissions.may("read", subject)) return [];
    const versions = state.getVersions(subject).filter(({ isDeleted }) => isWanted(isDeleted));
    const shown = aliases?.map((alias) => showSubject(request, alias));
    return versions
      .slice(isLatestOnly ? -1 : 0)
      .flatMap((each) => (hasRule(each) ? { ...showVersion(request, each), aliases: shown } : []));
  });
}

function listContexts(request: RouteRequest): Promise<Written> {
  const { home } = request.names;
  const shown = new Set([DEFAULT_CONTEXT, home]);
  const prefix = getText(request, "contextPrefix") ?? "";
  // The empty subject "" stands for the caller's own schema context, which always exists.
  return writeList(request, ["", ...request.state.listSubjects()], (subject) => {
    const context = subject === "" || request.names.isOutside(subject) ? home : getContext(subject);
    if (subject !== "" && (shown.has(context) || !request.permissions.may("list", subject))) return [];
    shown.add(context);
    return context.startsWith(prefix) || context.startsWith(`.${prefix}`) ? [context] : [];
  });
}

export const SCHEMA_ROUTES: Routes = {
  "GET /schemas": listSchemas,
  "GET /schemas/types": () => SCHEMA_TYPES,
  "GET /schemas/ids/:id": (request) => {
    const found = findById(request);
    const { subject, version, guid } = found.first;
    return writeSchema(request, found, { subject: showSubject(request, subject), version, guid });
  },
  "GET /schemas/ids/:id/schema": async (request) => {
    const { first, lastingBy } = findById(request);
    return new Written(await formatText(request, first), lastingBy);
  },
  "GET /schemas/ids/:id/subjects": (request) =>
    writeList(request, [...new Set(listUses(request).map(({ subject }) => subject))], (subject) => [showSubject(request, subject)]),
  "GET /schemas/ids/:id/versions": (request) =>
    writeList(request, listUses(request), ({ subject, version }) => [{ subject: showSubject(request, subject), version }]),
  "GET /schemas/guids/:guid": (request) => writeSchema(request, findByGuid(request), { guid: request.parameter.toLowerCase() }),
  "GET /schemas/guids/:guid/ids": (request) => {
    const versions = findByGuid(request).versions.filter((each) => findReadingRight(request, [each]) !== undefined);
    const ids = new Map(versions.map(({ subject, id }) => [`${id} ${getContext(subject)}`, { context: getContext(subject), id }]));
    return [...ids.values()];
  },
  "GET /contexts": listContexts,
  "DELETE /contexts/:context": (request) => {
    const context = toContext(request.parameter);
    // The parameter `recursive` also deletes the settings of the context's subjects. It is honoured only from a broker, which sends it when
    // a tenant is deleted.
    const isOfTenant = request.permissions.isBroker && getFlag(request, "recursive");
    return isOfTenant ? deleteTenantSettings(request, context.slice(1)) : deleteContext(request, context);
  },
};
