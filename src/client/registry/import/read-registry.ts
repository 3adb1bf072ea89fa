/** Reads all subjects, versions and settings of a schema registry, for an import. It uses the newer, faster routes where they exist. */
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
  // List the versions twice, with and without the deleted ones, because not every registry flags deleted versions in its responses.
  const [listedLive, listed] = [await listSchemas(false), await listSchemas(true)];
  const readSubject = async (subject: string): Promise<StoredVersion[]> => {
    const all = listed.get(subject) ?? (await readOneByOne(registry, subject));
    let live = listedLive.get(subject)?.map(({ version }) => version) ?? [];
    // A version can be missing from the list of live versions although it is not deleted, because a concurrent change can shift the list's
    // pages. So ask the registry for this subject's live versions directly.
    if (liveSubjects.has(subject) && live.length !== all.length) live = (await unlessRefused(registry.listVersions(subject), 404)) ?? [];
    const isLive = new Set(live);
    return all.map((each) => ({ ...each, isDeleted: !isLive.has(each.version) }));
  };
  return (await readEach(subjects, readSubject, (done, total) => progress(step, done, total))).flat();
}

async function readOneByOne(registry: RegistryClient, subject: string): Promise<SubjectVersion[]> {
  const found: SubjectVersion[] = [];
  for (const version of (await unlessRefused(registry.listVersions(subject, true), 404)) ?? []) {
    const read = await registry.readVersion(subject, version, true);
    // A subject that is an alias returns the versions of the subject that it points to. Those are skipped here.
    if (read.subject === subject) found.push(read);
  }
  return found;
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
