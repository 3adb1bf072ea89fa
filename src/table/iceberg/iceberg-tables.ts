/** Loads, commits and maintains Iceberg tables. It keeps only caches, so any number of brokers may use one table at once. */

import type { Clock } from "../../base/clock.ts";
import { BoundedMap } from "../../base/collections/bounded-map.ts";
import { LruCache } from "../../base/collections/lru-cache.ts";
import type { Random } from "../../base/random.ts";
import { findHighestId } from "../../schema/columns/column-types.ts";
import type { TableSchema } from "../../schema/columns/table-schema.ts";
import type { Logger } from "../../telemetry/telemetry.ts";
import type { Catalog } from "../catalog/catalog.ts";
import { getNamePrefix } from "../files/file-names.ts";
import type { OpenTableFiles } from "../files/table-files.ts";
import { KAFKA_PARTITION } from "../rows/kafka-columns.ts";
import { findColumn } from "./foreign-changes.ts";
import { type Expiry, keepAll, planExpiry, planMaintainedExpiry } from "./history.ts";
import { Content, type Manifest } from "./manifests/manifest-format.ts";
import { type ManifestCaches, ManifestReader } from "./manifests/manifest-reader.ts";
import { findOpenFiles } from "./manifests/open-files.ts";
import { findNextSchemaId, MAX_METADATA_LOG_ENTRIES } from "./metadata-file.ts";
import { renumberNewFields } from "./schema-fields.ts";
import { type Retention, SnapshotWriter, type TableWork } from "./snapshot-writer.ts";
import { Sweep } from "./sweep.ts";
import { AHEAD_PROPERTY, printOrigin, printPosition } from "./table-properties.ts";
import { getLoadedTable, getState, readManifests, toVersion } from "./table-state.ts";
import type { Lifetimes, OpenFile, TableChange, TableOrigin, Tables, TableVersion } from "./tables.ts";

export interface IcebergTablesOptions {
  readonly catalog: Catalog;
  readonly openFiles: OpenTableFiles;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  /** Overrides the minimum time for which the files of a replaced snapshot are kept, which is normally `MIN_KEPT_MS`. */
  readonly tableKeptMs?: number | undefined;
}

const LIST_CACHE_BYTES = 32 * 1024 ** 2;
const DIGEST_CACHE_BYTES = 96 * 1024 ** 2;
const MAX_REMEMBERED_SWEEPS = 100_000;
/** The maximum number of commits in one call of `maintain`, including those that conflict. */
const MAX_MAINTENANCE_COMMITS = 8;
/** The limit for the total size of the manifests that retention rewrites in one Iceberg commit. */
const MAX_RETENTION_BYTES = 8 * 1024 ** 2;
const FIRST_PARTITION_FIELD_ID = 1_000;
const NO_CHANGE: TableChange = { added: [], removed: [] };

export class IcebergTables implements Tables {
  readonly #options: IcebergTablesOptions;
  readonly #caches: ManifestCaches = { lists: new LruCache(LIST_CACHE_BYTES), digests: new LruCache(DIGEST_CACHE_BYTES) };
  readonly #openFiles = new WeakMap<TableVersion, readonly OpenFile[]>();
  /**
   * The state of the periodic deletion of unused files, by table UUID. `mark` identifies the version of the table at the last run, so that
   * an unchanged table is skipped. `cursor` is the sequence number at which the next run continues to check old files.
   */
  readonly #sweeps = new BoundedMap<string, { readonly mark: string; readonly cursor: number }>(MAX_REMEMBERED_SWEEPS);
  /**
   * The Iceberg commits for retention and snapshot expiry that are in progress, by table UUID. Other commits to the table wait for them.
   * With a short commit interval, these maintenance commits would otherwise lose every conflict.
   */
  readonly #maintaining = new Map<string, Promise<unknown>>();

  constructor(options: IcebergTablesOptions) {
    this.#options = options;
  }

  get identity(): string {
    return this.#options.catalog.identity;
  }

  get maintains(): boolean {
    return this.#options.catalog.maintains;
  }

  async load(name: string): Promise<TableVersion | undefined> {
    const loaded = await this.#options.catalog.load(name);
    return loaded === undefined ? undefined : toVersion(loaded);
  }

  async create(name: string, origin: TableOrigin, schema: TableSchema): Promise<TableVersion | "exists"> {
    const source = { "source-id": findColumn(schema, KAFKA_PARTITION)!.id, "field-id": FIRST_PARTITION_FIELD_ID };
    const fields = origin.mode === "append" ? [] : [{ name: KAFKA_PARTITION, transform: "identity", ...source }];
    // These properties tell an external catalog to delete the table's old metadata files. Weir cannot do that itself, because the catalog
    // writes and names those files.
    const cleaning = {
      "write.metadata.delete-after-commit.enabled": "true",
      "write.metadata.previous-versions-max": String(MAX_METADATA_LOG_ENTRIES),
    };
    const properties = { ...printOrigin(origin), ...(this.maintains ? {} : cleaning) };
    const created = await this.#options.catalog.create(name, origin.topicId, { schema, spec: { "spec-id": 0, fields }, properties });
    return created === "exists" ? created : toVersion(created);
  }

  isStale(version: TableVersion): boolean {
    const { catalog, clock } = this.#options;
    const loaded = getLoadedTable(version);
    return catalog.isStale(loaded) || clock.wallMs() >= (loaded.renewAtMs ?? Infinity);
  }

  async listOpenFiles(version: TableVersion): Promise<readonly OpenFile[]> {
    const known = this.#openFiles.get(version);
    if (known !== undefined) return known;
    const { state, reader } = await this.#begin(version);
    const found = await findOpenFiles(state, reader, await readManifests(state, reader));
    const files = [...found.values()].flat().sort((a, b) => a.sequenceNumber - b.sequenceNumber);
    this.#openFiles.set(version, files);
    return files;
  }

  async evolve(version: TableVersion, wanted: TableSchema): Promise<TableVersion | "conflict"> {
    const { loaded, metadata, schema: before } = getState(version);
    const schema = { ...renumberNewFields(before, wanted, metadata["last-column-id"]), "schema-id": findNextSchemaId(metadata) };
    const next = await this.#options.catalog.commit(loaded, [
      { action: "add-schema", schema, "last-column-id": Math.max(metadata["last-column-id"], findHighestId(schema)) },
      { action: "set-current-schema", "schema-id": -1 },
    ]);
    return next === "conflict" ? next : toVersion(next);
  }

  async adopt(version: TableVersion, topicId: string, endOffsets: readonly number[]): Promise<TableVersion | "conflict"> {
    const offsets = new Map(
      Array.from(version.offsets, ([partition, offset]) => [partition, Math.min(offset, endOffsets[partition] ?? 0)]),
    );
    const updates = printPosition(topicId, offsets);
    const next = await this.#options.catalog.commit(getState(version).loaded, [{ action: "set-properties", updates }]);
    return next === "conflict" ? next : toVersion(next);
  }

  async markAhead(version: TableVersion, finding: string): Promise<TableVersion | "conflict"> {
    const updates = { [AHEAD_PROPERTY]: finding };
    const next = await this.#options.catalog.commit(getState(version).loaded, [{ action: "set-properties", updates }]);
    return next === "conflict" ? next : toVersion(next);
  }

  async commit(version: TableVersion, change: TableChange, lifetimes: Lifetimes): Promise<TableVersion | "conflict"> {
    await this.#maintaining.get(version.uuid);
    const work = await this.#begin(version);
    return this.#commit(work, change, this.#planExpiry(version, lifetimes));
  }

  async maintain(version: TableVersion, lifetimes: Lifetimes, signal: AbortSignal): Promise<{ readonly deletedFiles: number }> {
    const current = await this.#commitMaintenance(await this.#renameMetadata(version), lifetimes, signal);
    return { deletedFiles: current === undefined ? 0 : await this.#sweep(current, signal) };
  }

  async #begin(version: TableVersion, signal?: AbortSignal): Promise<TableWork> {
    const { openFiles, clock, random } = this.#options;
    const state = getState(version);
    const files = await openFiles({ location: version.location, access: version.access });
    return { state, files, reader: new ManifestReader(state, files, this.#caches, clock, signal), clock, random, signal };
  }

  #planExpiry(version: TableVersion, { historyMs, isHistorySet }: Lifetimes): Expiry {
    const { clock, tableKeptMs } = this.#options;
    const state = getState(version);
    if (version.keepsAllFiles) return keepAll(state.progress);
    if (this.maintains) return planMaintainedExpiry(state, isHistorySet ? historyMs : Infinity, clock.earliestWallMs());
    return planExpiry(state, historyMs, clock.earliestWallMs(), clock.latestWallMs(), tableKeptMs);
  }

  async #commit(work: TableWork, change: TableChange, expiry: Expiry, retention?: Retention): Promise<TableVersion | "conflict"> {
    const { catalog, logger } = this.#options;
    const writer = new SnapshotWriter(work);
    const updates = await writer.write(change, expiry, retention);
    work.signal?.throwIfAborted();
    const next = await catalog.commit(work.state.loaded, updates);
    if (next === "conflict") return next;
    writer.noteCommitted();
    if (retention !== undefined) {
      const fields = { table: next.name, files: writer.removed.files, rows: writer.removed.rows };
      logger.info("table.retention-applied", "the oldest files of an Iceberg table have exceeded its retention, and are removed", fields);
    }
    return toVersion(next);
  }

  async #findRetention({ state, reader, clock }: TableWork, { retentionMs }: Lifetimes): Promise<Retention | undefined> {
    if (retentionMs < 0 || state.isPartitioned) return undefined;
    const beforeMs = clock.earliestWallMs() - retentionMs;
    const manifests: Manifest[] = [];
    let bytes = 0;
    for (const manifest of await readManifests(state, reader)) {
      if (bytes >= MAX_RETENTION_BYTES) break;
      if (manifest.content !== Content.rows || (await reader.findOldestMs(manifest)) >= beforeMs) continue;
      manifests.push(manifest);
      bytes += manifest.manifest_length;
    }
    return manifests.length === 0 ? undefined : { manifests, beforeMs };
  }

  /**
   * Makes an empty commit if the table's metadata file has the name format of earlier releases, which ClickHouse rejects. An idle table
   * gets no other commit that would replace the file.
   */
  async #renameMetadata(version: TableVersion): Promise<TableVersion> {
    const { loaded } = getState(version);
    if (loaded.metadataLocation?.startsWith(getNamePrefix(version.location, "metadata")) !== true) return version;
    const next = await this.#options.catalog.commit(loaded, []);
    return next === "conflict" ? version : toVersion(next);
  }

  /** Commits retention and snapshot expiry to the table. Returns the newest version that it has seen, or undefined if the table is gone. */
  async #commitMaintenance(version: TableVersion, lifetimes: Lifetimes, signal: AbortSignal): Promise<TableVersion | undefined> {
    const { uuid, name } = version;
    const gate = Promise.withResolvers<void>();
    let current = version;
    try {
      for (let commits = 0; commits < MAX_MAINTENANCE_COMMITS; commits++) {
        const work = await this.#begin(current, signal);
        const retention = await this.#findRetention(work, lifetimes);
        const expiry = this.#planExpiry(current, lifetimes);
        if (retention === undefined && !expiry.freesFiles) break;
        this.#maintaining.set(uuid, gate.promise);
        const committed = await this.#commit(work, NO_CHANGE, expiry, retention);
        const next = committed === "conflict" ? await this.load(name) : committed;
        if (next?.uuid !== uuid) return undefined;
        current = next;
      }
      return current;
    } finally {
      this.#maintaining.delete(uuid);
      gate.resolve();
    }
  }

  async #sweep(version: TableVersion, signal: AbortSignal): Promise<number> {
    const state = getState(version);
    const mark = `${version.sequenceNumber} ${state.metadata.snapshots.length} ${version.schema["schema-id"]}`;
    const last = this.#sweeps.get(version.uuid);
    if (this.maintains || version.keepsAllFiles || version.floor === 0 || last?.mark === mark) return 0;
    const { deletedFiles, cursor } = await new Sweep(await this.#begin(version, signal)).run(last?.cursor);
    this.#sweeps.set(version.uuid, { mark, cursor });
    return deletedFiles;
  }
}
