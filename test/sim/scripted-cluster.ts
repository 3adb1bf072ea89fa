/** Brokers in the simulated world where nothing breaks and nobody is started again unless the test says so, and a client for them. */
import { expect } from "bun:test";
import { Trouble } from "../../src/base/trouble.ts";
import type { World } from "../../src/broker/world.ts";
import type { Config } from "../../src/config/config.ts";
import type { Neighbours } from "../../src/machine/neighbours.ts";
import type { ClusterImage } from "../../src/metadata/image.ts";
import {
  alterPartitionReassignmentsApi,
  newAlterPartitionReassignmentsRequest,
  newReassignablePartition,
  newReassignableTopic,
} from "../../src/protocol/messages/alter-partition-reassignments.ts";
import type { KafkaConnection } from "../support/kafka-connection.ts";
import { createTopicRaw, fetchAll, produceValues } from "../support/raw-client.ts";
import { History } from "./checkers/history.ts";
import { SimConnection } from "./workloads/sim-client.ts";
import { KAFKA_PORT } from "./world/broker-launcher.ts";
import { CALM, Faults } from "./world/faults.ts";
import type { SimProcess } from "./world/process.ts";
import { Scheduler } from "./world/scheduler.ts";
import { SimDisk } from "./world/sim-disk.ts";
import { SimNetwork } from "./world/sim-network.ts";
import { type SimNode, SimNodes } from "./world/sim-nodes.ts";
import { makeSimConfig, type Sizes } from "./world/sim-world.ts";

/** Later than any test ends. */
export const NEVER_MS = 1e9;
export const COMMAND_HOST = "operator";
const PATIENCE_MS = 120_000;
const SEED = 5;

/** Records stay in the WAL until something forces them out. */
const SIZES: Sizes = {
  ringBytes: 512 * 1024,
  diskBytes: 1536 * 1024,
  uploadIntervalMs: 3_600_000,
  uploadSizeBytes: 128 * 1024,
  snapshotEverySlots: 8,
  garbageGraceMs: 10_000,
  checkpointBatches: 20,
};

export interface ScriptedOptions {
  /** The machine of each broker, by node id from 1. */
  readonly machines: readonly string[];
  /** Default false: partitions stay where they are put. */
  readonly isBalancing?: boolean;
}

/** A command of the executable in a process of its own. */
export interface Command {
  readonly process: SimProcess;
  /** "done", or the code of the Trouble that it has ended with. */
  result: string | undefined;
}

export class ScriptedCluster {
  readonly scheduler = new Scheduler(SEED);
  readonly faults = new Faults({ ...CALM });
  readonly history = new History(this.scheduler);
  readonly network = new SimNetwork(this.faults);
  readonly brokers: SimNodes;
  /** Those that brokers have started for takeovers. */
  readonly evacuators: SimProcess[] = [];

  constructor({ machines, isBalancing = false }: ScriptedOptions) {
    const { scheduler, faults, network, history } = this;
    const sizes = { ...SIZES, settings: [`auto.leader.rebalance.enable=${isBalancing}`] };
    const options = { scheduler, seed: SEED, faults, network, history, sizes, crashesAreFindings: true };
    const brokers = new SimNodes(options, { count: machines.length });
    this.brokers = brokers;
    for (const [index, machineId] of machines.entries()) Object.assign(this.getNode(index + 1), { machineId });
    const makeProcess = brokers.makeProcess.bind(brokers);
    brokers.makeProcess = (name, host) => {
      const process = makeProcess(name, host);
      if (name.startsWith("evacuation-of")) this.evacuators.push(process);
      return process;
    };
    // Unlike `start`, this also ends the random crashes of evacuations.
    brokers.wake();
    this.runUntil("all brokers serve", () => brokers.isWhole);
    this.run(1_500);
  }

  get image(): ClusterImage {
    return this.brokers.image!;
  }

  getNode(nodeId: number): SimNode {
    return this.brokers.nodes[nodeId - 1]!;
  }

  /** By partition. */
  listOwners(topic: string): readonly number[] {
    const { topicId = "", partitionCount = 0 } = this.image.getTopic(topic) ?? {};
    return Array.from({ length: partitionCount }, (_, partition) => this.image.getPartitionState(topicId, partition)!.ownerNodeId);
  }

  runUntil(what: string, isSo: () => boolean, withinMs = PATIENCE_MS): void {
    const { scheduler } = this;
    const endMs = scheduler.nowMs + withinMs;
    while (!isSo()) {
      if (scheduler.nowMs < endMs && scheduler.step()) continue;
      throw new Error(`waited in vain until ${what}:\n${scheduler.getRecent().slice(-30).join("\n")}`);
    }
  }

  run(forMs: number): void {
    let isOver = false;
    this.scheduler.post(undefined, forMs, "test.pause", () => {
      isOver = true;
    });
    this.runUntil("the time has passed", () => isOver, NEVER_MS);
  }

  /** kill -9. */
  kill(nodeId: number): void {
    const node = this.getNode(nodeId);
    node.awayUntilMs = NEVER_MS;
    node.current?.process.kill("by the test");
  }

  /** Its packets are dropped first, so nobody gets a reset. */
  loseMachine(nodeId: number): void {
    this.network.cutOff(this.getNode(nodeId).host, NEVER_MS);
    this.kill(nodeId);
  }

  /** SIGTERM. */
  drain(nodeId: number): void {
    this.getNode(nodeId).awayUntilMs = NEVER_MS;
    this.brokers.drain(this.getNode(nodeId));
  }

  /** Starts these brokers and no others. */
  start(...nodeIds: readonly number[]): void {
    for (const node of this.brokers.nodes) node.isGivenUp = !nodeIds.includes(node.nodeId);
    const away = this.brokers.nodes.filter((node) => node.isGivenUp && node.current === undefined);
    this.brokers.wake();
    for (const node of away) node.awayUntilMs = NEVER_MS;
  }

  /** On `machineId`, from where no process of a broker can be seen. */
  runCommand(machineId: string, command: (config: Config, world: World) => Promise<unknown>): Command {
    const { brokers } = this;
    const process = brokers.makeProcess("command", COMMAND_HOST);
    const neighbours: Neighbours = {
      isNear: (member) => member.machineId === machineId,
      readCondition: () => "unknown",
      countSwitches: () => 0,
      kill: () => {},
    };
    const findDisk = (walPath: string): SimDisk => {
      const node = brokers.nodes.find((each) => each.walPath === walPath && each.machineId === machineId);
      if (node !== undefined) return node.disk;
      throw new Trouble({ code: "wal-device-missing", message: `${walPath} does not exist`, retryable: false });
    };
    const machine = { machineId, walPlace: "memory:", findDisk, neighbours };
    const world = brokers.launcher.makeWorld({ process, bucket: brokers.bucket, disk: new SimDisk(0), machine });
    const running: Command = { process, result: undefined };
    const end = (result: string): void => {
      running.result = result;
      process.kill(`exit: ${result}`);
    };
    process.post(0, "test.command", () => {
      command(makeSimConfig(process.host, KAFKA_PORT, 1, SIZES), world).then(
        () => end("done"),
        (error: unknown) => end(error instanceof Trouble ? error.code : String(error)),
      );
    });
    return running;
  }

  /** One connection to a broker, for as long as `talk` takes. */
  ask<Answer>(nodeId: number, talk: (connection: KafkaConnection) => Promise<Answer>): Answer {
    const process = this.brokers.makeProcess("client", "client");
    let outcome: PromiseSettledResult<Answer> | undefined;
    process.post(0, "test.ask", async () => {
      const opening = SimConnection.open(process, this.network, { host: this.getNode(nodeId).host, port: KAFKA_PORT });
      // The helpers of raw-client.ts use `request` only.
      [outcome] = await Promise.allSettled([opening.then((connection) => talk(connection as unknown as KafkaConnection))]);
    });
    this.runUntil("the client is done", () => outcome !== undefined);
    process.kill("done");
    const settled = outcome as unknown as PromiseSettledResult<Answer>;
    if (settled.status === "rejected") throw settled.reason;
    return settled.value;
  }

  createTopic(nodeId: number, topic: string, partitions: number): readonly number[] {
    expect(this.ask(nodeId, (connection) => createTopicRaw(connection, topic, { partitions })).errorCode).toBe(0);
    this.run(500);
    return this.listOwners(topic);
  }

  /** Answers the error code. */
  reassign(nodeId: number, topic: string, partitionIndex: number, toNodeId: number): number {
    const topics = [
      newReassignableTopic({ name: topic, partitions: [newReassignablePartition({ partitionIndex, replicas: [toNodeId] })] }),
    ];
    const request = newAlterPartitionReassignmentsRequest({ topics, timeoutMs: 4_000 });
    const answer = this.ask(nodeId, (connection) => connection.request(alterPartitionReassignmentsApi, 0, request));
    return answer.responses[0]?.partitions[0]?.errorCode ?? answer.errorCode;
  }

  /** One record to each partition. */
  produce(topic: string, value: string): void {
    for (const [partition, owner] of this.listOwners(topic).entries()) {
      expect(this.ask(owner, (connection) => produceValues(connection, topic, partition, [value])).errorCode).toBe(0);
    }
  }

  /** By partition: all its values. */
  fetch(topic: string): readonly (readonly string[])[] {
    return this.listOwners(topic).map((owner, partition) =>
      this.ask(owner, (connection) => fetchAll(connection, topic, partition)).map(({ value }) => `${value}`),
    );
  }
}
