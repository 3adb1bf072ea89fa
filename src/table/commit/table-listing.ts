/**
 * Lists the status of Iceberg tables for a client. For an enabled table, it asks the broker that commits to that table. A disabled table
 * has no such broker, so this broker loads it from the catalog.
 */
import { BoundedMap } from "../../base/collections/bounded-map.ts";
import { forEachAtOnce } from "../../base/collections/lists.ts";
import { keepTrouble, Trouble } from "../../base/trouble.ts";
import { withDeadline } from "../../base/waits/deadline.ts";
import { readTopicTable } from "../../config/tables/topic-table.ts";
import type { TopicView } from "../../metadata/cluster-metadata.ts";
import { TABLE_BINDINGS, type TableBinding } from "../../metadata/maps/table-bindings.ts";
import type { TableFields } from "../../protocol/tables/table-report.ts";
import type { TableVersion } from "../iceberg/tables.ts";
import { type CommitPorts, findCommitter } from "./commit-ports.ts";
import { isTableOf } from "./find-table.ts";
import type { StatusRequest } from "./status-call.ts";
import { toFields } from "./table-fields.ts";

export const STATUS_DEADLINE_MS = 3_000;
/** The maximum number of tables in one status request. A detailed status has a line for each partition and column. */
const TABLES_PER_CALL = { plain: 500, detailed: 10 };
const LOADS_AT_ONCE = 4;
/** How long a disabled table that was loaded from the catalog is cached. The web console asks for the tables every few seconds. */
const LOAD_KEPT_MS = 60_000;
const MAX_LOADS_KEPT = 1_000;

/** Asks a broker for the status of tables that it commits to. `nodeId` may be this broker's own id. Rejects with a Trouble. */
export type AskCommitter = (nodeId: number, request: StatusRequest) => Promise<readonly TableFields[]>;

interface Load {
  readonly binding: TableBinding;
  readonly untilMs: number;
  readonly outcome: Promise<TableVersion | Trouble | undefined>;
}

const waits = (code: string, message: string): Trouble => new Trouble({ code, message, retryable: true });

export class TableListing {
  readonly #ports: CommitPorts;
  readonly #ask: AskCommitter;
  /** The cached loads of disabled tables, by topic id. */
  readonly #loads = new BoundedMap<string, Load>(MAX_LOADS_KEPT);

  constructor(ports: CommitPorts, ask: AskCommitter) {
    this.#ports = ports;
    this.#ask = ask;
  }

  /** Lists the tables in the order of `topics`. Topics without a table are left out. */
  async list(topics: readonly TopicView[], hasDetail: boolean): Promise<TableFields[]> {
    const { metadata, clock } = this.#ports;
    const { on = [], off = [] } = Object.groupBy(topics, (topic) => (readTopicTable(topic) === undefined ? "off" : "on"));
    const found = new Map<string, TableFields | undefined>();
    const endMs = clock.monotonicMs() + STATUS_DEADLINE_MS;
    const byCommitter = Map.groupBy(on, ({ topicId }) => findCommitter(metadata.image, topicId));
    await Promise.all([
      ...Array.from(byCommitter, ([nodeId, ofNode]) => this.#askAbout(nodeId, ofNode, hasDetail, found)),
      forEachAtOnce(off, LOADS_AT_ONCE, async (topic) => found.set(topic.name, await this.#describeOff(topic, hasDetail, endMs))),
    ]);
    return topics.flatMap(({ name }) => found.get(name) ?? []);
  }

  async #askAbout(
    nodeId: number | undefined,
    topics: readonly TopicView[],
    hasDetail: boolean,
    found: Map<string, TableFields | undefined>,
  ) {
    const size = hasDetail ? TABLES_PER_CALL.detailed : TABLES_PER_CALL.plain;
    let trouble = nodeId === undefined ? waits("partition-offline", "all partitions of the topic are offline") : undefined;
    for (let from = 0; from < topics.length && trouble === undefined; from += size) {
      const topicIds = topics.slice(from, from + size).map(({ topicId }) => topicId);
      const reply = await this.#ask(nodeId!, { topicIds, hasDetail }).catch(keepTrouble);
      if (reply instanceof Trouble) trouble = reply;
      else for (const fields of reply) found.set(fields.topic, fields);
    }
    trouble ??= waits("table-committer-changing", `broker ${nodeId} does not commit the table at present`);
    for (const topic of topics.filter(({ name }) => !found.has(name))) {
      found.set(topic.name, toFields(this.#ports, topic, { ...readTopicTable(topic)!, state: "unknown", trouble }, hasDetail));
    }
  }

  async #describeOff(topic: TopicView, hasDetail: boolean, endMs: number): Promise<TableFields | undefined> {
    const { metadata, clock } = this.#ports;
    const binding = TABLE_BINDINGS.get(metadata.image, topic.topicId);
    if (binding === undefined) return undefined;
    const late = () => waits("table-busy", "the catalog has not responded in time");
    const leftMs = endMs - clock.monotonicMs();
    const loaded = leftMs > 0 ? await withDeadline(clock, leftMs, this.#load(topic.topicId, binding), late) : late();
    const facts = { name: binding.name, mode: binding.mode, state: "off" as const };
    if (loaded instanceof Trouble) return toFields(this.#ports, topic, { ...facts, trouble: loaded }, hasDetail);
    return isTableOf(this.#ports, topic.topicId, loaded)
      ? toFields(this.#ports, topic, { ...facts, version: loaded }, hasDetail)
      : undefined;
  }

  async #load(topicId: string, binding: TableBinding): Load["outcome"] {
    const { tables, clock } = this.#ports;
    if (binding.catalog !== tables.identity) return waits("table-catalog-changed", `the table is in the catalog ${binding.catalog}`);
    const kept = this.#loads.get(topicId);
    if (kept?.binding === binding && kept.untilMs > clock.monotonicMs()) {
      const outcome = await kept.outcome;
      if (outcome instanceof Trouble || (outcome !== undefined && !tables.isStale(outcome))) return outcome;
    }
    const outcome = tables.load(binding.name).catch(keepTrouble);
    this.#loads.set(topicId, { binding, untilMs: clock.monotonicMs() + LOAD_KEPT_MS, outcome });
    return outcome;
  }
}
