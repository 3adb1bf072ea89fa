/**
 * Checks what was read from a registry by its subjects against what that registry serves by ids. An id that is left out is the worst mistake
 * of an import, because the target may give it to another schema, and old records are then decoded wrongly.
 *
 * Ids can have wide gaps. So the check asks for each id that was read, and goes on upwards from it for as long as the registry has more.
 */
import { unlessRefused } from "../answers.ts";
import type { RegistryClient } from "../registry-client.ts";
import { type Progress, readEach, type StoredVersion } from "./read-registry.ts";

export interface IdFindings {
  /** Describes the versions that the registry serves by their ids, and that were not read. */
  readonly missing: readonly string[];
  /** Describes the versions that were registered after their subject was read. */
  readonly late: readonly string[];
  readonly warnings: readonly string[];
}

const MAX_ID = 2 ** 31 - 1;
/** A registry that serves more unknown ids in a row is not asked any further. */
const MOST_IN_A_ROW = 1_000;
const HIDDEN = [400, 403, 404, 405, 422];

export async function checkIds(registry: RegistryClient, versions: readonly StoredVersion[], progress: Progress): Promise<IdFindings> {
  const known = new Set(versions.map(({ subject, version }) => `${version} ${subject}`));
  const subjectsById = new Map(versions.map(({ id, subject }) => [id, subject]));
  const [missing, late, warnings, strayIds]: [string[], string[], string[], number[]] = [[], [], [], []];
  /** Returns whether a subject has the id. */
  const checkUses = async (id: number): Promise<boolean> => {
    const uses = (await unlessRefused(registry.listUses(id, subjectsById.get(id)), ...HIDDEN)) ?? [];
    for (const { subject, version } of uses.filter((use) => !known.has(`${use.version} ${use.subject}`))) {
      const isListed = (await unlessRefused(registry.listVersions(subject, true), ...HIDDEN))?.includes(version) === true;
      // The subject did not list this version when it was read. If it does now, the version is new.
      if (isListed) late.push(`version ${version} of ${subject} was registered during the import`);
      else missing.push(`version ${version} of ${subject}, which has the id ${id}`);
    }
    return uses.length > 0;
  };
  const checkFrom = async (first: number): Promise<void> => {
    if (first > 0) await checkUses(first);
    for (let id = first + 1; !subjectsById.has(id) && id <= Math.min(first + MOST_IN_A_ROW, MAX_ID); id++) {
      if ((await unlessRefused(registry.readSchema(id), ...HIDDEN)) === undefined) return;
      if (!(await checkUses(id))) strayIds.push(id);
    }
  };
  await readEach([0, ...subjectsById.keys()], checkFrom, (done, total) => progress(`reading the ids of ${registry.name}`, done, total));
  if (strayIds.length > 0) {
    const shown = strayIds.toSorted((left, right) => right - left).slice(0, 10);
    warnings.push(
      `the source serves ids without a subject, such as ${shown.join(", ")}. They are not copied, so their records cannot be decoded`,
    );
  }
  return { missing, late, warnings };
}
