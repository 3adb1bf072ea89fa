/**
 * Imports the schemas of a restored topic into the schema registry, if consumers would not find them there (decision 0055). It only adds
 * schema versions, and adds none if there is any conflict. During the import, only the subjects that get a version have the mode IMPORT.
 */
import type { NeededSchema, TopicSchemas } from "../../backup/restore/topic-schemas.ts";
import { nonRetryable, type Trouble } from "../../base/trouble.ts";
import { findTenant, type ImportSource, MAX_SHARED_ID } from "../../client/registry/import/narrow-import.ts";
import { planImport } from "../../client/registry/import/plan-import.ts";
import { readSettings, readVersions, type Settings, type StoredVersion } from "../../client/registry/import/read-registry.ts";
import { runImport } from "../../client/registry/import/registry-import.ts";
import { getContextScope, type RegistryClient } from "../../client/registry/registry-client.ts";
import { hasPartSuffix } from "../../config/topics/record-parts.ts";
import type { Version } from "../../registry/state/registry-state.ts";
import { showSetting } from "../../registry/state/settings.ts";
import { toTenantContext } from "../../registry/tenant-subjects.ts";
import { getContext, qualify, splitSubject } from "../../schema/subject-names.ts";

export interface SchemaTarget {
  readonly registry: RegistryClient;
  /** The name of the restored topic, including any tenant prefix. */
  readonly topic: string;
  /**
   * Whether an earlier run of `weir restore` has begun to restore this topic. That run may have left registry subjects in the mode IMPORT.
   */
  readonly isRepeated: boolean;
}

export type RestoredSchemas = readonly Pick<StoredVersion, "subject" | "version" | "id">[];

/**
 * Where the schemas are imported. `versions` and `tenants` are those that the target already has. `tenant` is the restored topic's tenant,
 * and `shortName` is the topic's name without the tenant's prefix.
 */
interface Destination {
  readonly versions: readonly StoredVersion[];
  readonly tenants: readonly string[];
  readonly tenant: string | undefined;
  readonly shortName: string;
}

const CONFLICTS_NAMED = 5;
const NO_SETTINGS: Settings = { config: undefined, mode: undefined };
const progress = (): void => {};

const conflict = (message: string): Trouble => nonRetryable("schemas-not-restored", message);

/**
 * Imports the schemas that a restored topic needs, and returns those that were missing. Rejects with a Trouble if its consumers would not
 * find all of them.
 */
export async function restoreSchemas(schemas: TopicSchemas, target: SchemaTarget): Promise<RestoredSchemas> {
  const { registry, topic } = target;
  const needed = schemas.listNeeded();
  if (needed.length === 0) return [];
  const [tenants, versions] = [await registry.listTenants(), await readVersions(registry, progress)];
  const tenant = findTenant(`${topic}-value`, tenants);
  const destination = { versions, tenants, tenant, shortName: tenant === undefined ? topic : topic.slice(tenant.length + 1) };
  const withheld = tenant === undefined ? [] : needed.filter(({ version }) => schemas.isOutside(version.subject));
  refuseMissing(withheld, destination);
  const allowed = needed.filter((each) => !withheld.includes(each));
  return importAll(schemas, allowed, destination, target);
}

/**
 * Throws if a tenant's restored topic lacks one of the schemas in `withheld`. Those are not imported, because the tenant's users could not
 * read them: their subjects were outside the tenant. Consumers outside the tenant
 * look for these schemas in the subjects that belong to no tenant. So a schema counts as missing only if none of those subjects has it.
 */
function refuseMissing(withheld: readonly NeededSchema[], { versions, tenants }: Destination): void {
  const isThere = ({ id, content }: Version): boolean =>
    versions.some((each) => each.id === id && each.schema === content.text && findTenant(each.subject, tenants) === undefined);
  const missing = withheld.flatMap(({ version }) => (isThere(version) ? [] : `id ${version.id} of ${version.subject}`));
  if (missing.length === 0) return;
  throw conflict(
    `a tenant gets no schema that its members could not read, and these are missing outside the tenants: ${missing.slice(0, CONFLICTS_NAMED).join(", ")}`,
  );
}

async function importAll(
  schemas: TopicSchemas,
  needed: readonly NeededSchema[],
  destination: Destination,
  { registry, isRepeated }: SchemaTarget,
): Promise<RestoredSchemas> {
  const { versions, tenants, tenant } = destination;
  const moved = moveSchemas(schemas, needed, destination);
  const settings = await readSettings(registry, [...moved.roots], progress);
  const isUnfinished = (subject: string): boolean => isRepeated && settings.get(subject)?.mode === "IMPORT";
  // Only a new subject gets its settings from the backup. A subject that already exists in the target registry keeps its own settings, even
  // if it has no version yet.
  const isNew = (subject: string): boolean =>
    isUnfinished(subject) || (settings.get(subject)?.config === undefined && !versions.some((each) => each.subject === subject));
  const source = {
    ...moved,
    settings: new Map(Array.from(moved.settings, ([subject, own]) => [subject, isNew(subject) ? own : NO_SETTINGS])),
  };
  const isFound = ({ subject, id, schema }: StoredVersion): boolean => {
    const twins = listTwins(subject, id, destination);
    return twins.some((twin) => findTenant(twin.subject, tenants) === tenant) && twins.every((twin) => twin.schema === schema);
  };
  const ids = new Set(needed.map(({ version }) => version.id));
  if (!source.roots.values().some(isUnfinished) && source.versions.filter(({ id }) => ids.has(id)).every(isFound)) return [];

  const plan = planImport(source, { versions, settings }, false);
  const checked = [...plan.conflicts, ...source.versions.map((each) => ({ ...each, reason: findConflict(each, source, destination) }))];
  const conflicts = checked.flatMap(({ subject, version, id, reason }) =>
    reason === undefined ? [] : `version ${version} of ${subject} with id ${id}: ${reason}`,
  );
  // The import is refused unless the effective mode is READWRITE. Setting a subject to IMPORT would otherwise override a registry that is
  // read-only, or that a cluster link or another import is filling.
  for (const subject of new Set([...plan.additions.map((each) => each.subject), ...plan.modes.keys()])) {
    const own = isUnfinished(subject) ? undefined : settings.get(subject)?.mode;
    const mode = own ?? (await registry.readMode(getContextScope(subject), true));
    if (mode !== undefined && mode !== "READWRITE") conflicts.push(`${subject} has the mode ${mode}`);
  }
  if (conflicts.length > 0) throw conflict(conflicts.slice(0, CONFLICTS_NAMED).join("; "));
  const options = { source, target: registry, staysInImport: false, progress };
  await runImport(options, { source, target: { versions, settings }, plan }, () => false);
  return plan.additions.map(({ subject, version, id }) => ({ subject, version, id }));
}

/**
 * Lists the schema versions in the target registry that a consumer may get when it looks up this schema id. They have that id, and are
 * either in the same schema context as `subject` or in any subject of the topic's tenant. The second case is needed because a tenant can
 * also own subjects in the default context.
 */
function listTwins(subject: string, id: number, { versions, tenants, tenant }: Destination): readonly StoredVersion[] {
  const isNear = (other: string): boolean =>
    getContext(other) === getContext(subject) || (tenant !== undefined && findTenant(other, tenants) === tenant);
  return versions.filter((each) => each.id === id && isNear(each.subject));
}

/**
 * Returns the reason why the schema version `added` cannot be imported into the target registry, or undefined if it can. It covers only the
 * conflicts that `planImport` does not check, such as those with tenants.
 */
function findConflict(added: StoredVersion, source: ImportSource, destination: Destination): string | undefined {
  const { subject, version, id, schema } = added;
  const { versions, tenants, tenant } = destination;
  const owner = findTenant(subject, tenants);
  if (owner !== tenant) return `the subject belongs to the tenant ${owner}`;
  if (tenants.length > 0 && id > MAX_SHARED_ID) return `an id above ${MAX_SHARED_ID} leaves too few for the tenants`;
  const twin = listTwins(subject, id, destination).find((each) => each.schema !== schema);
  // Only an id that is taken in another schema context is reported here. `planImport` reports one that is taken in the same context.
  if (twin !== undefined && getContext(twin.subject) !== getContext(subject)) return `its id belongs to another schema in ${twin.subject}`;
  const adopted = tenant === undefined ? undefined : `${tenant}.${splitSubject(subject).name}`;
  if (versions.some((each) => each.subject === adopted)) return `the tenant has this subject already, as ${adopted}`;
  const present = versions.filter((each) => each.subject === subject);
  const isRestored = (each: StoredVersion): boolean => source.versions.some((other) => other.subject === subject && other.id === each.id);
  const isLatest = present.every((each) => each.version < version);
  return isLatest && !present.every(isRestored) ? "it would become the latest version of a subject that has other schemas" : undefined;
}

/**
 * Returns the schema versions to import: those that the topic's records need, and those that they reference. Their subjects are renamed for
 * the restored topic's name and tenant.
 */
function moveSchemas(schemas: TopicSchemas, needed: readonly NeededSchema[], destination: Destination): ImportSource {
  const { state } = schemas;
  const { tenant, shortName } = destination;
  const toContext = (subject: string): string => (tenant === undefined ? schemas.getPlainContext(subject) : toTenantContext(tenant));
  const moved = new Map<string, StoredVersion>();
  const settings = new Map<string, Settings>();
  const add = (from: Version, name: string, version: number, hasSettings: boolean): StoredVersion => {
    const { id, guid, isDeleted, content } = from;
    const subject = qualify(name, toContext(from.subject));
    const known = moved.get(`${version} ${subject} ${id}`);
    if (known !== undefined) return known;
    const references = [...content.references];
    const { type: schemaType, text: schema, metadata, ruleSet } = content;
    const present = destination.versions.find((each) => each.subject === subject && each.version === version);
    // If the target registry already has this version, do not change whether it is soft-deleted there.
    const added = {
      subject,
      version,
      id,
      guid,
      isDeleted: present?.isDeleted ?? isDeleted,
      schemaType,
      schema,
      references,
      metadata,
      ruleSet,
    };
    moved.set(`${version} ${subject} ${id}`, added);
    for (const [at, reference] of content.references.entries()) {
      const referenced = state.findReferenced(from.subject, reference);
      if (referenced === undefined) continue;
      const { context, name: short } = splitSubject(
        add(referenced, splitSubject(referenced.subject).name, referenced.version, true).subject,
      );
      references[at] = { ...reference, subject: context === getContext(subject) ? short : `:${context}:${short}` };
    }
    const { alias: _, ...config } = showSetting(state.getSetting("CONFIG", from.subject));
    if (hasSettings || !settings.has(subject)) settings.set(subject, hasSettings ? { config, mode: undefined } : NO_SETTINGS);
    return added;
  };
  for (const [part, ofPart] of Map.groupBy(needed, (each) => each.part)) {
    // Subjects such as `orders-value` get the restored topic's name. So do the subjects of another topic that the records use, as the
    // records of a fork (a copy of a topic) use its source's subjects. In the target registry, the old names may belong to an unrelated
    // topic.
    const ofTopics = ofPart.filter(({ version }) => hasPartSuffix(version.subject));
    ofTopics.sort((left, right) => Number(left.isOwn) - Number(right.isOwn) || left.version.version - right.version.version);
    const keepsNumbers = new Set(ofTopics.map(({ version }) => version.subject)).size === 1;
    for (const [at, { version, isOwn }] of ofTopics.entries())
      add(version, `${shortName}-${part}`, keepsNumbers ? version.version : at + 1, isOwn);
    for (const { version } of ofPart.filter((each) => !ofTopics.includes(each))) {
      const { name } = splitSubject(version.subject);
      // With TopicRecordNameStrategy, a subject is named TOPIC-RECORD. Such a subject gets the restored topic's name.
      const isAfterTopic = name.startsWith(`${schemas.shortName}-`);
      add(version, isAfterTopic ? shortName + name.slice(schemas.shortName.length) : name, version.version, true);
    }
  }
  return { versions: [...moved.values()], settings, roots: new Set(settings.keys()), conflicts: [], warnings: [] };
}
