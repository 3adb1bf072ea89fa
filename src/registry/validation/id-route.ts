/**
 * The internal routes with which brokers ask the schema registry about a topic's schemas. Clients cannot use them.
 *
 * `GET /validation/ID?topic=T&part=value&strategy=TopicNameStrategy` asks whether a topic accepts a schema id. If it does not, the response
 * has `refusal`, a text for the producer. That text names only the expected subject, because the producer may have no permission to learn
 * of other subjects, or of the names in the schema.
 *
 * `GET /validation/ID/source`, with the same parameters, gets the schema itself, for Iceberg tables and for `weir.schema.check`. The
 * response has `source`, or is the error 40403.
 * - Soft-deleted versions are found too, because old records have their ids.
 * - The subjects TOPIC-PART and TOPIC-RECORDNAME are accepted with any strategy.
 * - The ID "latest" stands for the latest version of TOPIC-PART, if that is a JSON Schema.
 * - `weir.schema.check` adds `check=true`. The response then lacks `source` if the schema's rules encrypt the values, which therefore
 *   cannot be checked.
 *
 * `GET /validation/chosen/source` gets the schema that a topic's settings name. Its parameters are `topic`, and the `schema` and `message`
 * of those settings. The response also has `chosen`. An alias is not followed, because the permission was checked only for the subject that
 * the setting names.
 *
 * A tenant's topic has its subjects in the tenant's context, under the topic's name without the tenant's prefix. Subjects of the default
 * context count too if they begin with the topic's full name. No topic gets the schema of another tenant, not even by an alias.
 */
import { toTenantPrefix } from "../../metadata/maps/tenants.ts";
import { pickMessage } from "../../schema/chosen-schema.ts";
import type { SchemaSource } from "../../schema/schema.ts";
import { DEFAULT_CONTEXT, qualify, trySplitVersion } from "../../schema/subject-names.ts";
import { quote, RegistryError } from "../registry-error.ts";
import { getFlag, getText, type RouteRequest, type Routes } from "../routes/route.ts";
import type { Version } from "../state/registry-state.ts";
import { followAlias } from "../state/settings.ts";
import { toTenantContext } from "../tenant-subjects.ts";
import { isLive } from "../work/asked.ts";
import { listRules } from "../work/contracts.ts";
import { askDecoder, toSource } from "../work/sources.ts";

interface Question {
  readonly part: string | undefined;
  readonly strategy: string | undefined;
  /**
   * The possible beginnings of the topic's subjects, such as "orders-". They are followed by "key", "value" or a record's name. The first
   * one is preferred, and is named in rejections.
   */
  readonly prefixes: readonly string[];
  /**
   * With RecordNameStrategy, the expected subject is this prefix followed by the record's name. It is a tenant's context such as ":.shop:",
   * or "".
   */
  readonly scope: string;
  isUsable(version: Version): boolean;
}

function findVersions({ state, parameter }: RouteRequest, { isUsable }: Question): readonly Version[] {
  return (/^\d+$/.test(parameter) ? state.findById(Number(parameter)) : state.findByGuid(parameter)).filter(isUsable);
}

const resolve = ({ state }: RouteRequest, subject: string): string => followAlias(state, qualify(subject, DEFAULT_CONTEXT));

function findUnder(request: RouteRequest, versions: readonly Version[], subjects: readonly string[]): Version | undefined {
  const bySubject = Map.groupBy(versions, ({ subject }) => subject);
  return subjects.map((subject) => bySubject.get(resolve(request, subject))?.[0]).find(Boolean);
}

/** Returns the full names of the schema's records. An imported schema may not parse, and the list is then empty. */
async function listNames({ state, getDecoder }: RouteRequest, { subject, content }: Version): Promise<readonly string[]> {
  try {
    return await askDecoder(getDecoder().listNames(toSource(state, subject, content)));
  } catch (error) {
    if (error instanceof RegistryError) return [];
    throw error;
  }
}

/** Finds the schema version whose subject consists of one of the `prefixes` and the name of a record type in that schema. */
async function findByName(request: RouteRequest, versions: readonly Version[], prefixes: readonly string[]): Promise<Version | undefined> {
  // Check each distinct schema separately, because one id may stand for a different schema in each context.
  for (const same of Map.groupBy(versions, ({ digest }) => digest).values()) {
    const subjects = (await listNames(request, same[0]!)).flatMap((name) => prefixes.map((prefix) => prefix + name));
    const found = findUnder(request, same, subjects);
    if (found !== undefined) return found;
  }
  return undefined;
}

function readQuestion(request: RouteRequest): Question {
  if (!request.permissions.isBroker) throw new RegistryError("NO_SUCH_ROUTE", "HTTP 404 Not Found");
  const [topic = "", part, strategy] = ["topic", "part", "strategy"].map((name) => getText(request, name));
  const tenant = request.names.findTenantOfTopic(topic);
  const isUsable = (version: Version): boolean => [undefined, tenant].includes(request.names.findTenantOfVersion(version));
  if (tenant === undefined) return { part, strategy, prefixes: [`${topic}-`], scope: "", isUsable };
  const scope = qualify("", toTenantContext(tenant));
  return { part, strategy, prefixes: [`${scope}${topic.slice(toTenantPrefix(tenant).length)}-`, `${topic}-`], scope, isUsable };
}

async function judgeId(request: RouteRequest): Promise<{ readonly refusal?: string }> {
  const question = readQuestion(request);
  const { part, strategy, prefixes, scope } = question;
  const versions = findVersions(request, question).filter(isLive);
  const refuse = (where: string) => ({ refusal: `Schema id ${request.parameter} of the ${part} is not registered under ${where}.` });
  if (strategy === "TopicNameStrategy") {
    const subjects = prefixes.map((prefix) => prefix + part);
    return findUnder(request, versions, subjects) === undefined ? refuse(`subject ${quote(subjects[0]!)}`) : {};
  }
  const starts = strategy === "TopicRecordNameStrategy" ? prefixes : [scope];
  if ((await findByName(request, versions, starts)) !== undefined) return {};
  return refuse(`subject ${quote(`${starts[0]}NAME`)}, where NAME is the full name of its record (${strategy})`);
}

async function showChosen(request: RouteRequest) {
  const { state, names } = request;
  const [topic = "", schema = "", message] = ["topic", "schema", "message"].map((name) => getText(request, name));
  const { subject: written = schema, version: number = "latest" } = trySplitVersion(schema) ?? {};
  const subject = names.readForTopic(topic, written, state);
  const versions = subject === undefined ? [] : state.getVersions(subject);
  const found = number === "latest" ? versions.findLast(isLive) : versions.find(({ version }) => version === number);
  const missing = (text: string) => new RegistryError("SCHEMA_NOT_FOUND", text);
  if (found === undefined) throw missing(`Subject ${quote(written)} has no version${number === "latest" ? "" : ` ${number}`}.`);
  const name = `Version ${found.version} of ${quote(written)}`;
  const source = toSource(state, found.subject, found.content);
  if (source.type !== "PROTOBUF" && message) throw missing(`Only Protobuf has messages. ${name} is ${source.type}.`);
  if (source.type !== "PROTOBUF") return { source, chosen: { name } };
  const picked = pickMessage(await listNames(request, found), message || undefined);
  if ("problem" in picked) throw missing(`${name} ${picked.problem}.`);
  return { source, chosen: { name, message: picked.name } };
}

/**
 * Returns whether the schema has an enabled rule that makes its values unreadable for the broker. That is a rule that encrypts fields, or
 * any encoding rule, because each of those replaces the payload.
 */
function isEncrypted({ content: { ruleSet } }: Version): boolean {
  const onFields = listRules(ruleSet, "domainRules").filter(({ type }) => String(type).toUpperCase().startsWith("ENCRYPT"));
  return [...onFields, ...listRules(ruleSet, "encodingRules")].some(({ disabled }) => disabled !== true);
}

async function showSource(request: RouteRequest): Promise<{ readonly source?: SchemaSource }> {
  const question = readQuestion(request);
  if (request.parameter === "chosen") return showChosen(request);
  const { part, strategy, prefixes, scope, isUsable } = question;
  const { state, parameter } = request;
  const subjects = prefixes.map((prefix) => prefix + part);
  const subject = subjects[0]!;
  const show = (version: Version) => ({ source: toSource(state, version.subject, version.content) });
  if (parameter === "latest") {
    const latest = subjects.map((each) => state.getVersions(resolve(request, each)).filter(isUsable).findLast(isLive)).find(Boolean);
    if (latest?.content.type === "JSON") return show(latest);
    throw new RegistryError("SCHEMA_NOT_FOUND", `Subject ${quote(subject)} has no JSON Schema.`);
  }
  const versions = findVersions(request, question);
  const isByRecord = strategy === "RecordNameStrategy";
  const found =
    findUnder(request, versions, subjects) ?? (await findByName(request, versions, [...prefixes, ...(isByRecord ? [scope] : [])]));
  const isForCheck = getFlag(request, "check");
  if (found !== undefined) return isForCheck && isEncrypted(found) ? {} : show(found);
  const where = `${quote(subject)}${isByRecord ? `, '${scope}NAME'` : ""} or ${quote(`${prefixes[0]}NAME`)}, where NAME is the full name of its record`;
  const rebuild = isForCheck ? "" : ", and rebuild the table with `weir table drop`";
  const remedy = isByRecord
    ? ""
    : ` If its subject is NAME, set confluent.${part}.subject.name.strategy=RecordNameStrategy for the topic${rebuild}.`;
  throw new RegistryError("SCHEMA_NOT_FOUND", `Schema id ${parameter} of the ${part} is not registered under ${where}.${remedy}`);
}

export const VALIDATION_ROUTES: Routes = { "GET /validation/:id": judgeId, "GET /validation/:id/source": showSource };
