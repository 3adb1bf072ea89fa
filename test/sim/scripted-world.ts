/** What scripted tests have in common: virtual time that runs when the test says so, and a client. Nothing breaks by itself. */
import { expect } from "bun:test";
import { Trouble } from "../../src/base/trouble.ts";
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
import type { SimBrokers } from "./world/sim-cluster.ts";
import type { SimHost } from "./world/sim-hosts.ts";
import { SimNetwork } from "./world/sim-network.ts";
import type { Sizes } from "./world/sim-world.ts";

/** Later than any test ends. */
export const NEVER_MS = 1e9;
export const SCRIPTED_SEED = 5;
const PATIENCE_MS = 120_000;

/** Records stay in the WAL until something forces them out. */
export const SCRIPTED_SIZES: Sizes = {
  ringBytes: 512 * 1024,
  diskBytes: 1536 * 1024,
  uploadIntervalMs: 3_600_000,
  uploadSizeBytes: 128 * 1024,
  snapshotEverySlots: 8,
  garbageGraceMs: 10_000,
  checkpointBatches: 20,
};

/** A command of the executable in a process of its own. */
export interface Command {
  readonly process: SimProcess;
  /** "done", or the code of the Trouble that it has ended with. */
  result: string | undefined;
}

/** What several clusters can share. */
export type Surroundings = Pick<ScriptedWorld, "scheduler" | "faults" | "history" | "network">;

export function makeSurroundings(seed = SCRIPTED_SEED): Surroundings {
  const scheduler = new Scheduler(seed);
  const faults = new Faults({ ...CALM });
  return { scheduler, faults, history: new History(scheduler), network: new SimNetwork(faults) };
}

export abstract class ScriptedWorld {
  readonly scheduler: Scheduler;
  readonly faults: Faults;
  readonly history: History;
  readonly network: SimNetwork;
  abstract readonly brokers: SimBrokers;

  constructor({ scheduler, faults, history, network } = makeSurroundings()) {
    this.scheduler = scheduler;
    this.faults = faults;
    this.history = history;
    this.network = network;
  }

  abstract get image(): ClusterImage;

  protected abstract getAddress(nodeId: number): string;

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

  /** One connection to a broker, by its node id or its host, for as long as `talk` takes. */
  ask<Answer>(broker: number | SimHost, talk: (connection: KafkaConnection) => Promise<Answer>, timeoutMs?: number): Answer {
    const process = this.brokers.makeProcess("client", "client");
    const host = typeof broker === "number" ? this.getAddress(broker) : broker.address;
    let outcome: PromiseSettledResult<Answer> | undefined;
    process.post(0, "test.ask", async () => {
      const opening = SimConnection.open(process, this.network, { host, port: KAFKA_PORT }, timeoutMs);
      // The helpers of raw-client.ts use `request` only.
      [outcome] = await Promise.allSettled([opening.then((connection) => talk(connection as unknown as KafkaConnection))]);
    });
    this.runUntil("the client is done", () => outcome !== undefined);
    process.kill("done");
    const settled = outcome as unknown as PromiseSettledResult<Answer>;
    if (settled.status === "rejected") throw settled.reason;
    return settled.value;
  }

  createTopic(nodeId: number, topic: string, partitions: number, configs: Record<string, string> = {}): readonly number[] {
    expect(this.ask(nodeId, (connection) => createTopicRaw(connection, topic, { partitions, configs })).errorCode).toBe(0);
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

  protected startCommand(process: SimProcess, command: () => Promise<unknown>): Command {
    const running: Command = { process, result: undefined };
    const end = (result: string): void => {
      running.result = result;
      process.kill(`exit: ${result}`);
    };
    process.post(0, "test.command", () => {
      command().then(
        () => end("done"),
        (error: unknown) => end(error instanceof Trouble ? error.code : String(error)),
      );
    });
    return running;
  }
}
