/** Compares two registries, and says what an import must change. An import overwrites no version, and deletes none permanently. */
import type { JsonObject } from "../../../base/text/json.ts";
import { GLOBAL_SCOPE, MODES } from "../../../protocol/registry-request.ts";
import { MAX_SCHEMA_BYTES } from "../../../schema/limits.ts";
import { SCHEMA_TYPES } from "../../../schema/schema.ts";
import { findSubjectFault } from "../../../schema/subject-names.ts";
import type { Schema } from "../answers.ts";
import { getContextScope, qualifyReference } from "../registry-client.ts";
import type { Conflict, ImportSource } from "./narrow-import.ts";
import type { RegistryCopy, StoredVersion } from "./read-registry.ts";

export interface ImportPlan {
  /**
   * The schema versions to add, in order. Each comes after the versions that it references. Apart from that, the one with the highest id
   * comes first. So even if the import is interrupted, the target registry never gives a new schema an id that the source uses.
   */
  readonly additions: readonly StoredVersion[];
  /** The schema versions to soft-delete after the additions, in order. Each comes before the versions that it references. */
  readonly deletions: readonly StoredVersion[];
  readonly configs: ReadonlyMap<string, JsonObject>;
  /**
   * Maps a scope (a subject, a context, or "" for the whole registry) to the mode that it gets at the end of the import. Undefined resets
   * it to the inherited mode.
   */
  readonly modes: ReadonlyMap<string, string | undefined>;
  /** The schema versions that are not imported, each with the reason. */
  readonly conflicts: readonly Conflict[];
  readonly warnings: readonly string[];
}

const CONFIG_FIELDS = new Set([
  ...["compatibilityLevel", "compatibilityPolicy", "normalize", "alias", "compatibilityGroup", "validateFields", "validateRules"],
  ...["defaultMetadata", "overrideMetadata", "defaultRuleSet", "overrideRuleSet"],
]);

const toKey = ({ subject, version }: Pick<StoredVersion, "subject" | "version">): string => `${version} ${subject}`;
const toIdKey = ({ subject, id }: StoredVersion): string => `${id} ${getContextScope(subject)}`;
const describe = ({ subject, version }: StoredVersion): string => `version ${version} of ${subject}`;
const listReferenced = ({ subject: from, references }: StoredVersion): string[] =>
  references.map(({ subject, version }) => toKey({ subject: qualifyReference(from, subject), version }));

/**
 * Returns a schema's `metadata` or `ruleSet` without its null and empty fields. Weir does not store those, so they must not count when
 * schemas are compared.
 */
function withoutEmpty(contract: JsonObject = {}): JsonObject {
  const isEmpty = (value: unknown): boolean => value === null || (typeof value === "object" && Object.keys(value).length === 0);
  return Object.fromEntries(Object.entries(contract).filter(([, value]) => !isEmpty(value)));
}

function isSameSchema(left: Schema, right: Schema): boolean {
  const toParts = (each: Schema) => [each.schemaType, each.references, withoutEmpty(each.metadata), withoutEmpty(each.ruleSet)];
  return left.schema === right.schema && Bun.deepEquals(toParts(left), toParts(right));
}

/** Sorts `versions` so that each comes after those that it references. Otherwise their order is kept. */
function sortByReferences(versions: readonly StoredVersion[]): StoredVersion[] {
  const waiting = new Map(versions.map((each) => [toKey(each), each]));
  const sorted: StoredVersion[] = [];
  const visit = (key: string): void => {
    const version = waiting.get(key);
    if (version === undefined) return;
    waiting.delete(key);
    listReferenced(version).forEach(visit);
    sorted.push(version);
  };
  for (const key of waiting.keys()) visit(key);
  return sorted;
}

/** Returns the reason why Weir's registry cannot store this schema version at all, such as an unknown type. Returns undefined if it can. */
function findFault({ subject, schema, schemaType }: StoredVersion): string | undefined {
  if (findSubjectFault(subject) !== undefined) return "Weir allows no subject of this name";
  if (!SCHEMA_TYPES.some((type) => type === schemaType)) return `Weir does not know the type ${schemaType}`;
  if (schema === "") return "its schema is empty";
  return Buffer.byteLength(schema) > MAX_SCHEMA_BYTES ? `its schema has more than ${MAX_SCHEMA_BYTES} bytes` : undefined;
}

export const isStorable = (version: StoredVersion): boolean => findFault(version) === undefined;

/** The state that the target registry will have after importing the versions that were accepted so far. */
class Outcome {
  readonly versions = new Map<string, StoredVersion>();
  readonly #byId = new Map<string, StoredVersion>();
  readonly #byGuid = new Map<string, StoredVersion>();

  add(version: StoredVersion): void {
    this.versions.set(toKey(version), version);
    this.#byId.getOrInsert(toIdKey(version), version);
    if (version.guid !== undefined) this.#byGuid.getOrInsert(version.guid, version);
  }

  findConflict(version: StoredVersion): string | undefined {
    const existing = this.versions.get(toKey(version));
    if (existing !== undefined && existing.id !== version.id) return `the target has this version with the id ${existing.id}`;
    const twin = existing ?? this.#byId.get(toIdKey(version));
    if (twin !== undefined && !isSameSchema(twin, version)) return `its id belongs to another schema, ${describe(twin)}`;
    if (version.guid === undefined) return undefined;
    if (twin?.guid !== undefined && twin.guid !== version.guid) return `its id has another GUID, in ${describe(twin)}`;
    const namesake = this.#byGuid.get(version.guid) ?? version;
    return namesake.schema === version.schema ? undefined : `its GUID belongs to another schema, ${describe(namesake)}`;
  }
}

function planVersions(source: ImportSource, target: RegistryCopy) {
  const outcome = new Outcome();
  for (const version of target.versions) outcome.add(version);
  const before = new Map(outcome.versions);
  const highestId = source.versions.reduce((highest, { id }) => Math.max(highest, id), 0);
  const ordered = sortByReferences(
    source.versions.toSorted((left, right) => Number(right.id === highestId) - Number(left.id === highestId)),
  );
  const conflicts = new Map<string, Conflict>();
  const known = new Set([...before.keys(), ...source.versions.map(toKey)]);
  // Returns whether a referenced schema version is left out of the import because of a conflict. The entries of `source.conflicts` cannot
  // be looked up by key, because their subjects still have the names from before they were moved into a tenant. So if there are such
  // entries, every unknown version is assumed to be one of them.
  const isLeftOut = (key: string): boolean =>
    conflicts.has(key) || (source.conflicts.length > 0 && !known.has(key) && !key.startsWith("-"));
  const accepted: StoredVersion[] = [];
  for (const each of ordered) {
    const { subject, version, id, isDeleted } = each;
    const isAlias = Boolean(target.settings.get(subject)?.config?.alias) && before.get(toKey(each))?.isDeleted !== isDeleted;
    const reason =
      findFault(each) ??
      outcome.findConflict(each) ??
      (isAlias ? "its subject is an alias in the target" : undefined) ??
      (listReferenced(each).some(isLeftOut) ? "it refers to a version that has a conflict" : undefined);
    if (reason === undefined) {
      accepted.push(each);
      outcome.add(each);
    } else conflicts.set(toKey(each), { subject, version, id, reason });
  }
  // `live` collects the schema versions that are not deleted, and all that they reference, directly or indirectly. The import does not
  // delete these, because a registry refuses to delete a version that is still referenced.
  const live = new Set([...outcome.versions.values()].filter(({ isDeleted }) => !isDeleted));
  for (const version of live) for (const key of listReferenced(version)) live.add(outcome.versions.get(key) ?? version);
  const getState = (version: StoredVersion): boolean | undefined => before.get(toKey(version))?.isDeleted;
  const undeleted = accepted.filter((each) => each.isDeleted && getState(each) !== true);
  return {
    additions: accepted.filter((each) => getState(each) === undefined || (getState(each) === true && !each.isDeleted)),
    deletions: undeleted.filter((each) => !live.has(each)).reverse(),
    conflicts: [...source.conflicts, ...conflicts.values()],
    warnings: undeleted.filter((each) => live.has(each)).map((each) => `${describe(each)} is not deleted, because a schema refers to it`),
  };
}

/**
 * Compares the source registry with the target, and returns the changes that the import must make. With `staysInImport`, the imported
 * subjects and contexts (`source.roots`) keep the mode IMPORT at the end.
 */
export function planImport(source: ImportSource, target: RegistryCopy, staysInImport: boolean): ImportPlan {
  const plan = planVersions(source, target);
  const configs = new Map<string, JsonObject>();
  const modes = new Map<string, string | undefined>();
  const warnings = new Set([...source.warnings, ...plan.warnings]);
  for (const [scope, { config = {}, mode }] of source.settings) {
    const present = target.settings.get(scope);
    if (present === undefined) continue;
    const differing = Object.entries(config).filter(([name, value]) => !Bun.deepEquals(value, present.config?.[name]));
    const known = differing.filter(([name]) => CONFIG_FIELDS.has(name));
    if (known.length > 0) configs.set(scope, Object.fromEntries(known));
    for (const [name] of differing)
      if (!CONFIG_FIELDS.has(name)) warnings.add(`the setting ${name} is not copied, because Weir does not know it`);
    // Keep the mode that the subject or context has in the target registry, unless it is IMPORT. A killed import may have left that mode
    // behind.
    const kept = present.mode === "IMPORT" ? undefined : present.mode;
    const copied = MODES.find((known) => known === mode);
    // The source's registry-wide mode is not copied. It is usually read-only for the migration, and the target must not become so.
    const last = scope === "" ? (kept ?? "READWRITE") : ((scope === GLOBAL_SCOPE ? undefined : copied) ?? kept);
    // A subject with the mode READWRITE would override the mode IMPORT, and get ids that the source assigns too.
    const held = last === "READWRITE" && scope !== GLOBAL_SCOPE ? undefined : last;
    const wanted = staysInImport ? (source.roots.has(scope) ? "IMPORT" : held) : last;
    if (wanted !== present.mode) modes.set(scope, wanted);
    if (mode !== copied) warnings.add(`the mode ${mode} is not copied, because Weir does not know it`);
  }
  return { ...plan, configs, modes, warnings: [...warnings] };
}
