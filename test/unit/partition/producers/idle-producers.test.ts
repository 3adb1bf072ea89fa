/** A broker whose memory for producer entries is small, through its Produce handler. */
import { expect, test } from "bun:test";
import { UNKNOWN_OWNER } from "../../../../src/flow/state/state-owners.ts";
import { PartitionLog } from "../../../../src/partition/partition-log.ts";
import { MAX_PRODUCERS_PER_PARTITION } from "../../../../src/partition/producer-state.ts";
import { RETRY_MINUTES } from "../../../../src/partition/producers/idle-producers.ts";
import { PRODUCER_ENTRY_BYTES } from "../../../../src/partition/producers/producer-table.ts";
import { ErrorCodes } from "../../../../src/protocol/error-codes.ts";
import { newPartitionProduceData, newProduceRequest, newTopicProduceData, produceApi } from "../../../../src/protocol/messages/produce.ts";
import { TRANSACTIONAL_BIT } from "../../../../src/protocol/record-batch.ts";
import { ApiHarness } from "../../support/api-harness.ts";
import { packAborted, toBytes } from "../../support/checkpoints.ts";
import { settle } from "../../support/manual-clock.ts";
import { newProducerEntry } from "../../support/producer-snapshots.ts";
import { makeBatch } from "../../support/record-batches.ts";
import { SeededRandom } from "../../support/seeded-random.ts";

const LIMIT = 200;
const MINUTE_MS = 60_000;
const DAY_MS = 86_400_000;
/** librdkafka's default, which is longer than Java's. */
const DELIVERY_TIMEOUT_MS = 300_000;
const THROTTLED = ErrorCodes.NOT_ENOUGH_REPLICAS;

interface Sent {
  readonly user: string;
  readonly producerId: number;
  readonly sequence?: number;
  readonly partition?: number;
  readonly isTransactional?: boolean;
  readonly timestampMs?: number;
}

class Broker {
  api: ApiHarness;
  readonly topicId: string;
  readonly #limit: number;
  readonly #total: number;
  #nextId = 1_000;

  constructor(limit = LIMIT, total = 2 ** 30) {
    this.#total = total;
    this.#limit = limit;
    this.api = this.#start();
    this.topicId = this.api.metadata.addTopic("t", 2).topicId;
  }

  #start(former?: ApiHarness): ApiHarness {
    const parts = { stateLimits: { producers: this.#limit * PRODUCER_ENTRY_BYTES, total: this.#total * PRODUCER_ENTRY_BYTES } };
    return new ApiHarness({ "transaction.partition.verification.enable": "false" }, former?.storage, former?.metadata, undefined, parts);
  }

  get entryCount(): number {
    return this.api.services.clientState.budgets.producers.items;
  }

  async open(partition: number): Promise<PartitionLog> {
    const log = await this.api.partitions.open(this.topicId, partition);
    if (!(log instanceof PartitionLog)) throw new Error(log);
    return log;
  }

  async upload(partition: number, isForced: boolean): Promise<void> {
    const checkpoint = (await this.open(partition)).takeCheckpoint(isForced);
    if (checkpoint !== undefined) this.api.storage.checkpoints.set(`${this.topicId}-${partition}`, toBytes(checkpoint));
  }

  /** Another process with another clock opens the partitions, as after a move, a takeover or a restart. */
  async replace(wallOffsetMs: number): Promise<void> {
    this.api.partitions.close();
    expect(this.entryCount).toBe(0);
    this.api = this.#start(this.api);
    this.api.clock.wallOffsetMs = wallOffsetMs;
    for (const partition of [0, 1]) await this.open(partition);
  }

  async send({ user, producerId, sequence = 0, partition = 0, isTransactional = false, timestampMs = 1_000 }: Sent) {
    const records = makeBatch({
      producerId: BigInt(producerId),
      producerEpoch: 0,
      baseSequence: sequence,
      baseTimestamp: BigInt(timestampMs),
      attributes: isTransactional ? TRANSACTIONAL_BIT : 0,
    });
    const topicData = [newTopicProduceData({ name: "t", partitionData: [newPartitionProduceData({ index: partition, records })] })];
    this.api.connection.principal = `User:${user}`;
    const request = newProduceRequest({ acks: -1, timeoutMs: 1000, topicData, transactionalId: isTransactional ? "x" : null });
    const { responses, throttleTimeMs } = (await this.api.call(produceApi, 9, request))!;
    return { ...responses[0]!.partitionResponses[0]!, throttleTimeMs };
  }

  /** Each batch has a new producer. */
  async flood(count: number, partition = 0): Promise<{ sent: Sent; offset: bigint }[]> {
    const stored = [];
    for (let left = count; left > 0; left--) {
      const sent = { user: "careless", producerId: this.#nextId++, partition };
      const { errorCode, baseOffset } = await this.send(sent);
      expect<number[]>([0, THROTTLED]).toContain(errorCode);
      if (errorCode === 0) stored.push({ sent, offset: baseOffset });
    }
    return stored;
  }
}

test("at the limit the careless application's new producers are throttled, and everything else goes on", async () => {
  const broker = new Broker();
  const stored = await broker.flood(10 * LIMIT);
  expect(stored.length).toBeWithin(LIMIT, LIMIT * 1.1);
  expect(await broker.send({ user: "careless", producerId: 1 })).toMatchObject({
    errorCode: THROTTLED,
    errorMessage: expect.stringContaining("Reuse one producer"),
    throttleTimeMs: 1_000,
  });
  expect(await broker.send({ ...stored[0]!.sent, sequence: 1 })).toMatchObject({ errorCode: 0, throttleTimeMs: 0 });
  expect(await broker.send({ user: "neighbour", producerId: 2 })).toMatchObject({ errorCode: 0, throttleTimeMs: 0 });
  expect(broker.api.services.clientState.report()[0]).toMatchObject({ kind: "producers", application: { principal: "User:careless" } });
});

test("a running producer of the careless application itself writes to a new partition, and a new one when there is room", async () => {
  const broker = new Broker();
  await broker.send({ user: "careless", producerId: 1 });
  await broker.flood(2 * LIMIT);
  const send = async (producerId: number, sequence = 0) =>
    (await broker.send({ user: "careless", producerId, partition: 1, sequence })).errorCode;
  // The partition has forgotten the second one.
  expect([await send(1), await send(2, 40), await send(3)]).toEqual([0, 0, THROTTLED]);
  // The batch behind the rejected one neither overtakes it nor lets it in.
  for (let minute = 0; minute <= RETRY_MINUTES; minute++) {
    expect([await send(3), await send(3, 1)]).toEqual([THROTTLED, ErrorCodes.NOT_LEADER_OR_FOLLOWER]);
    await broker.api.clock.advance(MINUTE_MS);
  }
  expect([await send(3), await send(3, 1)]).toEqual([0, 0]);
});

test("a producer is still running when the only partition that it has written to has moved away", async () => {
  const broker = new Broker();
  const shared = broker.api.connection;
  const own = { ...shared };
  const send = async (producerId: number, partition: number) => {
    Object.assign(broker.api, { connection: own });
    const { errorCode } = await broker.send({ user: "careless", producerId, partition });
    Object.assign(broker.api, { connection: shared });
    return errorCode;
  };
  expect(await send(1, 0)).toBe(0);
  broker.api.metadata.setPartition(broker.topicId, 0, { ownerNodeId: 2, leaderEpoch: 1 });
  await settle();
  expect(broker.entryCount).toBe(0);
  await broker.flood(2 * LIMIT, 1);
  expect([await send(2, 1), await send(1, 1), await send(2, 1)]).toEqual([THROTTLED, 0, THROTTLED]);
});

test("producers that all retry stay within their application's share, and leave room for others", async () => {
  const broker = new Broker();
  await broker.send({ user: "careless", producerId: 1 });
  for (let round = 0; round < 2; round++) {
    for (let producerId = 2; producerId < 3 * LIMIT; producerId++) await broker.send({ user: "careless", producerId });
    await broker.api.clock.advance(MINUTE_MS);
  }
  expect(broker.entryCount).toBe(LIMIT + 2);
  expect((await broker.send({ user: "neighbour", producerId: 3 * LIMIT })).errorCode).toBe(0);
  expect((await broker.send({ user: "careless", producerId: 1, partition: 1 })).errorCode).toBe(0);
});

test("a few producers are not forgotten because other state has filled the total", async () => {
  const broker = new Broker();
  const { baseOffset } = await broker.send({ user: "shop", producerId: 1 });
  broker.api.services.clientState.budgets.offsets.add(UNKNOWN_OWNER, 1, 2 ** 40);
  await broker.api.clock.advance(6 * RETRY_MINUTES * MINUTE_MS);
  expect(await broker.send({ user: "shop", producerId: 1 })).toMatchObject({ errorCode: 0, baseOffset });
});

test("a job that has used its share of the total makes room with its own idle producers", async () => {
  const broker = new Broker(100 * LIMIT, 10 * LIMIT);
  const { baseOffset } = await broker.send({ user: "shop", producerId: 1 });
  broker.api.services.clientState.budgets.offsets.add(UNKNOWN_OWNER, 1, 10 * LIMIT * PRODUCER_ENTRY_BYTES);
  const { length } = await broker.flood(LIMIT);
  expect(length).toBeWithin(1, LIMIT / 4);
  await broker.api.clock.advance((RETRY_MINUTES + 1) * MINUTE_MS);
  expect(await broker.flood(LIMIT)).toHaveLength(length);
  expect(await broker.send({ user: "shop", producerId: 1 })).toMatchObject({ errorCode: 0, baseOffset });
});

test("idle producers make room, the oldest first, and those of a small application stay", async () => {
  const broker = new Broker();
  await broker.send({ user: "neighbour", producerId: 2 });
  await broker.flood(LIMIT / 2);
  await broker.api.clock.advance(30 * MINUTE_MS);
  await broker.flood(LIMIT / 4);
  await broker.api.clock.advance(15 * MINUTE_MS);
  await broker.flood(LIMIT / 4);
  expect(broker.entryCount).toBe(LIMIT + 1);
  await broker.api.clock.advance(MINUTE_MS);
  expect(broker.entryCount).toBe(LIMIT / 2 + 1);
  expect(await broker.send({ user: "neighbour", producerId: 2 })).toMatchObject({ errorCode: 0, baseOffset: 0n });
});

test("a new leader does not keep the forgotten producers of any number of checkpoints", async () => {
  const broker = new Broker();
  const log = await broker.open(0);
  const open = await broker.send({ user: "careless", producerId: 1, isTransactional: true });
  const recent = { user: "neighbour", producerId: 2 };
  await broker.send({ ...recent, partition: 1 });
  const producers = Array.from({ length: 3 * LIMIT }, (_, index) => ({
    ...newProducerEntry(1e6 + index, 0),
    lastUsedMs: broker.api.clock.earliestWallMs() - DAY_MS / 2,
  }));
  log.restoreCheckpoint({ endOffset: 1, leaderEpochs: [], producers, aborted: packAborted() }, 1);
  const { baseOffset } = await broker.send(recent);
  await broker.upload(0, true);
  await broker.replace(DELIVERY_TIMEOUT_MS);
  expect((await broker.open(0)).producerCount).toBe(2);
  expect(await broker.send(recent)).toMatchObject({ errorCode: 0, baseOffset });
  expect((await broker.open(0)).listOpenTransactions()).toMatchObject([{ firstOffset: Number(open.baseOffset) }]);
});

test("a batch does not overtake the throttled one before it when there is room again", async () => {
  const broker = new Broker();
  await broker.flood(2 * LIMIT);
  await broker.api.clock.advance(RETRY_MINUTES * MINUTE_MS);
  const send = async (sequence: number) => (await broker.send({ user: "careless", producerId: 1, sequence })).errorCode;
  expect(await send(0)).toBe(THROTTLED);
  await broker.api.clock.advance(MINUTE_MS);
  expect([await send(1), await send(0), await send(1)]).toEqual([ErrorCodes.NOT_LEADER_OR_FOLLOWER, 0, 0]);
});

test("a producer that has given up its throttled batch goes on with the next one", async () => {
  const broker = new Broker();
  await broker.flood(2 * LIMIT);
  const send = async (sequence: number) => (await broker.send({ user: "careless", producerId: 1, sequence })).errorCode;
  expect(await send(0)).toBe(THROTTLED);
  expect([await send(1), await send(1), await send(1)]).toEqual([ErrorCodes.NOT_LEADER_OR_FOLLOWER, ErrorCodes.NOT_LEADER_OR_FOLLOWER, 0]);
});

test("a partition with too many producers forgets none that may still retry", async () => {
  const broker = new Broker(10 * MAX_PRODUCERS_PER_PARTITION);
  const [first] = await broker.flood(1);
  const log = await broker.open(0);
  const producers = Array.from({ length: MAX_PRODUCERS_PER_PARTITION }, (_, index) => newProducerEntry(1e6 + index, 0));
  log.restoreCheckpoint({ endOffset: 1, leaderEpochs: [], producers, aborted: packAborted() }, 1);
  await broker.flood(1);
  await broker.api.clock.advance(DELIVERY_TIMEOUT_MS);
  expect(await broker.send(first!.sent)).toMatchObject({ errorCode: 0, baseOffset: first!.offset });
  await broker.api.clock.advance(RETRY_MINUTES * MINUTE_MS);
  expect(log.producerCount).toBeLessThan(MAX_PRODUCERS_PER_PARTITION);
});

for (let seed = 1; seed <= 8; seed++) {
  test(`a retry within the delivery timeout is no duplicate, and an open transaction stays, seed ${seed}`, async () => {
    const random = new SeededRandom(seed);
    const broker = new Broker();
    const open = await broker.send({ user: "careless", producerId: 1, isTransactional: true });
    const sequences = new Map<number, number>();
    let retriable: { sent: Sent; offset: bigint; atMs: number }[] = [];
    let [nowMs, storedCount] = [0, 0];
    const pickOffsetMs = (): number => random.pick([0, -3 * DAY_MS, 3 * DAY_MS, 400 * DAY_MS]);
    for (let step = 0; step < 120; step++) {
      const stored = await broker.flood(random.nextInt(40), random.nextInt(2));
      const producerId = 2 + random.nextInt(5);
      const sent = { user: "neighbour", producerId, sequence: sequences.get(producerId) ?? 0, timestampMs: random.pick([1_000, 1e12]) };
      const { errorCode, baseOffset } = await broker.send(sent);
      expect(errorCode).toBe(0);
      sequences.set(producerId, sent.sequence + 1);
      storedCount += stored.length;
      retriable.push(...[...stored, { sent, offset: baseOffset }].map((each) => ({ ...each, atMs: nowMs })));

      if (random.chance(50)) await broker.upload(random.nextInt(2), random.chance(50));
      if (random.chance(3)) await broker.replace(pickOffsetMs());
      if (random.chance(10)) broker.api.clock.wallOffsetMs = pickOffsetMs();
      const waitMs = random.pick([0, 1_000, 59_999, 2 * MINUTE_MS, DELIVERY_TIMEOUT_MS]);
      await broker.api.clock.advance(waitMs);
      nowMs += waitMs;

      const isInWindow = ({ producerId, sequence = 0 }: Sent): boolean => (sequences.get(producerId) ?? 0) - sequence <= 5;
      retriable = retriable.filter(({ sent, atMs }) => nowMs - atMs <= DELIVERY_TIMEOUT_MS && isInWindow(sent));
      for (const { sent, offset } of [...retriable.slice(0, 3), ...retriable.slice(-3)])
        expect(await broker.send(sent)).toMatchObject({ errorCode: 0, baseOffset: offset });
      expect((await broker.open(0)).listOpenTransactions()).toMatchObject([{ producerId: 1, firstOffset: Number(open.baseOffset) }]);
    }
    // Producers were forgotten all the time, so the checks above had something to find.
    expect(storedCount).toBeGreaterThan(5 * LIMIT);
    expect(broker.entryCount).toBeLessThan(storedCount / 2);
  });
}
