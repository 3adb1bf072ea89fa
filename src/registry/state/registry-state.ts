/**
 * The schema registry's state in memory: the result of replaying the topic `_schemas`. Nothing else changes it, so it holds only what is
 * durable.
 *
 * An array that a method returns is never modified later, so callers may keep it across an `await`. The exception is `listSubjects`.
 */

import { findFirstIndex } from "../../base/collections/lists.ts";
import type { JsonObject } from "../../base/text/json.ts";
import type { PlainRecord } from "../../coordinator/plain-batch.ts";
import { DecodeError } from "../../protocol/codec-error.ts";
import { tryReadSubjectTenant } from "../../protocol/tenants/named-tenants.ts";
import { DEFAULT_CONTEXT, getContext, qualify, splitSubject } from "../../schema/subject-names.ts";
import { computeContentGuid, digestContent } from "./guids.ts";
import {
  formatKey,
  formatValue,
  parseRecord,
  type Reference,
  type SchemaValue,
  type SettingKind,
  type StoredRecord,
} from "./stored-records.ts";

/** One version of a subject. */
export interface Version extends SchemaValue {
  readonly subject: string;
  /**
   * The tenant to which the subject would belong by its name, such as "shop" for `:.shop:orders-value`. That tenant need not exist.
   * `TenantSubjects` decides whether the subject really belongs to it.
   */
  readonly tenantName: string | undefined;
  readonly version: number;
  readonly guid: string;
  /** Whether the version's record in `_schemas` has a GUID. If not, `guid` is computed as Confluent's registry does. */
  readonly hasStoredGuid: boolean;
  /** The hash of the content. It is also the GUID, unless the version comes from another registry. */
  readonly digest: string;
  /** Whether another registry has stored this version, or it was imported from one. Its text is then formatted in that registry's way. */
  readonly isForeign: boolean;
  /** The estimated memory of this version: the size of its record in `_schemas`, plus 500 bytes for its JavaScript objects. */
  readonly sizeBytes: number;
}

/** Converts a subject version in memory back to the value of its `_schemas` record, for example to write it again as soft-deleted. */
export function toStoredValue({ id, guid, hasStoredGuid, content, isDeleted, unknownFields }: Version): SchemaValue {
  return { id, guid: hasStoredGuid ? guid : undefined, content, isDeleted, unknownFields };
}

const NONE: readonly Version[] = [];
const VERSION_OVERHEAD_BYTES = 500;

/**
 * A map from a key to versions. Most keys have one version, which is stored directly, and a few have a set of thousands. A set for each key
 * would double the registry's memory.
 */
class VersionIndex<Key> {
  readonly #map = new Map<Key, Version | Set<Version>>();

  get(key: Key): readonly Version[] {
    const held = this.#map.get(key);
    if (held === undefined) return NONE;
    return held instanceof Set ? [...held] : [held];
  }

  getFirst(key: Key): Version | undefined {
    const held = this.#map.get(key);
    return held instanceof Set ? held.values().next().value : held;
  }

  add(key: Key, version: Version): void {
    const held = this.#map.get(key);
    if (held instanceof Set) held.add(version);
    else this.#map.set(key, held === undefined ? version : new Set([held, version]));
  }

  delete(key: Key, version: Version): void {
    const held = this.#map.get(key);
    if (held instanceof Set) held.delete(version);
    if (held === version || (held instanceof Set && held.size === 0)) this.#map.delete(key);
  }
}

const nameVersion = (subject: string, version: number): string => `${version} ${subject}`;
const asBuffer = (bytes: Uint8Array): Buffer => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);

export class RegistryState {
  /** The highest schema id in all records of `_schemas` that were replayed, including the ids of schemas that were deleted since. */
  highestId = 0;
  versionCount = 0;
  /** The size of all versions. */
  sizeBytes = 0;
  settingBytes = 0;
  /**
   * The bytes of schema versions and settings, by tenant name. The name is derived from the subject, whether or not such a tenant exists.
   */
  readonly #tenantBytes = new Map<string, number>();
  /** Each subject's versions, sorted by version. No list is empty. */
  readonly #subjects = new Map<string, readonly Version[]>();
  /** The sorted names of all subjects. The list is built at its first use, and is kept sorted from then on. */
  #sortedSubjects: string[] | undefined;
  readonly #byId = new VersionIndex<number>();
  /** How many subjects each context has. The default one is left out. */
  readonly #contexts = new Map<string, number>();
  /** The versions, by GUID and by digest. */
  readonly #byGuid = new VersionIndex<string>();
  /** For each referenced version, the versions whose schemas refer to it. The key is "VERSION SUBJECT". */
  readonly #referrers = new VersionIndex<string>();
  readonly #settings = { CONFIG: new Map<string, JsonObject>(), MODE: new Map<string, JsonObject>() };
  /**
   * Another registry may write the same JSON key of `_schemas` with different bytes, such as another order of fields. This maps each key as
   * Weir writes it to the other spellings that the topic has, as Latin-1 strings. Log compaction compares bytes, so a deletion needs a
   * tombstone for each spelling.
   */
  readonly #otherKeys = new Map<string, readonly string[]>();

  /** Returns the versions oldest first, including the soft-deleted ones. */
  getVersions(subject: string): readonly Version[] {
    return this.#subjects.get(subject) ?? NONE;
  }

  getVersion(subject: string, version: number): Version | undefined {
    return this.getVersions(subject).findLast((each) => each.version === version);
  }

  /** Returns the versions with this schema id, in all contexts. */
  findById(id: number): readonly Version[] {
    return this.#byId.get(id);
  }

  /**
   * Returns the versions with this schema GUID. If another registry stored a version without a GUID, two GUIDs match it. One is computed in
   * the same way as in Confluent's registry. The other is Weir's own hash (`digest`), which an earlier release returned as the GUID.
   * Produced records may carry either.
   */
  findByGuid(guid: string): readonly Version[] {
    const all = this.#byGuid.get(guid);
    const own = all.filter((each) => each.guid === guid);
    const isFormer = (each: Version): boolean =>
      each.digest === guid ? !each.hasStoredGuid : own.length === 0 || own.some(({ digest }) => digest === each.digest);
    return [...own, ...all.filter((each) => each.guid !== guid && isFormer(each))];
  }

  findByDigest(digest: string): readonly Version[] {
    return this.#byGuid.get(digest).filter((each) => each.digest === digest);
  }

  /** Returns the subjects of this name in all contexts except the default one, sorted. */
  listNamesakes(name: string): string[] {
    const subjects = [...this.#contexts.keys()].map((context) => qualify(name, context));
    return subjects.filter((subject) => this.#subjects.has(subject)).sort();
  }

  /** Returns the version that a schema of the subject `from` refers to. A reference without a context is in the context of `from`. */
  findReferenced(from: string, { subject, version }: Reference): Version | undefined {
    const qualified = qualify(subject, getContext(from));
    return version === -1 ? this.getVersions(qualified).findLast(({ isDeleted }) => !isDeleted) : this.getVersion(qualified, version);
  }

  listReferrers({ subject, version }: Version): readonly Version[] {
    return this.#referrers.get(nameVersion(subject, version));
  }

  /** Returns the sorted subjects, including the soft-deleted ones. The list changes in place, so copy it before an `await`. */
  listSubjects(): readonly string[] {
    this.#sortedSubjects ??= [...this.#subjects.keys()].sort();
    return this.#sortedSubjects;
  }

  getSetting(kind: SettingKind, subject: string): JsonObject | undefined {
    return this.#settings[kind].get(subject);
  }

  /** Returns the subjects and contexts that have their own configuration, or their own mode, depending on `kind`. */
  listScopes(kind: SettingKind): string[] {
    return [...this.#settings[kind].keys()];
  }

  getTenantBytes(tenant: string): number {
    return this.#tenantBytes.get(tenant) ?? 0;
  }

  /**
   * Encodes `record` for `_schemas`. The topic may hold the same key in several JSON spellings. A deletion becomes one tombstone for each
   * spelling, because otherwise an older value could come back after log compaction.
   */
  encode(record: StoredRecord): PlainRecord[] {
    const [key, value] = [formatKey(record), formatValue(record)];
    if (value !== null) return [{ key: Buffer.from(key), value: Buffer.from(value) }];
    const others = (this.#otherKeys.get(key) ?? []).map((other) => Buffer.from(other, "latin1"));
    return [...others, Buffer.from(key)].map((bytes) => ({ key: bytes, value: null }));
  }

  /** Applies one record of `_schemas` to the state. If the record is invalid, it throws a DecodeError and changes nothing. */
  replay({ key, value }: PlainRecord): void {
    if (key === null) throw new DecodeError("the record has no key");
    const keyText = asBuffer(key).toString();
    const record = parseRecord(keyText, value === null ? null : asBuffer(value).toString());
    if (record === undefined) return;
    const subject = qualify(record.subject, DEFAULT_CONTEXT);
    if (record.kind === "DELETE_SUBJECT") {
      for (const each of this.getVersions(subject)) if (each.version <= record.version) this.#put({ ...each, isDeleted: true });
    } else if (record.kind === "CLEAR_SUBJECT") this.#clear(subject);
    else {
      const ownKey = formatKey({ ...record, subject });
      if (ownKey !== keyText && record.value !== null) this.#noteKey(ownKey, asBuffer(key).toString("latin1"));
      if (record.kind === "SCHEMA") this.#replayVersion(subject, record.version, record.value, value?.length ?? 0);
      else this.#replaySetting(record.kind, subject, record.value);
    }
  }

  #replaySetting(kind: SettingKind, subject: string, value: JsonObject | null): void {
    const measure = (setting: JsonObject | null | undefined): number =>
      setting ? subject.length + JSON.stringify(setting).length + VERSION_OVERHEAD_BYTES : 0;
    const growthBytes = measure(value) - measure(this.getSetting(kind, subject));
    this.settingBytes += growthBytes;
    this.#countForTenant(tryReadSubjectTenant(subject), growthBytes);
    if (value === null) this.#settings[kind].delete(subject);
    else this.#settings[kind].set(subject, value);
  }

  #countForTenant(tenant: string | undefined, growthBytes: number): void {
    if (tenant === undefined) return;
    const bytes = this.getTenantBytes(tenant) + growthBytes;
    if (bytes === 0) this.#tenantBytes.delete(tenant);
    else this.#tenantBytes.set(tenant, bytes);
  }

  #noteKey(ownKey: string, other: string): void {
    const known = this.#otherKeys.get(ownKey) ?? [];
    if (!known.includes(other)) this.#otherKeys.set(ownKey, [...known, other]);
  }

  #replayVersion(subject: string, version: number, value: SchemaValue | null, recordBytes: number): void {
    if (value === null) {
      this.#remove(subject, version);
      return;
    }
    const { id, isDeleted, unknownFields } = value;
    const computed = digestContent(subject, value.content);
    // Many subjects may have an identical schema. Its content is then shared with an existing version, so that it is in memory only once.
    const twin = this.#byGuid.getFirst(computed);
    const { content, digest } = twin?.digest === computed ? twin : { content: value.content, digest: computed };
    const hasStoredGuid = value.guid !== undefined;
    const guid = value.guid === digest ? digest : (value.guid ?? computeContentGuid(content));
    this.highestId = Math.max(this.highestId, id);
    const { subject: name, tenantName } = this.getVersions(subject)[0] ?? { subject, tenantName: tryReadSubjectTenant(subject) };
    const [isForeign, sizeBytes] = [value.guid !== digest, recordBytes + VERSION_OVERHEAD_BYTES];
    this.#put({
      subject: name,
      tenantName,
      version,
      id,
      guid,
      hasStoredGuid,
      digest,
      content,
      isDeleted,
      unknownFields,
      isForeign,
      sizeBytes,
    });
  }

  #put(added: Version): void {
    const { subject, version } = added;
    const versions = this.getVersions(subject);
    const before = versions.findLastIndex((each) => each.version <= version);
    const replaced = versions[before]?.version === version ? versions[before] : undefined;
    if (replaced !== undefined) this.#index("delete", replaced);
    if (versions.length === 0) {
      this.#sortedSubjects?.splice(this.#findPlace(subject), 0, subject);
      this.#countSubject(subject, 1);
    }
    this.#subjects.set(subject, replaced === undefined ? versions.toSpliced(before + 1, 0, added) : versions.with(before, added));
    this.#index("add", added);
  }

  #remove(subject: string, version: number): void {
    const removed = this.getVersion(subject, version);
    if (removed === undefined) return;
    this.#index("delete", removed);
    const rest = this.getVersions(subject).filter((each) => each !== removed);
    if (rest.length > 0) this.#subjects.set(subject, rest);
    else {
      this.#subjects.delete(subject);
      this.#sortedSubjects?.splice(this.#findPlace(subject), 1);
      this.#countSubject(subject, -1);
    }
  }

  #countSubject(subject: string, change: 1 | -1): void {
    const context = getContext(subject);
    const count = (this.#contexts.get(context) ?? 0) + change;
    if (count === 0 || context === DEFAULT_CONTEXT) this.#contexts.delete(context);
    else this.#contexts.set(context, count);
  }

  /** Removes the soft-deleted versions of `scope`, which is a subject or a context. */
  #clear(scope: string): void {
    const { context, name } = splitSubject(scope);
    const subjects = name === "" ? [...this.#subjects.keys()].filter((subject) => getContext(subject) === context) : [scope];
    for (const subject of subjects) for (const each of this.getVersions(subject)) if (each.isDeleted) this.#remove(subject, each.version);
  }

  #index(change: "add" | "delete", version: Version): void {
    this.versionCount += change === "add" ? 1 : -1;
    this.sizeBytes += change === "add" ? version.sizeBytes : -version.sizeBytes;
    this.#countForTenant(version.tenantName, change === "add" ? version.sizeBytes : -version.sizeBytes);
    this.#byId[change](version.id, version);
    this.#byGuid[change](version.digest, version);
    if (version.guid !== version.digest) this.#byGuid[change](version.guid, version);
    // Also index a soft-deleted version by the GUID that Confluent's registry would compute, because produced records may carry that GUID.
    // The version itself may have lost it. When an earlier release soft-deleted a version from another registry, it overwrote the GUID with
    // Weir's own hash.
    else if (version.isDeleted) this.#byGuid[change](computeContentGuid(version.content), version);
    for (const reference of version.content.references) {
      this.#referrers[change](nameVersion(qualify(reference.subject, getContext(version.subject)), reference.version), version);
    }
  }

  /** Returns the subject's position in the sorted subjects. */
  #findPlace(subject: string): number {
    const sorted = this.listSubjects();
    return findFirstIndex(0, sorted.length, (index) => sorted[index]! >= subject);
  }
}
