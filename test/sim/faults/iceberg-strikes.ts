/**
 * Faults that aim at the commits of tables. Each begins with a request to the bucket.
 *
 * | Strike | What happens | What must follow |
 * |---|---|---|
 * | late commit | A metadata file is held up, and the topic's first partition moves | two committers |
 * | late job | The upload of a Parquet file is not answered for seconds | the floor passes the file, and the sweep deletes it |
 * | unknown commit | After a metadata file, no slot of the log is written for longer than a change waits | a commit whose outcome is unknown |
 */

import { listServing } from "../../../src/metadata/broker-status.ts";
import {
  alterPartitionReassignmentsApi,
  newAlterPartitionReassignmentsRequest,
  newReassignablePartition,
  newReassignableTopic,
} from "../../../src/protocol/messages/alter-partition-reassignments.ts";
import { METADATA_DEADLINE_MS } from "../../../src/table/commit/commit-ports.ts";
import { type ClientPlace, insist } from "../workloads/sim-clients.ts";
import type { WorkloadContext } from "../workloads/workload.ts";
import { TABLES_FOLDER } from "../world/sim-store.ts";
import { isOfLog, isPut, type StoreFate, type StoreRequest } from "../world/store-rules.ts";

export const IcebergStrike = {
  LATE_COMMIT: "table.late-commit",
  LATE_JOB: "table.late-job",
  UNKNOWN_COMMIT: "table.unknown-commit",
} as const;

/** What the brokers log when two committers add the same records, an outcome is unknown, a file is below the floor, or a merge meets an upsert. */
export const ICEBERG_HAZARDS = [
  "table.result-dropped append offsets",
  "table.waiting metadata-timeout",
  "table.result-dropped append floor",
  "table.result-dropped upsert files",
] as const;

/** Between two strikes of a kind, on average. */
export type IcebergStrikesPlan = Readonly<Record<keyof typeof IcebergStrike, number>>;

/** A request is repeated after 15 s. */
const LONGEST_HOLD_MS = 14_000;

export class IcebergStrikes {
  readonly #context: WorkloadContext;
  readonly #plan: IcebergStrikesPlan;
  readonly #place: ClientPlace;
  readonly #dueMs = new Map<keyof IcebergStrikesPlan, number>();
  #logDownUntilMs = 0;

  constructor(context: WorkloadContext, plan: IcebergStrikesPlan) {
    this.#context = context;
    this.#plan = plan;
    this.#place = context.place("lake-striker");
    context.faults.storeRules.add((request) => (context.isHealed() || !isPut(request) ? undefined : this.#judge(request)));
  }

  #judge(request: StoreRequest): StoreFate | undefined {
    const { history } = this.#context;
    const { clock, random } = this.#place.process;
    const { key } = request;
    if (isOfLog(request)) return history.nowMs < this.#logDownUntilMs ? { kind: "refuse" } : undefined;
    if (!key.startsWith(`${TABLES_FOLDER}/`)) return undefined;
    const hold = (leastMs: number) => clock.sleep(leastMs + random.nextInt(LONGEST_HOLD_MS - leastMs));
    if (key.endsWith(".parquet")) return this.#strikes("LATE_JOB") ? { kind: "hold-reply", until: hold(8_000) } : undefined;
    if (!key.endsWith(".metadata.json")) return undefined;
    if (this.#strikes("UNKNOWN_COMMIT")) {
      this.#logDownUntilMs = history.nowMs + METADATA_DEADLINE_MS + 500 + random.nextInt(3_000);
      history.disturbedMs = this.#logDownUntilMs;
      return undefined;
    }
    if (!this.#strikes("LATE_COMMIT")) return undefined;
    this.#context.begin(`lake-move-${history.nowMs}`, this.#moveCommitter(key.slice(TABLES_FOLDER.length + 1, key.indexOf("-"))));
    return { kind: "hold-reply", until: random.chance(50) ? hold(2_000) : clock.sleep(random.nextInt(2_000)) };
  }

  #strikes(kind: keyof IcebergStrikesPlan): boolean {
    const { history, faults } = this.#context;
    const drawMs = () => history.nowMs + 2 * this.#plan[kind] * this.#place.process.random.nextFloat();
    if (!(history.nowMs >= this.#dueMs.getOrInsertComputed(kind, drawMs))) return false;
    this.#dueMs.set(kind, drawMs() + (kind === "UNKNOWN_COMMIT" ? METADATA_DEADLINE_MS : 0));
    faults.strikes.hit(IcebergStrike[kind]);
    return true;
  }

  /** The broker may have gone meanwhile, so a refusal is no finding. */
  async #moveCommitter(topic: string): Promise<void> {
    const image = this.#context.readImage();
    const owner = image.getPartition(image.getTopic(topic)!.topicId, 0)?.ownerNodeId;
    const others = listServing(image).filter(({ nodeId }) => nodeId !== owner);
    if (others.length === 0) return;
    const partitions = [newReassignablePartition({ partitionIndex: 0, replicas: [this.#place.process.random.pick(others).nodeId] })];
    const request = newAlterPartitionReassignmentsRequest({
      topics: [newReassignableTopic({ name: topic, partitions })],
      timeoutMs: 4_000,
    });
    await insist(this.#place, (connection) => connection.request(alterPartitionReassignmentsApi, 0, request));
  }
}
