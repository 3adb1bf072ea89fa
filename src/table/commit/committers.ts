/** Starts and stops committing to Iceberg tables. A broker commits a table if it leads the topic's lowest online partition. */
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
 * The delay before the bindings of deleted topics are removed. The controller does it first. It may have no tables loaded, so the other
 * brokers do it later.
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
  /** This is undefined if this broker has never been the table's committer. */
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
  /** The committers that have lost their role, and are committing their last drafts. */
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

  /** The committers commit their drafts. The drain does not wait for that. */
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

  /** As `loadOwnTable`. */
  load(topicId: string): Promise<TableVersion | undefined> {
    return loadOwnTable(this.#options, topicId);
  }

  /** The response to `TABLE_STATUS`. */
  report({ topicIds, hasDetail }: StatusRequest): TableFields[] {
    return topicIds.flatMap((topicId) => {
      const committer = this.#entries.get(topicId)?.committer;
      return committer === undefined ? [] : toFields(this.#options, committer.topic, toFacts(committer.state), hasDetail);
    });
  }

  /**
   * Removes the topic's binding after a drop. If the table is enabled, its committer then starts with the current settings. Rejects with a
   * Trouble.
   */
  async forget(topicId: string): Promise<void> {
    for (let tries = 0; tries < MAX_FORGET_TRIES; tries++) {
      const { image } = this.#options.metadata;
      if (TABLE_BINDINGS.getText(image, topicId) === undefined || (await writeBinding(this.#options, image, topicId, undefined))) return;
    }
    throw new Trouble({ code: "table-busy", message: "the table is being created at the same time", remedy: "try again", retryable: true });
  }

  /**
   * Resumes a stopped table. No stop among the records that its topic has now applies any more (`jobs/table-stops.ts`). Rejects with a
   * Trouble.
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

  /** Returns the ids of topics that have a binding, and cannot be undeleted. */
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

/** Summarizes the brokers' states. A partition goes offline and online with its broker, which does not count as a change of its topic. */
function describeBrokers(image: CommitImage): string {
  return image
    .brokers()
    .map((broker) => `${broker.nodeId} ${broker.brokerEpoch} ${statusOf(broker)}`)
    .join();
}
