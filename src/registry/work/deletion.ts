/**
 * Deletes versions of a subject in the schema registry. A soft deletion hides them from their subject, and their ids still work. A
 * permanent deletion must follow a soft one, and removes their records.
 */
import { DEFAULT_CONTEXT, getContext, qualify } from "../../schema/subject-names.ts";
import { quote, RegistryError } from "../registry-error.ts";
import { toStoredValue, type Version } from "../state/registry-state.ts";
import type { StoredRecord } from "../state/stored-records.ts";
import { type Asked, expectVersion, expectVersions, expectWritable, isLive, type VersionName } from "./asked.ts";

const MAX_NAMED_REFERRERS = 5;

/** Returns the numbers of the deleted versions. The subject's settings are deleted too. */
export function deleteSubject(asked: Asked, subject: string, isPermanent: boolean): Promise<number[]> {
  const { state, permissions } = asked;
  permissions.demand("delete", subject);
  return asked.change(async ({ write }) => {
    const all = expectVersions(state, subject, true);
    const live = all.filter(isLive);
    expectWritable(state, subject);
    if (isPermanent && live.length > 0) {
      throw new RegistryError(
        "SUBJECT_NOT_SOFT_DELETED",
        `Subject ${quote(subject)} was not deleted first before being permanently deleted.`,
      );
    }
    if (!isPermanent && live.length === 0) {
      throw new RegistryError(
        "SUBJECT_SOFT_DELETED",
        `Subject ${quote(subject)} was soft deleted. Set permanent=true to delete permanently.`,
      );
    }
    const versions = isPermanent ? all : live;
    await write([...planDeletion(asked, versions, isPermanent), ...planReset(asked, subject)]);
    asked.report(`${isPermanent ? "permanently deleted" : "soft-deleted"} subject ${quote(subject)}`);
    return versions.map(({ version }) => version);
  });
}

/** Returns the number of the deleted version. */
export function deleteVersion(asked: Asked, subject: string, name: VersionName, isPermanent: boolean): Promise<number> {
  const { state, permissions } = asked;
  permissions.demand("delete", subject);
  return asked.change(async ({ write }) => {
    const found = expectVersion(state, subject, name, isPermanent || name !== "latest");
    const what = `Subject ${quote(subject)} Version ${found.version}`;
    expectWritable(state, subject);
    if (isPermanent && !found.isDeleted) {
      throw new RegistryError("VERSION_NOT_SOFT_DELETED", `${what} was not deleted first before being permanently deleted.`);
    }
    if (!isPermanent && found.isDeleted) {
      throw new RegistryError("VERSION_SOFT_DELETED", `${what} was soft deleted. Set permanent=true to delete permanently.`);
    }
    await write(planDeletion(asked, [found], isPermanent));
    asked.report(`${isPermanent ? "permanently deleted" : "soft-deleted"} version ${found.version} of subject ${quote(subject)}`);
    return found.version;
  });
}

/** Deletes an empty context. A context exists only through its subjects, so only its settings are left to delete. */
export function deleteContext(asked: Asked, context: string): Promise<object> {
  const { state, permissions } = asked;
  permissions.demandContext(qualify("", context), `delete context ${quote(context)}`);
  if (context === DEFAULT_CONTEXT) throw new RegistryError("OPERATION_NOT_PERMITTED", "The default context cannot be deleted.");
  return asked.change(async ({ write }) => {
    if (state.listSubjects().some((subject) => getContext(subject) === context)) {
      throw new RegistryError("CONTEXT_NOT_EMPTY", `Context ${quote(context)} is not empty. Delete its subjects permanently first.`);
    }
    const scope = qualify("", context);
    const records = planReset(asked, scope);
    if (records.length === 0) return {};
    expectWritable(state, scope);
    await write(records);
    asked.report(`deleted context ${quote(context)}`);
    return {};
  });
}

/**
 * Deletes the registry settings of a tenant that is being deleted: those of its context, and those of its subjects without versions, such
 * as aliases. It does so even if the tenant's context is in a read-only mode.
 */
export async function deleteTenantSettings(asked: Asked, tenant: string): Promise<object> {
  const { state, names } = asked;
  const plan = (): StoredRecord[] =>
    [...new Set([...state.listScopes("CONFIG"), ...state.listScopes("MODE")])]
      .filter((scope) => names.findTenant(scope) === tenant && state.getVersions(scope).length === 0)
      .flatMap((scope) => planReset(asked, scope));
  if (plan().length === 0) return {};
  return asked.change(async ({ write }) => {
    expectWritable(state, "");
    const records = plan();
    if (records.length > 0) await write(records);
    asked.report(`deleted the settings of the tenant ${tenant}`);
    return {};
  });
}

function planReset({ state }: Asked, subject: string): StoredRecord[] {
  const kinds = (["CONFIG", "MODE"] as const).filter((kind) => state.getSetting(kind, subject) !== undefined);
  return kinds.map((kind) => ({ kind, subject, value: null }));
}

/**
 * Returns the records that delete `versions`, or throws if another schema refers to one. For a permanent deletion, references of
 * soft-deleted schemas count too, because those schemas still decode records.
 */
function planDeletion(
  { state, permissions, names: { member } }: Asked,
  versions: readonly Version[],
  isPermanent: boolean,
): StoredRecord[] {
  const deleted = new Set(versions);
  for (const version of versions) {
    const referrers = state.listReferrers(version).filter((each) => !deleted.has(each) && (isPermanent || isLive(each)));
    if (referrers.length === 0) continue;
    const shown = referrers.filter(({ subject }) => permissions.may("list", subject)).slice(0, MAX_NAMED_REFERRERS);
    const names = shown.map((each) => `version ${each.version} of ${quote(each.subject)}`);
    if (referrers.length > shown.length) names.push(`${member === undefined ? referrers.length - shown.length : "some"} not named here`);
    throw new RegistryError(
      "REFERENCE_EXISTS",
      `One or more references exist to version ${version.version} of subject ${quote(version.subject)}: ${names.join(", ")}. ` +
        `Delete those ${isPermanent ? "permanently " : ""}first.`,
    );
  }
  // Delete the newest version first. A crash may interrupt the writes, and must not leave a version that refers to an older, deleted one.
  return versions.toReversed().map((each) => ({
    kind: "SCHEMA",
    subject: each.subject,
    version: each.version,
    value: isPermanent ? null : { ...toStoredValue(each), isDeleted: true },
  }));
}
