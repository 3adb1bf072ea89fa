/**
 * Copies one schema registry into another, and keeps the schema ids. Each run first compares the two registries, so an interrupted import
 * can simply be run again.
 */
import { mapAtOnce } from "../../../base/collections/lists.ts";
import { escapeControls, mistake, nonRetryable, Trouble } from "../../../base/trouble.ts";
import { GLOBAL_SCOPE } from "../../../protocol/registry-request.ts";
import { unlessRefused } from "../answers.ts";
import { getContextScope, RegistryClient } from "../registry-client.ts";
import { checkIds } from "./check-ids.ts";
import { type ImportSource, keepBesideTenants, keepWhole, moveIntoTenant } from "./narrow-import.ts";
import { type ImportPlan, isStorable, planImport } from "./plan-import.ts";
import { dropEchoedModes, listScopes, type Progress, type RegistryCopy, readSettings, readVersions } from "./read-registry.ts";

export interface ImportOptions {
  /** The source registry, or a copy of its content that was read before. */
  readonly source: RegistryClient | RegistryCopy;
  readonly target: RegistryClient;
  /** The tenant of `--tenant`. If it is set, the subjects are imported into that tenant's schema context. */
  readonly tenant?: string | undefined;
  /**
   * If true, the target registry stays in the mode IMPORT after the import. It then assigns no schema ids until a later import ends, or
   * somebody changes its mode.
   */
  readonly staysInImport: boolean;
  readonly progress: Progress;
  readonly warn?: (text: string) => void;
}

export interface PreparedImport {
  readonly source: ImportSource;
  readonly target: RegistryCopy;
  readonly plan: ImportPlan;
  /** All versions that were read from the source, under their names there. */
  readonly read?: RegistryCopy["versions"];
}

const WRITES_AT_ONCE = 16;
const AGAIN = "run the command again, which continues where this one ended";

/** Reads both registries and plans the import, without changing anything. Rejects with an operational error (`Trouble`) if that fails. */
export async function prepareImport(options: ImportOptions): Promise<PreparedImport> {
  const { progress, tenant } = options;
  // This request only tests that the target registry can be reached, before the source is read, which can take long.
  await options.target.readMode("");
  const tenants = await readTenants(options);
  const whole = options.source instanceof RegistryClient ? await readCopy(options.source, progress) : options.source;
  const versions = await readVersions(options.target, progress);
  const beside = (): ImportSource => (tenants.length === 0 ? keepWhole(whole) : keepBesideTenants(whole, tenants));
  const source = tenant === undefined ? beside() : moveIntoTenant(whole, versions, tenant);
  const target = { versions, settings: await readSettings(options.target, [...source.settings.keys()], progress) };
  return { source, target, plan: planImport(source, target, options.staysInImport), read: whole.versions };
}

async function readCopy(registry: RegistryClient, progress: Progress): Promise<RegistryCopy> {
  const versions = await readVersions(registry, progress);
  return dropEchoedModes({ versions, settings: await readSettings(registry, listScopes(versions.filter(isStorable)), progress) });
}

async function readTenants({ target, tenant }: ImportOptions): Promise<readonly string[]> {
  // If the user may not list the tenants, the target is assumed to have none. That is safe, because such a user cannot change the whole
  // registry either, and it still allows a dry run.
  if (tenant === undefined) return (await unlessRefused(target.listTenants(), 401, 403, 404, 405)) ?? [];
  const tenants = await unlessRefused(target.listTenants(), 404, 405);
  if (tenants === undefined)
    throw mistake("tenants-unsupported", `${target.name} cannot import into a tenant`, "only Weir's registry has tenants");
  if (tenants.includes(tenant)) return tenants;
  throw mistake("tenant-unknown", `there is no tenant ${escapeControls(tenant)}`, "create it with `weir tenant create`");
}

/**
 * Applies the import plan, and verifies the result. After a failure it restores the target registry's former modes, if that registry still
 * responds, and rejects.
 */
export async function runImport(options: ImportOptions, prepared: PreparedImport, isStopped: () => boolean): Promise<void> {
  const { target } = options;
  const { plan } = prepared;
  const { roots } = prepared.source;
  const getMode = (scope: string): string | undefined => prepared.target.settings.get(scope)?.mode;
  const setMode = (scope: string, mode: string | undefined): Promise<void> =>
    mode === undefined ? target.reset("mode", scope) : target.setMode(scope, mode, true);
  const changed = [...plan.additions, ...plan.deletions].map(({ subject }) => subject).concat([...plan.configs.keys()]);
  // `scopes` lists what may have to be switched to the mode IMPORT: the registry, contexts and subjects. A scope in `roots` is switched,
  // because it must not assign schema ids during the import. A context or subject with a mode of its own is switched too, because that mode
  // would override the inherited one.
  const scopes = new Set(changed.flatMap((scope) => ["", GLOBAL_SCOPE, getContextScope(scope), scope]));
  const opened: string[] = [];
  try {
    for (const scope of scopes) {
      if (getMode(scope) === "IMPORT" || (getMode(scope) === undefined && (scope === "" || !roots.has(scope)))) continue;
      await setMode(scope, "IMPORT");
      opened.push(scope);
    }
    await writeChanges(options, plan, isStopped);
  } catch (error) {
    try {
      for (const scope of opened.toReversed()) await setMode(scope, options.staysInImport && roots.has(scope) ? "IMPORT" : getMode(scope));
    } catch {
      if (error instanceof Trouble) throw explain(error, "the target is left in the mode IMPORT");
    }
    throw error;
  }
  const missing = await checkSource(options, prepared);
  const modes = new Map([...opened.map((scope) => [scope, getMode(scope)] as const), ...plan.modes]);
  // The final modes are set from subjects to contexts to the whole registry, that is, longest name first. So if this step is interrupted,
  // the widest scope is still in the mode IMPORT, which shows that the import has not finished.
  for (const [scope, mode] of [...modes].sort(([left], [right]) => right.length - left.length)) await setMode(scope, mode);
  await verify(options, prepared, [...new Set([...modes.keys(), ...plan.configs.keys()])], missing);
}

/**
 * Asks the source by ids, and returns the versions that its subjects hide. It throws if the last import has missed a new version. The target
 * must not leave the mode IMPORT then, because it would give that version's id to another schema.
 */
async function checkSource({ source, staysInImport, progress, warn }: ImportOptions, { read }: PreparedImport): Promise<readonly string[]> {
  if (!(source instanceof RegistryClient) || read === undefined) return [];
  const { missing, late, warnings } = await checkIds(source, read, (step, done, total) => progress(`verifying: ${step}`, done, total));
  if (late[0] !== undefined && !staysInImport)
    throw nonRetryable(
      "import-differs",
      `the import is unfinished, because ${escapeControls(late[0])}`,
      `stop all changes at the source, and ${AGAIN}`,
    );
  for (const warning of [...late.map((text) => `${text}. Run the command again`), ...warnings]) warn?.(warning);
  return missing;
}

function explain({ code, message, remedy = AGAIN }: Trouble, what: string): Trouble {
  return nonRetryable(code, `${escapeControls(what)}: ${message}`, remedy);
}

async function writeChanges({ target, progress }: ImportOptions, plan: ImportPlan, isStopped: () => boolean): Promise<void> {
  const total = plan.additions.length + plan.deletions.length + plan.configs.size;
  let done = 0;
  const write = async (what: string, change: () => Promise<unknown>): Promise<void> => {
    if (isStopped()) {
      throw nonRetryable("interrupted", `stopped after ${done} of ${total} changes`, AGAIN);
    }
    await change().catch((error: unknown) => {
      throw error instanceof Trouble ? explain(error, `cannot ${what}`) : error;
    });
    progress(`writing to ${target.name}`, ++done, total);
  };
  // Writes overlap, but keep the plan's order where it matters. A version waits for the one with the highest id, and for earlier ones of
  // its subject or id. If it has references, it waits for all earlier versions.
  const latest = new Map<string | number, Promise<void>>();
  const highestId = plan.additions.reduce((highest, { id }) => Math.max(highest, id), 0);
  await mapAtOnce(plan.additions, WRITES_AT_ONCE, (each) => {
    const earlier = each.references.length > 0 ? [...latest.values()] : [each.subject, each.id, highestId].map((key) => latest.get(key));
    const writing = Promise.all(earlier).then(() =>
      write(`import version ${each.version} of ${each.subject}`, () => target.importVersion(each)),
    );
    latest.set(each.subject, writing).set(each.id, writing);
    return writing.then(() => {
      for (const key of [each.subject, each.id]) if (latest.get(key) === writing) latest.delete(key);
    });
  });
  for (const { subject, version } of plan.deletions)
    await write(`delete version ${version} of ${subject}`, () => target.delete(subject, version));
  for (const [scope, config] of plan.configs) await write(`configure ${scope || "the registry"}`, () => target.setConfig(scope, config));
}

/**
 * Verifies a finished import, by reading the target registry again and planning the same import once more. Throws if that plan has anything
 * left to do, or if versions of the source are `missing`.
 */
async function verify(
  options: ImportOptions,
  prepared: PreparedImport,
  changedScopes: readonly string[],
  missing: readonly string[],
): Promise<void> {
  const { target, staysInImport } = options;
  const progress: Progress = (step, done, total) => options.progress(`verifying: ${step}`, done, total);
  const settings = new Map([...prepared.target.settings, ...(await readSettings(target, changedScopes, progress))]);
  const left = planImport(prepared.source, { versions: await readVersions(target, progress), settings }, staysInImport);
  const skipped = new Set(prepared.plan.conflicts.map(({ subject, version }) => `version ${version} of ${subject}`));
  const differences = [
    ...missing,
    ...[...left.additions, ...left.deletions, ...left.conflicts].map(({ subject, version }) => `version ${version} of ${subject}`),
    ...[...left.configs.keys(), ...left.modes.keys()].map((scope) => `the settings of ${scope || "the registry"}`),
  ].filter((what) => !skipped.has(what));
  if (differences.length === 0) return;
  const more = differences.length > 1 ? ` and in ${differences.length - 1} more` : "";
  throw nonRetryable(
    "import-differs",
    escapeControls(`after the import, the target differs from the source in ${differences[0]}${more}`),
    "--dry-run shows the differences",
  );
}
