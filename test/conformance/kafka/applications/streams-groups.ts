/**
 * Kafka Streams with `group.protocol=streams`, exactly_once_v2 and one standby for each store, on three brokers. Every input must count exactly once
 * (streams-check.ts).
 *
 *   bun test/conformance/kafka/applications/streams-groups.ts [--records 1000000] [--strikes 12] [--instances 2] [--groups 1000] [--seed 1]
 *
 * Each strike waits until the group is stable with all its standbys. Then a slice of the inputs flows, and in its middle a broker and an instance
 * end together. The broker is killed, and every second one is the group's coordinator. The instance is killed, or at every third strike closed.
 * That instance has an active task with state, and the last quarter of the slice is written only after its end. Both stay down until the slice is
 * counted, so the other brokers and the standbys must take over.
 */
import { findCoordinatorApi, newFindCoordinatorRequest } from "../../../../src/protocol/messages/find-coordinator.ts";
import { newStreamsGroupDescribeRequest, streamsGroupDescribeApi } from "../../../../src/protocol/messages/streams-group-describe.ts";
import { type Cluster, startCluster } from "../../../chaos/cluster/brokers.ts";
import { KafkaConnection } from "../../../support/kafka-connection.ts";
import type { LineProgram } from "../../../support/line-program.ts";
import { TemporaryFolder } from "../../../support/temporary.ts";
import { buildStreams } from "./streams-program.ts";
import {
  createTopics,
  groupPartitions,
  runAsCommand,
  type StreamsOptions,
  type StreamsResult,
  StreamsRun,
  stuckMs,
  threads,
} from "./streams-run.ts";

const GROUP = "count";
/** A slice is written in steps, so that transactions are open when the strike comes. */
const STEPS = 40;
const STEPS_AFTER_STRIKE = 10;
const STEP_MS = 50;

const BROKER_SETTINGS = {
  "group.streams.num.standby.replicas": "1",
  "group.streams.initial.rebalance.delay.ms": "500",
  "group.streams.assignment.interval.ms": "200",
  "group.streams.min.heartbeat.interval.ms": "250",
  "group.streams.heartbeat.interval.ms": "250",
  "group.streams.min.session.timeout.ms": "4000",
  "group.streams.session.timeout.ms": "4000",
  "transaction.abort.timed.out.transaction.cleanup.interval.ms": "500",
};

const firstPortOf = ({ bootstrap }: Cluster): number => Number(bootstrap.split(/[:,]/)[1]);

class StreamsGroupRun extends StreamsRun {
  protected readonly protocol = "streams";
  private readonly cluster: Cluster;
  private coordinatorId = -1;
  /** The instances that have an active task with state. One instance can have them all, because tasks stay with their state. */
  private statefulInstances = new Set<number>();
  private coordinatorKills = 0;
  private promotions = 0;
  private located = 0;

  constructor(options: StreamsOptions, folder: string, cluster: Cluster) {
    super(options, folder);
    this.cluster = cluster;
  }

  protected get bootstrap(): string {
    return this.cluster.bootstrap;
  }

  protected logTail(): string {
    return this.cluster.brokers.map((broker) => broker.log().slice(-3000)).join("\n");
  }

  protected killBrokers(): Promise<void> {
    return this.cluster.stop();
  }

  protected override onLine(kind: string, name: string): void {
    super.onLine(kind, name);
    if (kind === "promoted") this.promotions += 1;
    if (kind === "located") this.located += 1;
  }

  protected override describe(): string {
    return `${super.describe()}; the coordinator was killed ${this.coordinatorKills} times, ${this.promotions} standbys were promoted`;
  }

  protected async writeAndStrike(producer: LineProgram): Promise<void> {
    const { records, strikes } = this.options;
    const slice = Math.floor(records / strikes);
    for (let strike = 0; strike < strikes; strike++) {
      for (const index of this.ended) this.startInstance(index);
      for (const broker of this.cluster.brokers) if (broker.hasExited) await broker.start();
      if (!(await this.until(async () => this.located > 0 && (await this.hasAllStandbys()), stuckMs))) throw this.stuck();
      const start = strike * slice;
      const writing = this.write(producer, start, slice, 1, STEPS - STEPS_AFTER_STRIKE);
      await this.untilOutputs(start + Math.floor((slice * (1 + this.random())) / 8));
      await this.strike(strike);
      await writing;
      await this.write(producer, start, slice, STEPS - STEPS_AFTER_STRIKE + 1, STEPS);
      await this.untilOutputs(start + slice);
    }
    if (this.promotions === 0) this.findings.push("no standby task was promoted");
  }

  private async write(producer: LineProgram, start: number, count: number, firstStep: number, lastStep: number): Promise<void> {
    for (let step = firstStep; step <= lastStep; step++) {
      producer.writeLine(String(start + Math.floor((count * step) / STEPS)));
      await Bun.sleep(STEP_MS);
    }
  }

  private async strike(turn: number): Promise<void> {
    const hitsCoordinator = turn % 2 === 0;
    const brokers = this.cluster.brokers.filter(({ nodeId }) => (nodeId === this.coordinatorId) === hitsCoordinator);
    const broker = brokers[Math.floor(this.random() * brokers.length)]!;
    const instances = [...this.statefulInstances].sort((a, b) => a - b);
    await Promise.all([broker.kill(), this.endInstance(instances[turn % instances.length]!, turn % 3 === 2 ? "close" : "kill")]);
    this.kills += 1;
    this.coordinatorKills += Number(hitsCoordinator);
  }

  /** Asked while all brokers run. Also notes which of them is the coordinator, and where the tasks with state are. */
  private async hasAllStandbys(): Promise<boolean> {
    using first = await KafkaConnection.open(firstPortOf(this.cluster));
    const found = await first.request(findCoordinatorApi, 3, newFindCoordinatorRequest({ key: GROUP }));
    if (found.errorCode !== 0) return false;
    this.coordinatorId = found.nodeId;
    using coordinator = await KafkaConnection.open(found.port);
    const [group] = (await coordinator.request(streamsGroupDescribeApi, 1, newStreamsGroupDescribeRequest({ groupIds: [GROUP] }))).groups;
    if (group?.groupState !== "Stable" || group.members.length !== this.options.instances * threads) return false;
    const standbys = group.members.flatMap(({ assignment }) => assignment.standbyTasks);
    const stateful = group.members.filter(({ assignment }) =>
      assignment.activeTasks.some(({ subtopologyId }) => subtopologyId === standbys[0]?.subtopologyId),
    );
    this.statefulInstances = new Set(stateful.map(({ userEndpoint }) => Number(/^instance-(\d+)/.exec(userEndpoint!.host)![1])));
    return standbys.flatMap(({ partitions }) => partitions).length === groupPartitions;
  }
}

export async function runStreamsGroup(options: StreamsOptions): Promise<StreamsResult> {
  await buildStreams("StreamsCount");
  using folder = new TemporaryFolder("streams-group");
  const cluster = await startCluster("weir", { folder: folder.path, brokers: 3, settings: BROKER_SETTINGS, store: "file" });
  try {
    await createTopics(firstPortOf(cluster));
    return await new StreamsGroupRun(options, folder.path, cluster).run();
  } finally {
    await cluster.stop();
  }
}

if (import.meta.main) await runAsCommand(runStreamsGroup);
