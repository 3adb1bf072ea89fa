/** The context of one schema registry request, and the look-ups that all kinds of requests share. */
import type { Clock } from "../../base/clock.ts";
import type { Config } from "../../config/config.ts";
import type { SchemaDecoder } from "../../schema/schema-decoder.ts";
import { quote, RegistryError } from "../registry-error.ts";
import type { RegistryPermissions } from "../registry-permissions.ts";
import type { RegistryState, Version } from "../state/registry-state.ts";
import type { RegistryStore } from "../state/registry-store.ts";
import { getMode } from "../state/settings.ts";
import type { TenantSubjects } from "../tenant-subjects.ts";

export interface Asked extends RegistryStore {
  readonly permissions: RegistryPermissions;
  readonly names: TenantSubjects;
  readonly config: Config;
  readonly clock: Clock;
  readonly getDecoder: () => SchemaDecoder;
  /**
   * Whether the client needs the map fields of a Protobuf schema written as `map<K, V>`, and not as explicit `map_entry` messages. Clients
   * that compile the schema's text need that, because the compiler rejects such messages. Such a client still counts each map when it
   * assigns indexes to the nested messages.
   */
  readonly wantsShortMaps: boolean;
  /**
   * Logs a change of the registry for auditing. `done` says what happened, such as "deleted context X". The caller's name is put before it.
   */
  report(done: string): void;
}

export type VersionName = number | "latest";

export const isLive = ({ isDeleted }: Version): boolean => !isDeleted;

export function subjectNotFound(subject: string): RegistryError {
  return new RegistryError("SUBJECT_NOT_FOUND", `Subject ${quote(subject)} not found.`);
}

/** Returns the subject's versions. Throws a RegistryError if there are none. */
export function expectVersions(state: RegistryState, subject: string, withDeleted: boolean): readonly Version[] {
  const all = state.getVersions(subject);
  const versions = withDeleted ? all : all.filter(isLive);
  if (versions.length === 0) throw subjectNotFound(subject);
  return versions;
}

/** Returns one version of a subject. Throws a RegistryError if the subject or the version does not exist. */
export function expectVersion(state: RegistryState, subject: string, name: VersionName, withDeleted: boolean): Version {
  const found = expectVersions(state, subject, withDeleted).findLast(({ version }) => name === "latest" || version === name);
  if (found === undefined) throw new RegistryError("VERSION_NOT_FOUND", `Version ${name} not found.`);
  return found;
}

/** Throws a RegistryError if the subject is in a read-only mode. */
export function expectWritable(state: RegistryState, subject: string): void {
  const mode = getMode(state, subject);
  if (mode !== "READONLY" && mode !== "READONLY_OVERRIDE") return;
  const what = subject === "" ? "The registry" : `Subject ${quote(subject)}`;
  throw new RegistryError("OPERATION_NOT_PERMITTED", `${what} is in read-only mode. Set the mode READWRITE first.`);
}

/**
 * Returns a subject whose ACLs allow the caller to read one of `versions`, or undefined if there is none. It is either the version's own
 * subject, or that of a schema which refers to the version. A user who may read a schema may also read its references, because the schema
 * is unusable without them.
 */
export function findReadingRight({ state, permissions }: Asked, versions: readonly Version[]): string | undefined {
  const reached = new Set(versions);
  for (const version of reached) {
    if (permissions.may("read", version.subject)) return version.subject;
    for (const referrer of state.listReferrers(version)) reached.add(referrer);
  }
  return undefined;
}

/**
 * If `subject` does not exist, returns the subjects of the same name in other contexts that the caller may read. The contexts of tenants
 * are left out, because their subjects belong to other topics.
 */
export function listNamesakes({ state, permissions, names }: Asked, subject: string, withDeleted: boolean): string[] {
  const exists = (each: string): boolean => state.getVersions(each).some((version) => withDeleted || isLive(version));
  if (exists(subject) || names.findTenant(subject) !== undefined) return [];
  return state.listNamesakes(subject).filter((each) => exists(each) && !names.isInTenantContext(each) && permissions.may("read", each));
}

/**
 * Returns one version of a subject if the caller may read it, and otherwise throws a RegistryError. A caller without the permission does
 * not learn whether the version exists.
 */
export function expectReadable(asked: Asked, subject: string, name: VersionName, withDeleted: boolean): Version {
  const wanted = name === "latest" ? asked.state.getVersions(subject).findLast(isLive) : asked.state.getVersion(subject, name);
  const isShown = wanted !== undefined && (name !== "latest" || !withDeleted) && findReadingRight(asked, [wanted]) !== undefined;
  if (!isShown) asked.permissions.demand("read", subject);
  return expectVersion(asked.state, subject, name, withDeleted);
}
