/**
 * Starts and stops this broker's commits to Iceberg tables. A topic's table is committed to by the leader of the topic's lowest-numbered
 * online partition.
 */
import { PeriodicTasks } from "../../base/periodic.ts";
import { ignoreTrouble, Trouble } from "../../base/trouble.ts";
import { readTopicTable } from "../../config/tables/topic-table.ts";
import { statusOf } from "../../metadata/broker-status.ts";
import type { TopicView } from "../../metadata/cluster-metadata.ts";
import { TABLE_BINDINGS } from "../../metadata/maps/table-bindings.ts";
import { TABLE_POINTERS } from "../../metadata/maps/table-pointers.ts";
import type { PeerNetwork } from "../../peer/peer-network.ts";
import type { TableFields } from "../../protocol/tables/table-report.ts";
import type { Metrics } from "../../telemetry/telemetry.ts";
import type { TableVersion } from "../iceberg/tables.ts";
import { type CommitImage, type CommitPorts, findCommitter, METADATA_DEADLINE_MS, readPartitions } from "./commit-ports.ts";
import { loadOwnTable, writeBinding } from "./find-table.ts";
import { SharedLimits } from "./shared-limits.ts";
import { type StatusRequest, TABLE_STATUS } from "./status-call.ts";
import { TableCommitter } from "./table-committer.ts";
import { toFacts, toFields } from "./table-fields.ts";
import { TableCounts } from "./table-journal.ts";
import { STATUS_DEADLINE_MS, TableListing } from "./table-listing.ts";
import { declareTableMetrics } from "./table-metrics.ts";

const MAX_FORGET_TRIES = 5;
/**
 * How long to wait before removing the bindings of deleted topics from the cluster metadata. A binding is the entry that names a topic's
 * Iceberg table. Normally the controller removes them. But the controller may not have loaded the code for tables, so the other brokers do
 * it too, after a longer delay.
 */
const CLEANUP_PAUSE_MS = { controller: 1_000, other: 60_000 };
const MAX_CLEANUPS_AT_ONCE = 500;

export interface CommittersOptions extends CommitPorts {
  readonly metadata: CommitPorts["metadata"] & { readonly isController: boolean };
  readonly peers: Pick<PeerNetwork, "request">;
  readonly metrics: Metrics;
}

/** A topic whose table is enabled. */
interface Entry {
  readonly name: string;
  /** The counters for the table's metrics. They are undefined if this broker has never been the table's committer. */
  counts?: TableCounts;
  committer?: TableCommitter | undefined;
}

export class Committers {
  readonly #options: CommittersOptions;
  readonly #permits: SharedLimits;
  readonly #listing: TableListing;
  readonly #tasks: PeriodicTasks;
  /** The topics with an enabled table, by topic id. */
  readonly #entries = new Map<string, Entry>();
  /** The committers of tables for which this broker is no longer responsible. They still commit the job results that they hold. */
  #retired: TableCommitter[] = [];
  /** The last metadata image that was processed. It is undefined before `start`. */
  #seen: CommitImage | undefined;
  #isDraining = false;

  constructor(options: CommittersOptions) {
    this.#options = options;
    this.#permits = new SharedLimits(options.config.workers);
    this.#tasks = new PeriodicTasks(options, "a table");
    this.#listing = new TableListing(options, async (nodeId, request) =>
      nodeId === options.nodeId ? this.report(request) : options.peers.request(nodeId, TABLE_STATUS, request, STATUS_DEADLINE_MS),
    );
    declareTableMetrics(options.metrics, () =>
      [...this.#entries.values()].flatMap(({ name, counts, committer }) =>
        counts ? [{ topic: name, counts, state: committer?.state }] : [],
      ),
    );
  }

  start(): void {
    if (this.#seen !== undefined) return;
    const { metadata } = this.#options;
    const getPauseMs = () =>
      this.#listOrphans().length === 0 ? undefined : CLEANUP_PAUSE_MS[metadata.isController ? "controller" : "other"];
    const cleanup = this.#tasks.every(getPauseMs, () => this.#removeOrphans());
    this.#follow(new Set(["*"]));
    metadata.onChange((topicIds) => {
      const hasNewBindings = TABLE_BINDINGS.getToken(metadata.image) !== TABLE_BINDINGS.getToken(this.#seen!);
      if (hasNewBindings || topicIds.values().some((topicId) => metadata.image.getTopicById(topicId) === undefined)) cleanup.wake();
      this.#follow(topicIds);
    });
  }

  /**
   * Stops this broker from committing to Iceberg tables, because it is being drained. Results of jobs that have already finished are still
   * committed in the background. The drain does not wait for that.
   */
  beginDrain(): void {
    this.#isDraining = true;
    for (const entry of this.#entries.values()) this.#retire(entry);
  }

  close(): void {
    this.beginDrain();
    this.#tasks.close();
    for (const committer of this.#retired) committer.close();
  }

  /** Lists the tables of `topics`, including disabled ones. */
  list(topics: readonly TopicView[], hasDetail: boolean): Promise<TableFields[]> {
    return this.#listing.list(topics, hasDetail);
  }

  /** Loads the current version of the topic's Iceberg table from the catalog. See `loadOwnTable`. */
  load(topicId: string): Promise<TableVersion | undefined> {
    return loadOwnTable(this.#options, topicId);
  }

  /** Returns the status of those requested tables that this broker commits to. This is the response to the peer request `TABLE_STATUS`. */
  report({ topicIds, hasDetail }: StatusRequest): TableFields[] {
    return topicIds.flatMap((topicId) => {
      const committer = this.#entries.get(topicId)?.committer;
      return committer === undefined ? [] : toFields(this.#options, committer.topic, toFacts(committer.state), hasDetail);
    });
  }

  /**
   * Call this after a topic's Iceberg table was dropped. It removes the topic's binding, the entry in the cluster metadata that names its
   * table. If the topic's settings still enable a table, a new one is then created with those settings. Rejects with a Trouble.
   */
  async forget(topicId: string): Promise<void> {
    for (let tries = 0; tries < MAX_FORGET_TRIES; tries++) {
      const { image } = this.#options.metadata;
      if (TABLE_BINDINGS.getText(image, topicId) === undefined || (await writeBinding(this.#options, image, topicId, undefined))) return;
    }
    throw new Trouble({ code: "table-busy", message: "the table is being created at the same time", remedy: "try again", retryable: true });
  }

  /**
   * Resumes writing to an Iceberg table that has stopped for one of the reasons in `jobs/table-stops.ts`. It stores the current end offsets
   * of the topic's partitions in the cluster metadata. A record below those offsets can then no longer stop the table. Rejects if the
   * metadata change fails.
   */
  async resume(topicId: string): Promise<void> {
    const { image } = this.#options.metadata;
    const binding = TABLE_BINDINGS.get(image, topicId);
    const acceptedEnds = readPartitions(image, topicId).map((view) => Math.max(view.committedEndOffset, view.logStartOffset));
    if (binding !== undefined && (await writeBinding(this.#options, image, topicId, { ...binding, acceptedEnds }))) return;
    throw new Trouble({ code: "table-busy", message: "the table was changed at the same time", remedy: "try again", retryable: true });
  }

  #follow(topicIds: ReadonlySet<string>): void {
    const { image } = this.#options.metadata;
    const before = this.#seen ?? image;
    this.#seen = image;
    if (this.#isDraining) return;
    const hasReloaded = topicIds.has("*");
    const changed = new Set(hasReloaded ? Array.from(image.topics(), ({ topicId }) => topicId) : topicIds);
    if (hasReloaded || describeBrokers(image) !== describeBrokers(before)) {
      for (const [topicId, { committer }] of this.#entries) {
        changed.add(topicId);
        committer?.noteBrokerChange();
      }
    }
    for (const topicId of changed) this.#assign(image, topicId);

    const hasNewPointers = TABLE_POINTERS.getToken(image) !== TABLE_POINTERS.getToken(before);
    if (!hasNewPointers && TABLE_BINDINGS.getToken(image) === TABLE_BINDINGS.getToken(before)) return;
    for (const [topicId, { committer }] of this.#entries) {
      if (committer === undefined) continue;
      const [former, binding] = [TABLE_BINDINGS.get(before, topicId), TABLE_BINDINGS.get(image, topicId)];
      const isDropped = former !== undefined && binding === undefined;
      if (isDropped || !Bun.deepEquals(former?.acceptedEnds, binding?.acceptedEnds)) committer.reexamine();
      else committer.noteCatalogChange();
    }
  }

  #assign(image: CommitImage, topicId: string): void {
    const topic = image.getTopicById(topicId);
    const settings = topic && readTopicTable(topic);
    if (topic === undefined || settings === undefined) {
      const entry = this.#entries.get(topicId);
      if (topic === undefined) entry?.committer?.close();
      if (entry !== undefined) this.#retire(entry);
      this.#entries.delete(topicId);
      return;
    }
    const entry = this.#entries.getOrInsert(topicId, { name: topic.name });
    const hasRole = findCommitter(image, topicId) === this.#options.nodeId;
    const former = entry.committer?.settings;
    if (!hasRole || former?.name !== settings.name || former.mode !== settings.mode) this.#retire(entry);
    if (!hasRole) return;
    entry.counts ??= new TableCounts();
    entry.committer ??= new TableCommitter(this.#options, this.#permits, { topicId, name: topic.name }, settings, entry.counts);
    if (Bun.deepEquals(entry.committer.settings, settings)) entry.committer.noteTopicChange();
    else entry.committer.reexamine(settings);
  }

  #retire(entry: Entry): void {
    if (entry.committer === undefined) return;
    entry.committer.retire();
    this.#retired = [...this.#retired, entry.committer].filter(({ isClosed }) => !isClosed);
    entry.committer = undefined;
  }

  /** Returns the ids of topics that are deleted for good, but for which the cluster metadata still names an Iceberg table. */
  #listOrphans(): readonly string[] {
    const { image } = this.#options.metadata;
    const orphans = TABLE_BINDINGS.resources(image).filter((topicId) => image.getTopicOrHidden(topicId) === undefined);
    return orphans
      .filter((topicId) => TABLE_BINDINGS.getText(image, topicId) !== undefined)
      .take(MAX_CLEANUPS_AT_ONCE)
      .toArray();
  }

  async #removeOrphans(): Promise<void> {
    const { metadata } = this.#options;
    const edits = this.#listOrphans().map((topicId) => [topicId, undefined] as const);
    if (edits.length > 0)
      await metadata.alterConfigs(TABLE_BINDINGS.planChanges(metadata.image, edits), METADATA_DEADLINE_MS).catch(ignoreTrouble);
  }
}

/**
 * Returns a text that changes whenever a broker's epoch or status changes. A partition goes offline and online with its leader, and the
 * metadata does not report that as a change of its topic.
 */
function describeBrokers(image: CommitImage): string {
  return image
    .brokers()
    .map((broker) => `${broker.nodeId} ${broker.brokerEpoch} ${statusOf(broker)}`)
    .join();
}
