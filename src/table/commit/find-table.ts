/**
 * Finds or creates the Iceberg table of a topic, and records in the cluster metadata which table that is (the topic's *binding*). It
 * returns an error that stops all writes if the configured table is not the one that the topic has been writing to.
 */
import { toShellWord } from "../../base/text/shell-word.ts";
import { escapeControls, nonRetryable, Trouble } from "../../base/trouble.ts";
import type { TopicTable } from "../../config/table-config.ts";
import { TABLE_NAME_SETTING, TABLE_SETTING } from "../../config/tables/topic-table.ts";
import type { TopicView } from "../../metadata/cluster-metadata.ts";
import { TABLE_BINDINGS, type TableBinding } from "../../metadata/maps/table-bindings.ts";
import { TABLE_POINTERS } from "../../metadata/maps/table-pointers.ts";
import { findForeignTableName } from "../../metadata/maps/tenant-tables.ts";
import { getRegistryNote } from "../../metadata/registry-notes.ts";
import { AHEAD_PROPERTY, HOME_PROPERTY } from "../iceberg/table-properties.ts";
import type { TableVersion } from "../iceberg/tables.ts";
import { FIRST_SCHEMA } from "../rows/kafka-columns.ts";
import { type CommitImage, type CommitPorts, METADATA_DEADLINE_MS, readPartitions } from "./commit-ports.ts";

export type NamedTopic = Pick<TopicView, "topicId" | "name">;
export type WantedTable = Pick<TopicTable, "name" | "mode">;

export type FoundTable =
  | { readonly version: TableVersion; readonly binding: TableBinding }
  /** The topic must not write to the table, and `blocker` says why. `version` is set if a table that belongs to the topic exists. */
  | { readonly version: TableVersion | undefined; readonly blocker: Trouble };

/**
 * Loads or creates the topic's Iceberg table. On failure it rejects with an operational error (`Trouble`). After `signal` has aborted, it
 * makes no more changes, because the topic's table settings may be different by then.
 */
export async function findTable(ports: CommitPorts, topic: NamedTopic, wanted: WantedTable, signal: AbortSignal): Promise<FoundTable> {
  const { tables, metadata, logger, config, home } = ports;
  const { topicId } = topic;
  const stops = new Stops(ports, topic, wanted);
  const bound = TABLE_BINDINGS.get(metadata.image, topicId);
  if (bound !== undefined && bound.catalog !== tables.identity) return { version: undefined, blocker: stops.changedCatalog(bound) };
  if (bound !== undefined && bound.name !== wanted.name) {
    const former = await tables.load(bound.name);
    if (isTableOf(ports, topicId, former) && former?.origin?.home === home) return { version: former, blocker: stops.changedName(bound) };
  }
  // The table's name may be reserved for a tenant that was created after the name was configured, so it is checked again here.
  const foreign = bound?.name === wanted.name ? undefined : findForeignTableName(metadata.image, topic.name, wanted.name);
  if (foreign !== undefined) return { version: undefined, blocker: nonRetryable("table-name-taken", foreign.cause, foreign.remedy) };

  const binder = new Binder(ports, topicId, bound, signal);
  let version = await tables.load(wanted.name);
  if (version === undefined) {
    await binder.bind(wanted, true);
    signal.throwIfAborted();
    const created = await tables.create(wanted.name, { topicId, mode: wanted.mode, home }, FIRST_SCHEMA);
    version = created === "exists" ? await tables.load(wanted.name) : created;
    if (version === undefined) throw busy(`the catalog neither creates nor shows table ${wanted.name}`);
    const fields = { topic: topic.name, table: `${config.namespace}.${wanted.name}`, mode: wanted.mode, location: version.location };
    if (created !== "exists") logger.info("table.created", `Iceberg table ${fields.table} was created for topic ${topic.name}`, fields);
  }
  if (!isTableOf(ports, topicId, version)) {
    await binder.unbind();
    return { version: undefined, blocker: stops.takenName(version) };
  }
  if (version.origin?.home !== home) return { version: undefined, blocker: stops.otherHome(version) };
  version = await adoptIfInherited(ports, topicId, version, signal);
  const { mode } = version.origin!;
  const binding = await binder.bind({ name: wanted.name, mode }, false);
  return mode === wanted.mode ? { version, binding } : { version, blocker: stops.changedMode(mode) };
}

/**
 * Loads a topic's Iceberg table on any broker, even while the table is disabled. A table that the topic has inherited through an undeletion
 * or a resync is first updated to name this topic. Returns undefined if the topic has no table. On failure it rejects with an operational
 * error (`Trouble`).
 */
export async function loadOwnTable(ports: CommitPorts, topicId: string): Promise<TableVersion | undefined> {
  const { tables, metadata, home } = ports;
  const bound = TABLE_BINDINGS.get(metadata.image, topicId);
  if (bound?.catalog !== tables.identity) {
    if (bound === undefined) return undefined;
    throw nonRetryable("table-catalog-changed", `it is in the catalog ${bound.catalog}`);
  }
  const version = await tables.load(bound.name);
  if (version === undefined || !isTableOf(ports, topicId, version) || version.origin?.home !== home) return undefined;
  return adoptIfInherited(ports, topicId, version);
}

async function adoptIfInherited(ports: CommitPorts, topicId: string, version: TableVersion, signal?: AbortSignal): Promise<TableVersion> {
  const endOffsets = findInheritedEnds(ports, topicId, version);
  if (endOffsets === undefined) return version;
  signal?.throwIfAborted();
  const adopted = await ports.tables.adopt(version, topicId, endOffsets);
  if (adopted === "conflict") throw busy(`table ${version.name} was changed while it was given to its new topic`);
  return adopted;
}

/**
 * Returns whether an Iceberg table belongs to the topic. Each table stores the id of its topic. A topic gets a new id when it is undeleted,
 * or when a cluster link resyncs it. A table that still stores the old id belongs to the topic too.
 */
export function isTableOf(ports: CommitPorts, topicId: string, version: TableVersion | undefined): boolean {
  return version !== undefined && (version.origin?.topicId === topicId || findInheritedEnds(ports, topicId, version) !== undefined);
}

/**
 * A topic gets a new id when it is undeleted or when a cluster link resyncs it, and then inherits its former Iceberg table. This returns,
 * for each partition, the offset up to which the new log equals the former one. Returns undefined if the topic has not inherited this
 * table.
 */
function findInheritedEnds({ metadata: { image } }: CommitPorts, topicId: string, version: TableVersion): readonly number[] | undefined {
  const { resynced } = TABLE_BINDINGS.get(image, topicId) ?? {};
  if (resynced !== undefined && resynced.topicId === version.origin?.topicId) return resynced.endOffsets;
  const sources = image.getTopicOrHidden(topicId)?.fork?.sources ?? [];
  const at = sources.findIndex((source) => source.topicId === version.origin?.topicId);
  if (at === -1 || image.getTopicById(sources[at]!.topicId) !== undefined) return undefined;
  const [binding, pointer] = [TABLE_BINDINGS.get(image, topicId), TABLE_POINTERS.get(image, version.name)];
  // The topic has a metadata entry that names its table (its binding), and that entry normally marks the table as inherited. But stored
  // metadata may lack the binding. So the table also counts as inherited if the built-in catalog assigns it to this topic.
  const hasPointer = pointer?.topicId === topicId && pointer.location === version.location;
  if (!hasPointer && !(binding?.isInherited === true && binding.name === version.name)) return undefined;
  const later = sources.slice(at);
  return sources[at]!.endOffsets.map((_, partition) => Math.min(...later.map(({ endOffsets }) => endOffsets[partition]!)));
}

/**
 * Creates the error that stops all writes to an Iceberg table because the table has records beyond the end of its topic's log.
 * `Tables.markAhead` records that condition.
 */
export function toAheadStop(ports: CommitPorts, topic: NamedTopic, wanted: WantedTable, finding: string): Trouble {
  return new Stops(ports, topic, wanted).ahead(finding);
}

function busy(message: string): Trouble {
  return new Trouble({ code: "table-busy", message, retryable: true });
}

class Binder {
  readonly #ports: CommitPorts;
  readonly #topicId: string;
  readonly #signal: AbortSignal;
  /**
   * The topic's binding (its metadata entry that names its Iceberg table), as this object last read or wrote it. It is the expected old
   * value for the next compare-and-swap.
   */
  #bound: TableBinding | undefined;

  constructor(ports: CommitPorts, topicId: string, bound: TableBinding | undefined, signal: AbortSignal) {
    this.#ports = ports;
    this.#topicId = topicId;
    this.#bound = bound;
    this.#signal = signal;
  }

  /**
   * Stores in the cluster metadata that the topic writes to this Iceberg table. `isNew` is true if the table is about to be created. Any
   * records that were deleted from the topic before the table's creation are not reported as missing from it.
   */
  async bind({ name, mode }: WantedTable, isNew: boolean): Promise<TableBinding> {
    const { metadata, tables, clock } = this.#ports;
    const bound = this.#bound;
    const isSame = bound?.name === name && bound.mode === mode;
    if (isSame && !isNew) return bound;
    const views = readPartitions(metadata.image, this.#topicId);
    const wholeFrom = views.findLastIndex(({ logStartOffset }) => logStartOffset > 0) + 1;
    const uncompactedFrom = views.findLastIndex(({ compaction }) => compaction !== undefined) + 1;
    if (isSame && bound.wholeFrom === wholeFrom && bound.uncompactedFrom === uncompactedFrom) return bound;
    const schemaPurges = isNew ? getRegistryNote(metadata.image, "purges") : 0;
    const binding = {
      name,
      mode,
      catalog: tables.identity,
      boundAtMs: clock.wallMs(),
      wholeFrom,
      uncompactedFrom,
      ...(schemaPurges > 0 && { schemaPurges }),
    };
    await this.#write(binding);
    return binding;
  }

  async unbind(): Promise<void> {
    if (this.#bound !== undefined) await this.#write(undefined);
  }

  async #write(binding: TableBinding | undefined): Promise<void> {
    this.#signal.throwIfAborted();
    const { metadata } = this.#ports;
    const isAsRead = Bun.deepEquals(TABLE_BINDINGS.get(metadata.image, this.#topicId), this.#bound);
    const isDone = isAsRead && (await writeBinding(this.#ports, metadata.image, this.#topicId, binding));
    if (!isDone) throw busy("the topic's table was created or dropped at the same time");
    this.#bound = binding;
  }
}

/**
 * Sets or removes a topic's binding, the entry in the cluster metadata that names its Iceberg table. Returns false, and changes nothing, if
 * the entry is no longer as in `image`. On failure it rejects with an operational error (`Trouble`).
 */
export async function writeBinding(
  { metadata }: Pick<CommitPorts, "metadata">,
  image: CommitImage,
  topicId: string,
  binding: TableBinding | undefined,
): Promise<boolean> {
  const [outcome] = await metadata.alterConfigs([TABLE_BINDINGS.change(image, topicId, [[topicId, binding]])], METADATA_DEADLINE_MS);
  return outcome === "done";
}

/**
 * The length to which a table name is cut before `_2` is appended for a suggested new name. The result stays within the limit for names.
 */
const MAX_STEM_LENGTH = 190;
const MAX_PROPERTY_LENGTH = 600;

/**
 * Escapes and truncates the value of an Iceberg table property for a message. The value is not trusted, because other programs can write
 * it.
 */
const toLine = (property: string): string => escapeControls(property.slice(0, MAX_PROPERTY_LENGTH));

class Stops {
  readonly #ports: CommitPorts;
  readonly #topic: string;
  readonly #wanted: WantedTable;
  /** The table's name with its namespace. */
  readonly #table: string;

  constructor(ports: CommitPorts, topic: NamedTopic, wanted: WantedTable) {
    this.#ports = ports;
    this.#topic = toShellWord(topic.name);
    this.#wanted = wanted;
    this.#table = `${ports.config.namespace}.${wanted.name}`;
  }

  changedCatalog({ catalog }: TableBinding): Trouble {
    const { nodeId, tables } = this.#ports;
    return nonRetryable(
      "table-catalog-changed",
      `the table began in the catalog ${catalog}, and broker ${nodeId} uses the catalog ${tables.identity}`,
      `give all brokers the table.catalog settings and the table.namespace that it began with, or run ${this.#drop} to begin again in the new catalog`,
    );
  }

  changedName({ name }: TableBinding): Trouble {
    return nonRetryable(
      "table-name-changed",
      `the topic has the table ${this.#ports.config.namespace}.${name}, and its settings now name ${this.#table}`,
      `run ${this.#set(TABLE_NAME_SETTING, name)} to continue it, or ${this.#drop} to rebuild it from the topic under the new name`,
    );
  }

  changedMode(mode: string): Trouble {
    return nonRetryable(
      "table-mode-changed",
      `table ${this.#table} was created with ${TABLE_SETTING}=${mode}, and the setting is now ${this.#wanted.mode}`,
      `run ${this.#set(TABLE_SETTING, mode)} to continue it, or ${this.#dropAnywhere} to rebuild it from the topic`,
    );
  }

  takenName({ origin }: TableVersion): Trouble {
    const rename = this.#rename;
    const remedy = this.#isOutside ? `${rename}, or drop or rename ${this.#table} in its catalog` : rename;
    if (origin === undefined) return nonRetryable("table-name-taken", `table ${this.#table} exists, and Weir has not created it`, remedy);
    if (this.#ports.metadata.image.getTopicById(origin.topicId) !== undefined) {
      return nonRetryable("table-name-taken", `table ${this.#table} belongs to another topic`, rename);
    }
    return nonRetryable("table-name-taken", `table ${this.#table} belongs to a deleted topic, or to a topic of another cluster`, remedy);
  }

  otherHome({ origin }: TableVersion): Trouble {
    const { home } = this.#ports;
    const move = `if this cluster has moved, and no longer runs in its former place, set the table's property ${HOME_PROPERTY} to ${home} in its catalog`;
    return nonRetryable(
      "table-of-other-cluster",
      `table ${this.#table} belongs to the cluster in ${toLine(origin?.home ?? "an unknown place")}, and this one is in ${home}`,
      `${move}. If it is a copy, ${this.#rename}`,
    );
  }

  ahead(finding: string): Trouble {
    return nonRetryable(
      "table-ahead-of-log",
      `table ${this.#table} has records that its topic has lost, and would leave out the new ones at their offsets (${AHEAD_PROPERTY}: ${toLine(finding)})`,
      `${this.#isOutside ? "" : "run "}${this.#dropAnywhere} to rebuild it from the records that the topic has now`,
    );
  }

  get #rename(): string {
    return `run ${this.#set(TABLE_NAME_SETTING, `${this.#wanted.name.slice(0, MAX_STEM_LENGTH)}_2`)} to use another name`;
  }

  get #dropAnywhere(): string {
    return this.#isOutside ? `drop ${this.#table} in its catalog` : this.#drop;
  }

  get #isOutside(): boolean {
    return this.#ports.config.catalog !== undefined;
  }

  get #drop(): string {
    return `\`weir table drop ${this.#topic}\``;
  }

  #set(setting: string, value: string): string {
    return `\`weir config set topic ${this.#topic} ${toShellWord(`${setting}=${value}`)}\``;
  }
}
