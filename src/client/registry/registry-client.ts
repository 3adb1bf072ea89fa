/**
 * A client for Confluent's schema registry REST API. Methods reject with a `Trouble` error, or with a `RegistryRefusal` if the registry
 * itself has responded with an error.
 * A *scope* is a subject, a context written as ":.NAME:", or "" for the whole registry.
 */
import { z } from "zod";
import type { JsonObject } from "../../base/text/json.ts";
import { mistake } from "../../base/trouble.ts";
import { type RegistryAnswer, RegistryErrorCodes, type RegistryRequest } from "../../protocol/registry-request.ts";
import type { SchemaId } from "../../schema/wire-format.ts";
import {
  AnyObject,
  type Problem,
  RegistryRefusal,
  readAnswer,
  type Schema,
  SchemaShape,
  type SubjectVersion,
  unlessRefused,
  VerdictShape,
  VersionShape,
} from "./answers.ts";

export type AskRegistry = (request: RegistryRequest) => Promise<RegistryAnswer>;
export type VersionName = number | "latest";

export interface Verdict {
  readonly isCompatible: boolean;
  /** The reasons why the schema is incompatible, as sentences. */
  readonly messages: readonly string[];
  /** The reasons why the schema is incompatible, as structured fields. Only Weir's registry sends them. */
  readonly problems: readonly Problem[];
}

export interface ListOptions {
  /** Only subjects that begin with this prefix are listed. Undefined selects all subjects of all contexts. */
  readonly prefix?: string | undefined;
  /** Whether to include soft-deleted entries. */
  readonly deleted?: boolean;
}

type Query = Readonly<Record<string, string | number | boolean | undefined>>;

const NAMES_OF_A_PAGE = 5_000;
const SCHEMAS_OF_A_PAGE = 1_000;
const NO_BODY = new Uint8Array();
const Names = z.array(z.string());
const Numbers = z.array(z.int());
const Versions = z.array(VersionShape);
const Uses = z.array(z.object({ subject: z.string(), version: z.int() }));
const Ids = z.array(z.object({ context: z.string(), id: z.int() }));
const Registered = z.object({ id: z.int(), version: z.int().nullish() });
const ModeShape = z.object({ mode: z.string() });

/** Returns ":.NAME:" for a subject of that context, and "" for one of the default context. */
export function getContextScope(subject: string): string {
  return /^:\.[^:]+:/.exec(subject)?.[0] ?? "";
}

/**
 * Returns the full name of the subject that a reference points to. A name without a context gets the context of `from`, the referring
 * subject.
 */
export function qualifyReference(from: string, subject: string): string {
  return subject.startsWith(":.") ? subject.replace(/^:\.:/, "") : getContextScope(from) + subject;
}

/**
 * Encodes a subject's name as one segment of a URL path. Throws if the name is empty, "." or "..", because the URL would then address
 * another resource. For example, `/subjects/../versions` is normalized to `/versions`.
 */
function toSegment(name: string): string {
  if (!/^\.{0,2}$/.test(name)) return encodeURIComponent(name.toWellFormed());
  throw mistake("invalid-subject", `"${name}" cannot be the name of a subject`);
}

const toSubjectPath = (subject: string): string => `/subjects/${toSegment(subject)}`;
const toScopePath = (kind: "config" | "mode", scope: string): string => (scope === "" ? `/${kind}` : `/${kind}/${toSegment(scope)}`);

/**
 * Returns the JSON body that sends a schema to a registry. Fields with default values are left out, because older registries reject fields
 * that they do not know.
 */
function toBody({ schemaType, schema, references, metadata, ruleSet }: Schema) {
  return {
    schema,
    schemaType: schemaType === "AVRO" ? undefined : schemaType,
    references: references.length === 0 ? undefined : references,
    metadata,
    ruleSet,
  };
}

export class RegistryClient {
  /** The registry's name in messages. */
  readonly name: string;
  readonly #ask: AskRegistry;

  constructor(ask: AskRegistry, name = "the schema registry") {
    this.#ask = ask;
    this.name = name;
  }

  listSubjects({ prefix, deleted }: ListOptions = {}): Promise<string[]> {
    return this.#list("/subjects", { subjectPrefix: prefix, deleted }, Names, NAMES_OF_A_PAGE, String);
  }

  /** Lists the registry's contexts. The default context is ".". */
  listContexts(): Promise<string[]> {
    return this.#list("/contexts", {}, Names, NAMES_OF_A_PAGE, String);
  }

  /** Lists the names of the cluster's tenants. This route is Weir's own, so other registries respond with 404. */
  listTenants(): Promise<string[]> {
    return this.#request("GET", "/v1/metadata/tenants", {}, Names);
  }

  /** Lists the schemas with their texts. Older registries respond with 404. */
  listSchemas({ prefix, deleted, latestOnly }: ListOptions & { readonly latestOnly?: boolean } = {}): Promise<SubjectVersion[]> {
    const query = { subjectPrefix: prefix, deleted, latestOnly };
    return this.#list("/schemas", query, Versions, SCHEMAS_OF_A_PAGE, ({ subject, version }) => `${version} ${subject}`);
  }

  async listVersions(subject: string, deleted = false): Promise<number[]> {
    return this.#list(`${toSubjectPath(subject)}/versions`, { deleted }, Numbers, NAMES_OF_A_PAGE, String);
  }

  async readVersion(subject: string, version: VersionName, deleted = false): Promise<SubjectVersion> {
    return this.#request("GET", `${toSubjectPath(subject)}/versions/${version}`, { deleted }, VersionShape);
  }

  /** Reads a schema by id or GUID. `subject` selects the context in which an id is looked up. */
  async readSchema(id: SchemaId, subject?: string): Promise<Schema> {
    if (typeof id === "string") return this.#request("GET", `/schemas/guids/${toSegment(id)}`, {}, SchemaShape);
    return this.#request("GET", `/schemas/ids/${id}`, { subject }, SchemaShape);
  }

  /** Lists the subjects and versions that use the schema with this id, including soft-deleted ones. */
  listUses(id: number, subject?: string): Promise<z.output<typeof Uses>> {
    return this.#request("GET", `/schemas/ids/${id}/versions`, { subject, deleted: true }, Uses);
  }

  async listIds(guid: string): Promise<z.output<typeof Ids>> {
    return this.#request("GET", `/schemas/guids/${toSegment(guid)}/ids`, {}, Ids);
  }

  /** The ids of the schemas that refer to the version. */
  async listReferrers(subject: string, version: VersionName): Promise<number[]> {
    return this.#request("GET", `${toSubjectPath(subject)}/versions/${version}/referencedby`, {}, Numbers);
  }

  /** Finds the version under which a subject has this schema. Returns undefined if the subject does not have it. */
  async lookUp(subject: string, schema: Schema, normalize = false): Promise<SubjectVersion | undefined> {
    return unlessRefused(this.#request("POST", toSubjectPath(subject), { normalize }, VersionShape, toBody(schema)), 404);
  }

  /**
   * Registers a schema under a subject, and returns its id and version. If the subject has the schema already, those of the existing
   * version are returned. Older registries return no version.
   */
  async register(subject: string, schema: Schema, normalize = false): Promise<{ readonly id: number; readonly version?: number }> {
    const { id, version } = await this.#request("POST", `${toSubjectPath(subject)}/versions`, { normalize }, Registered, toBody(schema));
    return version ? { id, version } : { id };
  }

  /** Registers a schema with a given id and version number. The subject must be in the mode IMPORT. */
  async importVersion(imported: SubjectVersion): Promise<void> {
    const { subject, version, id, guid } = imported;
    await this.#request("POST", `${toSubjectPath(subject)}/versions`, {}, Registered, { ...toBody(imported), id, version, guid });
  }

  /** Checks a schema's compatibility with `version`. Without `version`, it runs the same check as a registration would. */
  async check(subject: string, schema: Schema, version?: VersionName, normalize = false): Promise<Verdict> {
    const path = `/compatibility${toSubjectPath(subject)}/versions${version === undefined ? "" : `/${version}`}`;
    const answer = await this.#request("POST", path, { verbose: true, normalize }, VerdictShape, toBody(schema));
    return { isCompatible: answer.is_compatible, messages: answer.messages, problems: answer.problems };
  }

  /**
   * Deletes one version, or the whole subject if `version` is undefined, and returns the numbers of the deleted versions. A permanent
   * deletion works only after a soft deletion.
   */
  async delete(subject: string, version?: VersionName, permanent = false): Promise<number[]> {
    if (version === undefined) return this.#request("DELETE", toSubjectPath(subject), { permanent }, Numbers);
    return [await this.#request("DELETE", `${toSubjectPath(subject)}/versions/${version}`, { permanent }, z.int())];
  }

  /**
   * Reads the configuration of a scope: a subject, a context, or "" for the whole registry. Returns undefined if the scope has none of its
   * own. With `inherited`, it returns the effective configuration instead. The compatibility level is in the field `compatibilityLevel`.
   */
  async readConfig(scope: string, inherited = false): Promise<JsonObject | undefined> {
    const asked = this.#request("GET", toScopePath("config", scope), { defaultToGlobal: inherited }, AnyObject);
    const config = await (scope === "" ? asked : unlessRefused(asked, 404));
    return config && Object.fromEntries(Object.entries(config).filter(([, value]) => value !== null));
  }

  /**
   * Changes the configuration of a subject, a context or the whole registry. It takes the fields that `readConfig` returns. Fields that are
   * left out keep their values.
   */
  async setConfig(scope: string, { compatibilityLevel, ...rest }: JsonObject): Promise<void> {
    await this.#request("PUT", toScopePath("config", scope), {}, z.unknown(), { compatibility: compatibilityLevel, ...rest });
  }

  /**
   * Reads the mode of a subject, a context or the whole registry. Returns undefined if none is set on it, or if the registry does not
   * support modes.
   */
  async readMode(scope: string, inherited = false): Promise<string | undefined> {
    return (await unlessRefused(this.#request("GET", toScopePath("mode", scope), { defaultToGlobal: inherited }, ModeShape), 404))?.mode;
  }

  /**
   * Sets the mode, such as READONLY, of a subject, a context or the whole registry. With `force`, the mode IMPORT is set even where schemas
   * already exist.
   */
  async setMode(scope: string, mode: string, force = false): Promise<void> {
    await this.#request("PUT", toScopePath("mode", scope), { force }, z.unknown(), { mode });
  }

  /**
   * Removes the configuration or mode that is set on a subject, a context or the whole registry, so that the inherited one applies. It is
   * no error if none was set.
   */
  async reset(kind: "config" | "mode", scope: string): Promise<void> {
    await unlessRefused(this.#request("DELETE", toScopePath(kind, scope), {}, z.unknown()), 404);
  }

  /**
   * Reads all pages of a list, with the parameters `offset` and `limit`. A short page does not mean the end, because a registry may return
   * fewer items than requested, or ignore the parameters. So it continues until a page has no new items, or more than were requested.
   */
  async #list<Item>(path: string, query: Query, shape: z.ZodType<Item[]>, mostItems: number, getKey: (item: Item) => string) {
    const items = new Map<string, Item>();
    let [offset, limit] = [0, mostItems];
    for (;;) {
      try {
        const page = await this.#request("GET", path, { ...query, offset, limit }, shape);
        const before = items.size;
        for (const item of page) items.set(getKey(item), item);
        if (items.size === before || page.length > limit) return [...items.values()];
        offset += page.length;
        limit = Math.min(mostItems, limit * 2);
      } catch (error) {
        if (!(error instanceof RegistryRefusal) || error.errorCode !== RegistryErrorCodes.TOO_LARGE || limit === 1) throw error;
        limit = Math.ceil(limit / 8);
      }
    }
  }

  async #request<Shape extends z.ZodType>(method: string, path: string, query: Query, shape: Shape, body?: object) {
    const parameters = Object.entries(query).flatMap(([name, value]) =>
      value === undefined || value === false ? [] : [`${name}=${encodeURIComponent(String(value).toWellFormed())}`],
    );
    const target = parameters.length === 0 ? path : `${path}?${parameters.join("&")}`;
    const answer = await this.#ask({ method, target, body: body === undefined ? NO_BODY : Buffer.from(JSON.stringify(body)) });
    return readAnswer(this.name, answer, shape);
  }
}
