/**
 * Adapts a schema import to a target registry that has tenants. The import then writes either to one tenant's context, or only to subjects
 * that belong to no tenant.
 *
 * The target's global settings, such as its compatibility level, must not change, because every tenant inherits them. So the source
 * registry's global settings are set on each imported context or subject instead.
 */

import type { JsonObject } from "../../../base/text/json.ts";
import { hasLegalCharacters } from "../../../config/topics/topic-names.ts";
import { GLOBAL_SCOPE } from "../../../protocol/registry-request.ts";
import { tryReadSubjectTenant } from "../../../protocol/tenants/named-tenants.ts";
import { getContextScope, qualifyReference } from "../registry-client.ts";
import type { RegistryCopy, Settings, StoredVersion } from "./read-registry.ts";

export interface Conflict {
  readonly subject: string;
  readonly version: number;
  readonly id: number;
  readonly reason: string;
}

/** The source registry's content, in the form in which the target will store it. */
export interface ImportSource extends RegistryCopy {
  /**
   * The scopes that are put into the mode IMPORT during the import. A scope is a subject, a schema context, or "" for the whole registry.
   * Together they contain all imported versions.
   */
  readonly roots: ReadonlySet<string>;
  /** The versions that cannot be imported. They are not in `versions`. */
  readonly conflicts: readonly Conflict[];
  readonly warnings: readonly string[];
}

/**
 * The highest schema id that may be imported into a registry with tenants. All tenants get new ids above the highest existing one, so an
 * import must leave room for them.
 */
export const MAX_SHARED_ID = 2 ** 31 - 2 ** 24;

const toScope = (tenant: string): string => `:.${tenant}:`;
const toName = (subject: string): string => subject.slice(getContextScope(subject).length);

/**
 * Returns the tenant that owns a schema registry subject, or undefined if none does. A subject of the default context can belong to a
 * tenant only if its name has only characters that are legal in a topic name.
 */
export function findTenant(subject: string, tenants: readonly string[]): string | undefined {
  const name = getContextScope(subject) !== "" || hasLegalCharacters(subject) ? tryReadSubjectTenant(subject) : undefined;
  return tenants.find((tenant) => tenant === name);
}

/** Lists the subject of a version and the subjects that it references. */
const listReached = ({ subject, references }: StoredVersion): string[] => [
  subject,
  ...references.map((reference) => qualifyReference(subject, reference.subject)),
];

/** Returns the configuration of the context `scope`, including all that it inherits. */
function getConfig({ settings }: RegistryCopy, scope: string): JsonObject {
  return Object.assign({}, ...["", GLOBAL_SCOPE, scope].map((each) => settings.get(each)?.config));
}

/**
 * Selects the schema versions and subject settings of the source registry that can be imported. A version for which `findReason` returns a
 * reason is left out, and reported as a conflict. A subject's alias setting is dropped if it points to a subject that `isAllowed` rejects.
 */
function select(source: RegistryCopy, isAllowed: (subject: string) => boolean, findReason: (version: StoredVersion) => string | undefined) {
  const [versions, conflicts, warnings]: [StoredVersion[], Conflict[], string[]] = [[], [], []];
  for (const each of source.versions) {
    const { subject, version, id } = each;
    const reason = findReason(each) ?? (id > MAX_SHARED_ID ? `an id above ${MAX_SHARED_ID} leaves too few for the tenants` : undefined);
    if (reason === undefined) versions.push(each);
    else conflicts.push({ subject, version, id, reason });
  }
  const settings = new Map<string, Settings>();
  for (const subject of new Set(versions.map((each) => each.subject))) {
    const own = source.settings.get(subject);
    if (own === undefined) continue;
    const { alias, ...rest } = own.config ?? {};
    const leadsOut = typeof alias === "string" && alias !== "" && !isAllowed(qualifyReference(subject, alias));
    if (leadsOut) warnings.push(`the alias of ${subject} is not copied, because ${alias} is not imported`);
    settings.set(subject, leadsOut ? { ...own, config: rest } : own);
  }
  return { versions, conflicts, warnings, settings };
}

export function keepWhole(source: RegistryCopy): ImportSource {
  return { ...source, roots: new Set([""]), conflicts: [], warnings: [] };
}

/**
 * Prepares an import with `--tenant`: it moves the subjects of one schema context of the source registry into the tenant's context. It
 * takes the source's context that has the tenant's name. If there is none, it takes the source's default context.
 */
export function moveIntoTenant(source: RegistryCopy, target: readonly StoredVersion[], tenant: string): ImportSource {
  const root = toScope(tenant);
  const from = source.versions.some(({ subject }) => subject.startsWith(root)) ? root : "";
  const isAllowed = (subject: string): boolean => getContextScope(subject) === from;
  // A tenant may have taken over existing topics, whose subjects are in the default context, such as `shop.orders-value`. Its members see
  // those subjects together with the ones in the tenant's own context. So the imported names and ids must not collide with them.
  const adopted = target.filter(({ subject }) => getContextScope(subject) === "" && findTenant(subject, [tenant]) !== undefined);
  const [adoptedNames, adoptedById] = [new Set(adopted.map(({ subject }) => subject)), Map.groupBy(adopted, ({ id }) => id)];
  const { versions, settings, ...rest } = select(source, isAllowed, (each) => {
    const outside = listReached(each).find((subject) => !isAllowed(subject));
    if (outside !== undefined) return `a tenant has one context, and ${outside} is in another one`;
    const name = `${tenant}.${toName(each.subject)}`;
    if (adoptedNames.has(name)) return `the tenant has this subject already, as ${name}`;
    const twin = adoptedById.get(each.id)?.find(({ schema }) => schema !== each.schema);
    return twin && `its id belongs to another schema, version ${twin.version} of ${twin.subject}`;
  });
  // Remove the schema context from the subject names in references and aliases. Such a name is then resolved in the context of the
  // referring subject, which is now the tenant's context.
  const toRelative = (name: string): string => toName(qualifyReference("", name));
  const moved = [...settings].map(([subject, { config, mode }]): [string, Settings] => [
    root + toName(subject),
    { config: typeof config?.alias === "string" ? { ...config, alias: toRelative(config.alias) } : config, mode },
  ]);
  return {
    ...rest,
    versions: versions.map((each) => ({
      ...each,
      subject: root + toName(each.subject),
      references: each.references.map((reference) => ({ ...reference, subject: toRelative(reference.subject) })),
    })),
    settings: new Map([[root, { config: getConfig(source, from), mode: undefined }], ...moved]),
    roots: new Set([root]),
  };
}

/**
 * Prepares an import without `--tenant` into a registry that has tenants. It leaves out the subjects that belong to a tenant. The source's
 * global settings are copied to each imported subject of the default context. That is because the target's global settings must not change,
 * and the default context has no settings of its own.
 */
export function keepBesideTenants(source: RegistryCopy, tenants: readonly string[]): ImportSource {
  const isAllowed = (subject: string): boolean => findTenant(subject, tenants) === undefined;
  const { versions, settings, conflicts, warnings } = select(source, isAllowed, (each) => {
    const taken = listReached(each).find((subject) => !isAllowed(subject));
    return taken && `${taken} belongs to the tenant ${findTenant(taken, tenants)}, which only --tenant changes`;
  });
  const roots = new Set([...settings.keys()].map((subject) => getContextScope(subject) || subject));
  for (const root of roots) {
    const own = settings.get(root) ?? source.settings.get(root);
    settings.set(root, { config: { ...getConfig(source, getContextScope(root)), ...own?.config }, mode: own?.mode });
  }
  warnings.push(
    "the target has tenants, so only the imported subjects and contexts get the source's settings and the mode IMPORT. " +
      "To move a team into a tenant, pass --tenant",
  );
  return { versions, settings, roots, conflicts, warnings };
}
