/** Finds the schemas that one topic in a backup needs, by replaying the `_schemas` topic of the same restore point. */

import { RECORD_PARTS } from "../../config/topics/record-parts.ts";
import { replayRecords } from "../../coordinator/replay-records.ts";
import type { ClusterImage } from "../../metadata/image.ts";
import { findTenantOfName } from "../../metadata/maps/tenants.ts";
import { isRegistryTopic } from "../../metadata/registry-notes.ts";
import { readStoredBatch } from "../../partition/batch/batch-layout.ts";
import type { Decompress } from "../../partition/batch/batch-validation.ts";
import { viewOf } from "../../protocol/big-endian.ts";
import { decompress } from "../../protocol/compression.ts";
import { batchAttributes, CONTROL_BIT } from "../../protocol/record-batch.ts";
import type { DecodedRecord } from "../../protocol/records.ts";
import { RegistryState, type Version } from "../../registry/state/registry-state.ts";
import { TenantSubjects } from "../../registry/tenant-subjects.ts";
import { DEFAULT_CONTEXT, getContext, splitSubject } from "../../schema/subject-names.ts";
import { type RecordPart, type SchemaId, splitSchemaId } from "../../schema/wire-format.ts";
import { listRanges, readTopic, type TopicSource } from "./topic-reader.ts";

export interface NeededSchema {
  readonly part: RecordPart;
  readonly version: Version;
  /** Whether the schema's subject is the topic's own, `TOPIC-key` or `TOPIC-value`. */
  readonly isOwn: boolean;
}

/**
 * Loads the schema registry's state from the restore point's `_schemas` topic. Returns undefined if it has no schemas. Rejects with the
 * error code "backup-damaged", or with an error of the object store.
 */
export async function readTopicSchemas(source: TopicSource, image: ClusterImage): Promise<TopicSchemas | undefined> {
  const topic = [...image.topics()].find(isRegistryTopic);
  if (topic === undefined) return undefined;
  const { world } = source;
  const unpack: Decompress = (codec, bytes, start, end, maxBytes) =>
    decompress(codec, bytes.subarray(start, end), maxBytes, world.blockCodecs);
  const [log, state] = [{ ...source, topic }, new RegistryState()];
  const fromOffset = topic.partitions[0]!.logStartOffset;
  // An unreadable record of `_schemas` is ignored (`setAside` does nothing), because the original cluster's registry skipped it too.
  const options = { fromOffset, decompress: unpack, replay: state.replay.bind(state), setAside: () => {} };
  for await (const blocks of readTopic(log, [await listRanges(log, 0, fromOffset)])) {
    world.onProgress(() => "reading the schemas");
    for (const bytes of blocks.flatMap(({ batches }) => batches))
      if (!isControl(bytes)) replayRecords(bytes, readStoredBatch(viewOf(bytes), 0), options);
  }
  return state.versionCount === 0 ? undefined : new TopicSchemas(state, image, source.topic.name, unpack);
}

export class TopicSchemas {
  readonly state: RegistryState;
  /** The topic's name without its tenant's prefix. */
  readonly shortName: string;
  readonly #topic: string;
  readonly #tenant: string | undefined;
  readonly #names: TenantSubjects;
  readonly #unpack: Decompress;
  /**
   * The number of non-null keys and values in the topic, in total and by schema id. `byId` counts only ids that the registry has, which
   * bounds its size.
   */
  readonly #counts = { key: { all: 0, byId: new Map<SchemaId, number>() }, value: { all: 0, byId: new Map<SchemaId, number>() } };

  constructor(state: RegistryState, image: ClusterImage, topic: string, unpack: Decompress) {
    this.state = state;
    this.#topic = topic;
    this.#tenant = findTenantOfName(image, topic)?.name;
    this.shortName = this.#tenant === undefined ? topic : topic.slice(this.#tenant.length + 1);
    this.#names = new TenantSubjects(image, "broker");
    this.#unpack = unpack;
  }

  noteBatch(bytes: Uint8Array): void {
    if (isControl(bytes)) return;
    // A batch that cannot be decoded is not searched for schema ids. A cluster link may have copied such a batch. It is still restored
    // unchanged.
    const options = { fromOffset: 0, decompress: this.#unpack, replay: this.#noteRecord.bind(this), setAside: () => {} };
    replayRecords(bytes, readStoredBatch(viewOf(bytes), 0), options);
  }

  /**
   * Returns the schemas whose ids appear in the batches passed to `noteBatch`. It adds the latest versions of the topic's own subjects,
   * which producers and schema validation use.
   */
  listNeeded(): readonly NeededSchema[] {
    return RECORD_PARTS.flatMap((part) => {
      const own = this.#names.read(`${this.#topic}-${part}`, this.state);
      const { all, byId } = this.#counts[part];
      const named = [...byId].flatMap(([id, count]) => {
        const version = this.#choose(id, own);
        return version === undefined ? [] : [{ version, count }];
      });
      // Arbitrary bytes can look like a schema id. For example, the 64-bit key 16,777,216 begins like the id 1. So a schema outside the
      // topic's own subject counts only if most of the topic's records begin with a known id.
      const isUsual = 2 * named.reduce((sum, { count }) => sum + count, 0) > all;
      const versions = new Set(named.map(({ version }) => version).filter(({ subject }) => isUsual || subject === own));
      const latest = this.state.getVersions(own).findLast(({ isDeleted }) => !isDeleted);
      if (latest !== undefined) versions.add(latest);
      return Array.from(versions, (version) => ({ part, version, isOwn: version.subject === own }));
    });
  }

  /**
   * Returns whether the topic belongs to a tenant, and the subject does not belong to that tenant. That can happen because the tenant's
   * users can write any schema id into a record.
   */
  isOutside(subject: string): boolean {
    return this.#tenant !== undefined && this.#names.findTenant(subject) !== this.#tenant;
  }

  /** Returns the subject's Schema Registry context, or the default context if the subject is in a tenant's own context. */
  getPlainContext(subject: string): string {
    return this.#names.isInTenantContext(subject) ? DEFAULT_CONTEXT : getContext(subject);
  }

  #noteRecord(record: DecodedRecord): void {
    for (const part of RECORD_PARTS) {
      const [data, counts] = [record[part], this.#counts[part]];
      if (data === null) continue;
      counts.all += 1;
      const named = splitSchemaId(part, data, record.headers);
      if (typeof named !== "object") continue;
      const count = counts.byId.get(named.id);
      if (count !== undefined || this.#findAll(named.id).length > 0) counts.byId.set(named.id, (count ?? 0) + 1);
    }
  }

  #findAll(id: SchemaId): readonly Version[] {
    return typeof id === "number" ? this.state.findById(id) : this.state.findByGuid(id);
  }

  /**
   * Chooses one of the subject versions that have this schema id, as the topic's readers would. It prefers the topic's own subject, `own`.
   * A version of another tenant is never chosen.
   */
  #choose(id: SchemaId, own: string): Version | undefined {
    const all = this.#findAll(id);
    const ofTenant = (tenant: string | undefined) => all.filter((each) => this.#names.findTenantOfVersion(each) === tenant);
    const usable = [...ofTenant(this.#tenant), ...ofTenant(undefined)];
    return (
      usable.findLast(({ subject }) => subject === own) ??
      usable.find(({ subject }) => splitSubject(subject).name === splitSubject(own).name) ??
      usable.find(({ subject }) => this.getPlainContext(subject) === DEFAULT_CONTEXT) ??
      usable[0]
    );
  }
}

function isControl(bytes: Uint8Array): boolean {
  return (batchAttributes(bytes, 0) & CONTROL_BIT) !== 0;
}
