/** Two brokers for tests of transactions after a lost WAL: one is the transaction coordinator, the other leads all topics and coordinates the groups. */
import { expect } from "bun:test";
import { findCoordinatorApi, newFindCoordinatorRequest } from "../../../src/protocol/messages/find-coordinator.ts";
import { newOffsetFetchRequest, newOffsetFetchRequestTopic, offsetFetchApi } from "../../../src/protocol/messages/offset-fetch.ts";
import type { KafkaConnection } from "../../support/kafka-connection.ts";
import { askUntil, type LossStage } from "../../support/loss-stage.ts";
import { createTopicRaw, listOffset } from "../../support/raw-client.ts";
import { type Generation, RawTransactionalProducer, readCommitted, waitSettled } from "../kafka/transactions-raw.ts";

export const SETTINGS = {
  "cluster.brokers": "many",
  "auto.leader.rebalance.enable": "false",
  "takeover.standby.enable": "false",
  "transaction.state.log.num.partitions": "1",
  "offsets.topic.num.partitions": "1",
};

/** The leader is alone while the topics are created. `__transaction_state` comes later, and goes to the broker with the fewest partitions. */
export async function startPair(stage: LossStage, topics: readonly string[]) {
  const leader = await stage.start(1, "leader", SETTINGS);
  const toLeader = await stage.connect(leader);
  await Promise.all([...topics, "filler"].map((topic) => createTopicRaw(toLeader, topic)));
  await toLeader.request(findCoordinatorApi, 6, newFindCoordinatorRequest({ coordinatorKeys: ["any"] }));
  const coordinator = await stage.start(2, "coordinator", SETTINGS);
  return { leader, coordinator, toLeader, toCoordinator: await stage.connect(coordinator) };
}

/** Writes to the topic that has the name of its transactional id. */
export class SplitProducer {
  toLeader: KafkaConnection;
  toCoordinator: KafkaConnection;
  readonly #name: string;
  readonly #generation: Generation;
  #producer: RawTransactionalProducer;

  constructor(name: string, generation: Generation, pair: { toLeader: KafkaConnection; toCoordinator: KafkaConnection }) {
    this.toLeader = pair.toLeader;
    this.toCoordinator = pair.toCoordinator;
    this.#name = name;
    this.#generation = generation;
    this.#producer = new RawTransactionalProducer(pair.toCoordinator, name, generation);
  }

  get producerId(): number {
    return this.#producer.identity.producerId;
  }

  async init(): Promise<void> {
    expect(await this.#over(this.toCoordinator).init(600_000)).toBe(0);
  }

  async produce(value: string): Promise<void> {
    if (this.#generation === 1) expect(await this.#over(this.toCoordinator).addPartition(this.#name, 0)).toBe(0);
    expect(await this.#over(this.toLeader).produce(this.#name, [value], { isHanging: true })).toBe(0);
  }

  /** For the group of the same name. Only in the second generation. */
  async commitOffset(offset: number): Promise<void> {
    expect(await this.#over(this.toLeader).commitOffset(this.#name, this.#name, offset)).toBe(0);
  }

  /** Answers the error code. */
  tryCommit(): Promise<number> {
    return this.#over(this.toCoordinator).end(true);
  }

  async end(ending: "commit" | "abort"): Promise<void> {
    expect(await this.#over(this.toCoordinator).end(ending === "commit")).toBe(0);
    await waitSettled(this.toCoordinator, this.#name);
  }

  #over(connection: KafkaConnection): RawTransactionalProducer {
    this.#producer = this.#producer.over(connection);
    return this.#producer;
  }
}

/** What a read_committed consumer gets, once the last stable offset has reached the end. */
export async function readWhenStable(connection: KafkaConnection, topic: string): Promise<readonly string[]> {
  const readEnds = () => Promise.all([0, 1].map((isolationLevel) => listOffset(connection, topic, 0, -1n, isolationLevel)));
  const [end, stable] = await askUntil(readEnds, ([end, stable]) => end?.errorCode === 0 && end.offset === stable?.offset);
  expect({ topic, ...stable }).toMatchObject({ topic, errorCode: 0, offset: end?.offset });
  return (await readCommitted(connection, topic)).values;
}

/** Of the group and topic with this name, once no offset is pending. */
export async function readStableOffset(connection: KafkaConnection, name: string): Promise<number> {
  const topics = [newOffsetFetchRequestTopic({ name, partitionIndexes: [0] })];
  const ask = () => connection.request(offsetFetchApi, 7, newOffsetFetchRequest({ groupId: name, topics, requireStable: true }));
  const answer = await askUntil(ask, ({ errorCode, topics: [topic] }) => errorCode === 0 && topic?.partitions[0]?.errorCode === 0);
  expect(answer.topics[0]?.partitions[0]?.errorCode).toBe(0);
  return Number(answer.topics[0]?.partitions[0]?.committedOffset);
}
