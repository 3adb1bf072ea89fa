/** Reads all subjects, versions and settings of a schema registry, for an import. The routes below `/subjects` decide. */
import type { JsonObject } from "../../../base/text/json.ts";
import { GLOBAL_SCOPE } from "../../../protocol/registry-request.ts";
import { type SubjectVersion, unlessRefused } from "../answers.ts";
import { getContextScope, type RegistryClient } from "../registry-client.ts";

export interface StoredVersion extends SubjectVersion {
  readonly isDeleted: boolean;
}

/**
 * The configuration and the mode that are set directly on a subject, a context or the whole registry. Inherited values are not included.
 */
export interface Settings {
  readonly config: JsonObject | undefined;
  readonly mode: string | undefined;
}

export interface RegistryCopy {
  readonly versions: readonly StoredVersion[];
  /** The settings by scope, which is a subject, a context, or "" for the whole registry. */
  readonly settings: ReadonlyMap<string, Settings>;
}

export type Progress = (step: string, done: number, total: number) => void;

const REQUESTS_AT_ONCE = 8;
/**
 * The name of a subject that exists in no registry. Reading its settings shows whether a registry returns inherited settings for any
 * subject.
 */
const NO_SUBJECT = "weir-import-probe-5f0c1d7e";

/**
 * Calls `read` for each item, a few at a time. The results are in the order of the items. After the first failure, no further call starts.
 */
export async function readEach<Item, Result>(
  items: readonly Item[],
  read: (item: Item) => Promise<Result>,
  onDone: (done: number, total: number) => void = () => {},
): Promise<Result[]> {
  const results: Result[] = [];
  let [next, done] = [0, 0];
  const work = async (): Promise<void> => {
    while (next < items.length) {
      const index = next++;
      results[index] = await read(items[index]!);
      onDone(++done, items.length);
    }
  };
  await Promise.all(Array.from({ length: REQUESTS_AT_ONCE }, work)).finally(() => {
    next = items.length;
  });
  return results;
}

export async function readVersions(registry: RegistryClient, progress: Progress): Promise<StoredVersion[]> {
  // The wildcard ":*:" for all contexts is used only if the registry has contexts. One without them would take it as a literal prefix.
  const prefix = ((await unlessRefused(registry.listContexts(), 404, 405)) ?? []).some((context) => context !== ".") ? ":*:" : undefined;
  const liveSubjects = new Set(await registry.listSubjects({ prefix }));
  const subjects = [...new Set([...(await registry.listSubjects({ prefix, deleted: true })), ...liveSubjects])];
  const step = `reading the subjects of ${registry.name}`;
  progress(step, 0, subjects.length);
  const listSchemas = async (deleted: boolean) =>
    Map.groupBy((await unlessRefused(registry.listSchemas({ prefix, deleted }), 403, 404, 405)) ?? [], ({ subject }) => subject);
  // These lists only save a request for each text. Registries read their parameter `deleted` differently, some even the other way round.
  const lists = [await listSchemas(false), await listSchemas(true)];
  const readSubject = async (subject: string): Promise<StoredVersion[]> => {
    const [shorter = [], longer = []] = lists.map((list) => list.get(subject) ?? []).sort((left, right) => left.length - right.length);
    const all = new Map([...shorter, ...longer].map((each) => [each.version, each]));
    for (const version of (await unlessRefused(registry.listVersions(subject, true), 404)) ?? []) {
      const read = all.has(version) ? undefined : await registry.readVersion(subject, version, true);
      // A subject that is an alias returns the versions of the subject that it points to. Those are skipped here.
      if (read?.subject === subject) all.set(version, read);
    }
    const listed = shorter.map(({ version }) => version);
    const live = new Set(liveSubjects.has(subject) ? await readLiveVersions(registry, subject, listed) : []);
    const sorted = [...all.values()].sort((left, right) => left.version - right.version);
    return sorted.map((each) => ({ ...each, isDeleted: !live.has(each.version) }));
  };
  return (await readEach(subjects, readSubject, (done, total) => progress(step, done, total))).flat();
}

/** `listed` has the versions that the list of all schemas shows as live. They count only for an alias, whose routes lead to another subject. */
async function readLiveVersions(registry: RegistryClient, subject: string, listed: readonly number[]): Promise<readonly number[]> {
  const live = await unlessRefused(registry.listVersions(subject), 404);
  if (live === undefined || live.length === 0) return (await registry.readConfig(subject))?.alias ? listed : [];
  if (listed.length === 0 || Bun.deepEquals(live, listed)) return live;
  return (await registry.readVersion(subject, live[0]!, true)).subject === subject ? live : listed;
}

/**
 * Lists the scopes whose settings an import reads: the whole registry, and the contexts and subjects of `versions`. A subject that has
 * settings but no version is missed, because the registry's API cannot list it.
 */
export function listScopes(versions: readonly SubjectVersion[]): string[] {
  return [
    ...new Set(["", GLOBAL_SCOPE, ...versions.map(({ subject }) => getContextScope(subject)), ...versions.map(({ subject }) => subject)]),
  ];
}

export async function readSettings(
  registry: RegistryClient,
  scopes: readonly string[],
  progress: Progress,
): Promise<Map<string, Settings>> {
  // For a subject without settings of its own, older registries return the inherited settings. To recognize those, first read the settings
  // of a subject that does not exist. A real subject with the same settings is taken to inherit them.
  // Some registries reject all requests about modes. `hasModes` is false for them.
  const inheritedConfig = await unlessRefused(registry.readConfig(NO_SUBJECT), 403);
  const hasModes = (await unlessRefused(registry.readMode(""), 405, 422)) !== undefined;
  const inheritedMode = hasModes ? await unlessRefused(registry.readMode(NO_SUBJECT), 403) : undefined;
  const read = async (scope: string): Promise<[string, Settings]> => {
    const asked = Promise.all([registry.readConfig(scope), hasModes ? registry.readMode(scope) : undefined]);
    // A rejection is ignored for `GLOBAL_SCOPE`, the special context with the defaults of all contexts, because older registries do not
    // accept its name.
    const [config, mode] = (await (scope === GLOBAL_SCOPE ? unlessRefused(asked, 400, 403, 422) : asked)) ?? [];
    if (scope === "") return [scope, { config, mode }];
    return [
      scope,
      { config: Bun.deepEquals(config, inheritedConfig) ? undefined : config, mode: mode === inheritedMode ? undefined : mode },
    ];
  };
  return new Map(await readEach(scopes, read, (done, total) => progress(`reading the settings of ${registry.name}`, done, total)));
}

/**
 * Removes the modes that subjects only seem to have. Some registries report the inherited mode for each subject that exists. A registry
 * shows that it does not by a subject without a mode, or with another one.
 */
export function dropEchoedModes({ versions, settings }: RegistryCopy): RegistryCopy {
  const subjects = new Set(versions.map(({ subject }) => subject).filter((subject) => settings.has(subject)));
  const getMode = (scope: string): string | undefined => settings.get(scope)?.mode;
  const isEcho = (subject: string): boolean => getMode(subject) === (getMode(getContextScope(subject)) ?? getMode(""));
  if (!subjects.values().every(isEcho)) return { versions, settings };
  return {
    versions,
    settings: new Map([...settings].map(([scope, own]) => [scope, subjects.has(scope) ? { ...own, mode: undefined } : own])),
  };
}
