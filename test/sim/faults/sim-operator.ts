/**
 * Administers a cluster of several brokers while it works: moves partitions, drains a broker and takes moves back, as `weir cluster` and Kafka's tools do. When the faults
 * have healed every move must have ended, and a drain must take place.
 *
 *   needless-election  Metadata names another controller, although nothing breaks
 */
import { type LedTopic, planDrain } from "../../../src/client/admin/moves.ts";
import { FAULT_MARKS } from "../../../src/metadata/balance/marks.ts";
import { MARK_ORDER, type MarkOrder } from "../../../src/protocol/balance-report.ts";
import { BROKERS_CALL } from "../../../src/protocol/broker-report.ts";
import {
  alterPartitionReassignmentsApi,
  newAlterPartitionReassignmentsRequest,
  newReassignablePartition,
  newReassignableTopic,
} from "../../../src/protocol/messages/alter-partition-reassignments.ts";
import { describeClusterApi, newDescribeClusterRequest } from "../../../src/protocol/messages/describe-cluster.ts";
import {
  listPartitionReassignmentsApi,
  newListPartitionReassignmentsRequest,
} from "../../../src/protocol/messages/list-partition-reassignments.ts";
import { metadataApi, newMetadataRequest } from "../../../src/protocol/messages/metadata.ts";
import { OWNER_MOVE } from "../../../src/protocol/own-tags.ts";
import { ConnectionLost, type SimConnection } from "../workloads/sim-client.ts";
import { type ClientPlace, insist, RETRIABLE } from "../workloads/sim-clients.ts";

const METADATA_VERSION = 12;
const TIMEOUT_MS = 4_000;
const MARK_PERCENT = 30;
/** The target has just died, or was not told to this broker yet. */
const INVALID_REPLICA_ASSIGNMENT = 39;
const NO_REASSIGNMENT_IN_PROGRESS = 85;
const DRAIN_PERCENT = 20;
const CANCEL_PERCENT = 15;
const MAX_MOVES = 4;
/** After the faults. Brokers that have just started take their shares meanwhile. */
const SETTLE_BOUND_MS = 60_000;

interface Move {
  readonly topic: string;
  readonly partition: number;
  /** undefined: what is under way is taken back. */
  readonly to: number | undefined;
}

interface Cluster {
  readonly nodeIds: readonly number[];
  readonly topics: readonly LedTopic[];
}

export interface OperatorPlan {
  /** As in `Scenario.nodes`. */
  readonly commandEveryMs: number;
  /** Most such operators move as `weir cluster` does, and set marks. Kafka's tools assign partitions, which the balancer then leaves alone. */
  readonly mayUseWeirCommands: boolean;
  /** How many brokers should run. */
  countBrokers(): number;
}

export class SimOperator {
  private readonly place: ClientPlace;
  private readonly everyMs: number;
  readonly #plan: OperatorPlan;
  readonly #usesWeirCommands: boolean;
  private controllerId: number | undefined;
  private isStopping = false;

  constructor(place: ClientPlace, plan: OperatorPlan) {
    this.#plan = plan;
    this.place = place;
    this.everyMs = plan.commandEveryMs;
    this.#usesWeirCommands = plan.mayUseWeirCommands && place.process.random.chance(80);
  }

  /** Gives no more commands; `run` ends when the last one was answered. */
  stop(): void {
    this.isStopping = true;
  }

  async run(): Promise<void> {
    const { random, clock } = this.place.process;
    while (!this.isStopping) {
      await clock.sleep(random.nextFloat() * 2 * this.everyMs);
      if (this.isStopping) return;
      await insist(this.place, async (connection) => this.command(connection, this.plan(await this.look(connection))));
      if (this.#usesWeirCommands && random.chance(MARK_PERCENT)) await insist(this.place, (connection) => this.#mark(connection));
    }
  }

  /** Nobody else gives commands any more, and whoever was stopped has been started again. */
  async settle(): Promise<void> {
    await insist(this.place, (connection) => this.#endFaultMarks(connection));
    await this.within(
      "a broker is missing",
      async (connection) => (await this.look(connection)).nodeIds.length === this.#plan.countBrokers(),
    );
    await this.within("moves are listed still", async (connection) => {
      const request = newListPartitionReassignmentsRequest({ topics: null, timeoutMs: TIMEOUT_MS });
      return (await connection.request(listPartitionReassignmentsApi, 0, request)).topics.length === 0;
    });
    const { nodeIds } = await insist(this.place, (connection) => this.look(connection));
    const drained = this.place.process.random.pick(nodeIds);
    await this.within(`broker ${drained} is drained and has partitions`, async (connection) => {
      const cluster = await this.look(connection);
      if (cluster.nodeIds.length < 2) return false;
      const moves = planDrain(cluster.topics, cluster.nodeIds, drained);
      await this.command(connection, moves);
      return moves.length === 0;
    });
  }

  private async within(what: string, isDone: (connection: SimConnection) => Promise<boolean>): Promise<void> {
    const { history, process } = this.place;
    const endMs = history.nowMs + SETTLE_BOUND_MS;
    while (!(await insist(this.place, isDone))) {
      if (history.nowMs > endMs) return history.find("stuck", `${what} ${SETTLE_BOUND_MS} ms after the faults`);
      if (history.nowMs > endMs - SETTLE_BOUND_MS / 2) await insist(this.place, (connection) => this.#endFaultMarks(connection));
      await process.clock.sleep(200);
    }
  }

  private plan({ nodeIds, topics }: Cluster): readonly Move[] {
    const { random } = this.place.process;
    if (nodeIds.length < 2) return [];
    if (random.chance(DRAIN_PERCENT)) return planDrain(topics, nodeIds, random.pick(nodeIds));
    const isCancel = random.chance(CANCEL_PERCENT);
    const all = topics.flatMap(({ name, partitions }) => partitions.map(({ partition }) => ({ topic: name, partition })));
    const chosen = new Set(Array.from({ length: 1 + random.nextInt(MAX_MOVES) }, () => random.pick(all)));
    return Array.from(chosen, (each) => ({ ...each, to: isCancel ? undefined : random.pick(nodeIds) }));
  }

  private async look(connection: SimConnection): Promise<Cluster> {
    const { history } = this.place;
    const { brokers, topics, controllerId } = await connection.request(metadataApi, METADATA_VERSION, newMetadataRequest({ topics: null }));
    this.controllerId ??= controllerId;
    if (history.isCalm && controllerId !== this.controllerId)
      history.find("needless-election", `broker ${controllerId} is the controller, and nothing has happened to ${this.controllerId}`);
    return {
      nodeIds: brokers.map(({ nodeId }) => nodeId),
      topics: topics.map(({ name, partitions }) => ({
        name: name ?? "",
        partitions: partitions.map(({ partitionIndex, leaderId }) => ({ partition: partitionIndex, leaderId })),
      })),
    };
  }

  /** The broker may have gone meanwhile, so a refusal is no finding. */
  async #mark(connection: SimConnection): Promise<void> {
    const { random } = this.place.process;
    const { nodeIds } = await this.look(connection);
    if (nodeIds.length === 0) return;
    await this.#orderMark(connection, { nodeId: random.pick(nodeIds), isKeptEmpty: random.chance(30) });
  }

  /** They outlast their cause by minutes. Meanwhile a broker accepts no move, and Metadata may leave it out. */
  async #endFaultMarks(connection: SimConnection): Promise<void> {
    const request = newDescribeClusterRequest({ unknownTaggedFields: BROKERS_CALL.request.write(null) });
    for (const { id: nodeId, marks = [] } of BROKERS_CALL.answer.read(await connection.request(describeClusterApi, 2, request)) ?? [])
      if (FAULT_MARKS.some((mark) => marks.includes(mark))) await this.#orderMark(connection, { nodeId, isKeptEmpty: false });
  }

  async #orderMark(connection: SimConnection, order: MarkOrder): Promise<void> {
    const unknownTaggedFields = MARK_ORDER.write(order);
    const request = newAlterPartitionReassignmentsRequest({ topics: [], timeoutMs: TIMEOUT_MS, unknownTaggedFields });
    await connection.request(alterPartitionReassignmentsApi, 0, request);
    this.place.done("mark");
  }

  private async command(connection: SimConnection, moves: readonly Move[]): Promise<void> {
    if (moves.length === 0) return;
    const topics = [...Map.groupBy(moves, ({ topic }) => topic)].map(([name, own]) =>
      newReassignableTopic({
        name,
        partitions: own.map(({ partition, to }) =>
          newReassignablePartition({ partitionIndex: partition, replicas: to === undefined ? null : [to] }),
        ),
      }),
    );
    const tags = this.#usesWeirCommands ? { unknownTaggedFields: OWNER_MOVE.write({ isDrain: this.place.process.random.chance(50) }) } : {};
    const request = newAlterPartitionReassignmentsRequest({ topics, timeoutMs: TIMEOUT_MS, ...tags });
    const { errorCode, responses } = await connection.request(alterPartitionReassignmentsApi, 0, request);
    this.place.done("reassign");
    const codes = [errorCode, ...responses.flatMap(({ partitions }) => partitions.map((one) => one.errorCode))];
    for (const code of codes) {
      if (code === 0 || RETRIABLE.has(code) || code === INVALID_REPLICA_ASSIGNMENT || code === NO_REASSIGNMENT_IN_PROGRESS) continue;
      this.place.history.find("unexpected-error", `AlterPartitionReassignments is answered with error ${code}`);
      throw new ConnectionLost("refused");
    }
  }
}
