/** Constructs and connects the broker's components for Iceberg tables. `wire-tables.ts` loads this file if the cluster has such tables. */
import { ignoreTrouble } from "../../base/trouble.ts";
import { readTableMode } from "../../config/tables/topic-table.ts";
import type { ClusterMetadata, ImageView, TopicView } from "../../metadata/cluster-metadata.ts";
import { TABLE_BINDINGS } from "../../metadata/maps/table-bindings.ts";
import { TABLE_POINTERS } from "../../metadata/maps/table-pointers.ts";
import { getRegistryNote } from "../../metadata/registry-notes.ts";
import type { TableFields } from "../../protocol/tables/table-report.ts";
import type { RegistryPort } from "../../registry/registry.ts";
import { Committers } from "../../table/commit/committers.ts";
import { TableHold } from "../../table/hold/table-hold.ts";
import { IcebergTables } from "../../table/iceberg/iceberg-tables.ts";
import { ClusterJobs } from "../../table/jobs/cluster-jobs.ts";
import { FIRST_SCHEMA } from "../../table/rows/kafka-columns.ts";
import type { StoredTable } from "../../table/table-commands.ts";
import { type ServingParts, toCommonOptions } from "../parts.ts";
import type { Service } from "../services.ts";
import { type Catalogs, wireCatalog } from "./wire-catalog.ts";

/** The CPU time limit for processing one record or schema in the worker processes that write Iceberg tables. */
const RECORD_MS = 5_000;

export class RunningTables {
  readonly catalogs: Catalogs;
  readonly jobs: ClusterJobs & Service;
  readonly committers: Committers & Service;
  readonly hold: TableHold;
  readonly #metadata: Pick<ClusterMetadata, "image">;

  constructor(parts: ServingParts, registry: RegistryPort) {
    const { config, world, metadata, peers } = parts;
    this.#metadata = metadata;
    this.catalogs = wireCatalog(parts);
    const { catalog, openFiles } = this.catalogs;
    const tables = new IcebergTables({ ...world, catalog, openFiles });
    const limits = { memoryBytes: config.table.workerMemoryBytes, recordMs: RECORD_MS };
    this.jobs = new ClusterJobs({ ...toCommonOptions(parts), peers, registry, openFiles, workerCount: config.table.workers, limits });
    const home = config.table.catalog === undefined ? undefined : config.objectStore.uri;
    this.committers = new Committers({
      ...world,
      nodeId: config.nodeId,
      config: config.table,
      home,
      metadata,
      peers,
      tables,
      jobs: this.jobs,
    });
    this.hold = new TableHold({ ...world, config, metadata, tables });
  }

  start(): void {
    for (const service of [this.catalogs, this.jobs, this.committers]) service.start?.();
  }

  /**
   * Begins a graceful shutdown. Data files that are already written are committed to their Iceberg tables while the partitions move to
   * other brokers. The shutdown does not wait for that.
   */
  beginDrain(): void {
    for (const service of [this.committers, this.jobs, this.catalogs]) service.beginDrain?.();
  }

  /**
   * Stops the jobs that convert records for Iceberg tables, and the commits to those tables. It must be called before the broker's storage
   * closes, because the jobs read from it.
   */
  stopWork(): void {
    this.committers.close();
    this.jobs.close();
  }

  close(): void {
    this.stopWork();
    this.catalogs.close();
  }

  /**
   * Describes the Iceberg tables of those `topics` that the user may see. The permission check `isVisible` is called only for topics that
   * have a table.
   */
  list(topics: readonly TopicView[], isVisible: (topic: string) => boolean, hasDetail: boolean): Promise<readonly TableFields[]> {
    const { image } = this.#metadata;
    const hasTable = ({ topicId, configs }: TopicView) => readTableMode(configs) !== undefined || isBound(image, topicId);
    return this.committers.list(
      topics.filter((topic) => hasTable(topic) && isVisible(topic.name)),
      hasDetail,
    );
  }

  /**
   * Drops a topic's Iceberg table. The metadata entry that ties the topic to the table is removed last, so that a half-finished drop can be
   * retried.
   */
  async drop({ topicId }: TopicView, isDryRun: boolean): Promise<StoredTable | undefined> {
    const { image } = this.#metadata;
    const { builtIn } = this.catalogs;
    const binding = TABLE_BINDINGS.get(image, topicId);
    const isOutside = binding !== undefined && binding.catalog !== builtIn.identity;
    const isOwn = (name: string): boolean => {
      const pointer = TABLE_POINTERS.get(image, name);
      // The built-in catalog's entry (`pointer`) says which topic a table belongs to. If the entry cannot be read, fall back to the table
      // name in the topic's own metadata (`binding`).
      return pointer === undefined ? name === binding?.name : pointer.topicId === topicId;
    };
    const names = isOutside ? [] : TABLE_POINTERS.resources(image).filter(isOwn).toArray();
    const name = names[0] ?? binding?.name;
    if (name === undefined) return undefined;
    const hasPurges = getRegistryNote(image, "purges") > (binding?.schemaPurges ?? 0);
    const mayLackSchemas = hasPurges && names.length > 0 && (await this.#mayBeTyped(name));
    if (!isDryRun) {
      for (const each of names) await builtIn.drop(each);
      await this.committers.forget(topicId);
    }
    return { name, mode: binding?.mode ?? "append", isOutside, mayLackSchemas };
  }

  /**
   * Returns whether the table may have columns that came from a record schema. It returns true if the table cannot be loaded, so that it
   * can still be dropped.
   */
  async #mayBeTyped(name: string): Promise<boolean> {
    const table = await this.catalogs.builtIn.load(name).catch(ignoreTrouble);
    return table?.metadata.schemas.some(({ fields }) => fields.length > FIRST_SCHEMA.fields.length) ?? true;
  }
}

const isBound = (image: ImageView, topicId: string): boolean => TABLE_BINDINGS.getText(image, topicId) !== undefined;
