/** The real handlers behind a real connection: which requests share a durable write, and in which order they take effect. */
import { describe, expect, test } from "bun:test";
import type { Fencing } from "../../../src/api/services.ts";
import { MAX_OVERDUE_BATCHES } from "../../../src/coordinator/shard-log.ts";
import type { TransactionGate } from "../../../src/partition/transaction-ports.ts";
import type { ApiDefinition } from "../../../src/protocol/api-definition.ts";
import { ErrorCodes } from "../../../src/protocol/error-codes.ts";
import { READ_IN_STEPS_FROM_BYTES } from "../../../src/protocol/lists/read-lists.ts";
import { addOffsetsToTxnApi, newAddOffsetsToTxnRequest } from "../../../src/protocol/messages/add-offsets-to-txn.ts";
import { addPartitionsToTxnApi, newAddPartitionsToTxnRequest } from "../../../src/protocol/messages/add-partitions-to-txn.ts";
import { consumerGroupHeartbeatApi, newConsumerGroupHeartbeatRequest } from "../../../src/protocol/messages/consumer-group-heartbeat.ts";
import { findCoordinatorApi, newFindCoordinatorRequest } from "../../../src/protocol/messages/find-coordinator.ts";
import { heartbeatApi, newHeartbeatRequest } from "../../../src/protocol/messages/heartbeat.ts";
import { type OffsetCommitRequest, offsetCommitApi } from "../../../src/protocol/messages/offset-commit.ts";
import { offsetFetchApi } from "../../../src/protocol/messages/offset-fetch.ts";
import { newProduceRequest, produceApi } from "../../../src/protocol/messages/produce.ts";
import { newShareAcknowledgeRequest, shareAcknowledgeApi } from "../../../src/protocol/messages/share-acknowledge.ts";
import { newShareFetchRequest, shareFetchApi } from "../../../src/protocol/messages/share-fetch.ts";
import { newStreamsGroupHeartbeatRequest, streamsGroupHeartbeatApi } from "../../../src/protocol/messages/streams-group-heartbeat.ts";
import { newTxnOffsetCommitRequest, txnOffsetCommitApi } from "../../../src/protocol/messages/txn-offset-commit.ts";
import { AcknowledgeType } from "../../../src/share/window.ts";
import type { Lsn } from "../../../src/storage/types.ts";
import { decodeResponse, encodeRequest, frame } from "../../support/kafka-connection.ts";
import { topologyOf } from "../group/streams/streams-world.ts";
import { makeServer } from "../server/fakes.ts";
import { QueueWorld } from "../share/queue-world.ts";
import { ApiHarness, type ApiHarnessOver } from "../support/api-harness.ts";
import type { FakeStorage } from "../support/fake-storage.ts";
import { makeBatch } from "../support/record-batches.ts";
import { commitRequest, fetchOffset, fetchRequest, joinAndSync, SETTINGS } from "./groups-harness.ts";

const { NONE, NOT_COORDINATOR, COORDINATOR_NOT_AVAILABLE, ILLEGAL_GENERATION } = ErrorCodes;
const PRODUCER = { transactionalId: "x", producerId: 7n, producerEpoch: 0 };

/** One connection to the harness's handlers. From its creation on, appends become durable only in `write`. */
class Client {
  readonly #api: ApiHarnessOver<FakeStorage>;
  readonly #server;
  readonly #line;
  #sentCount = 0;

  constructor(api: ApiHarnessOver<FakeStorage>) {
    this.#api = api;
    this.#server = makeServer([...api.handlers.values()]);
    this.#line = this.#server.connect();
    api.storage.isDurableAtOnce = false;
  }

  /** The result returns the response, or undefined while there is none. */
  send<Request, Response>(api: ApiDefinition<Request, Response>, version: number, request: Request): () => Response | undefined {
    const index = this.#sentCount++;
    this.#line.connection.data(frame(encodeRequest(api, version, request, index)));
    return () => {
      const { sent } = this.#line.socket;
      let at = 0;
      for (let skipped = 0; skipped < index && at < sent.length; skipped++) at += 4 + sent.readInt32BE(at);
      return at < sent.length ? decodeResponse(api, version, sent.subarray(at + 4, at + 4 + sent.readInt32BE(at)), index) : undefined;
    };
  }

  commit(offset: bigint, change: Partial<OffsetCommitRequest> = {}): () => number | undefined {
    const response = this.send(offsetCommitApi, 9, commitRequest(offset, change));
    return () => response()?.topics[0]?.partitions[0]?.errorCode;
  }

  commitInTransaction(offset: bigint): () => number | undefined {
    const request = newTxnOffsetCommitRequest({ ...PRODUCER, groupId: "g", topics: commitRequest(offset).topics });
    const response = this.send(txnOffsetCommitApi, 4, request);
    return () => response()?.topics[0]?.partitions[0]?.errorCode;
  }

  produce(): () => number | undefined {
    const topicData = [{ name: "t", topicId: "", partitionData: [{ index: 0, records: makeBatch({ records: [{ value: "v" }] }) }] }];
    const response = this.send(produceApi, 12, newProduceRequest({ acks: -1, timeoutMs: 1_000, topicData }));
    return () => response()?.responses[0]?.partitionResponses[0]?.errorCode;
  }

  async settle(): Promise<void> {
    for (let round = 0; round < 8; round++) for (const { clock } of [this.#api, this.#server]) await clock.settle();
  }

  /** One durable write of all that can be appended by now. */
  async write(): Promise<void> {
    await this.settle();
    this.#api.storage.release();
    await this.settle();
  }
}

const read = (responses: readonly (() => unknown)[]) => responses.map((response) => response());

/** The handlers have the wrappers of a broker in a cluster. The group's partition is not open yet. */
async function setUp(gate: TransactionGate = { verify: async () => [NONE] }): Promise<ApiHarness> {
  const confirmations = { noteArrival: () => ({ callCount: 0, submittedLsn: 0 as Lsn }), confirm: async () => true };
  const fencing = { confirmations, hasLease: () => true, reachesPeer: () => true } as Fencing;
  const api = new ApiHarness(SETTINGS, undefined, undefined, gate, { fencing });
  api.metadata.addTopic("t", 4);
  await api.callOverWire(findCoordinatorApi, 4, newFindCoordinatorRequest({ coordinatorKeys: ["g"] }));
  return api;
}

describe("commits of one connection", () => {
  test("share a write while their partition is opened, are answered after it, and a later OffsetFetch returns the last", async () => {
    const client = new Client(await setUp());
    const commits = [30n, 10n, 20n].map((offset) => client.commit(offset));
    const fetched = client.send(offsetFetchApi, 9, fetchRequest());
    await client.settle();
    expect(read([...commits, fetched])).toEqual([undefined, undefined, undefined, undefined]);
    await client.write();
    expect(read(commits)).toEqual([NONE, NONE, NONE]);
    expect(fetched()?.groups[0]?.topics[0]?.partitions[0]?.committedOffset).toBe(20n);
  });

  test("share a write across a Heartbeat and a rejected commit", async () => {
    const api = await setUp();
    const { memberId, generation } = await joinAndSync(api);
    const client = new Client(api);
    const member = { memberId, generationIdOrMemberEpoch: generation };
    const first = client.commit(1n, member);
    const beat = client.send(heartbeatApi, 4, newHeartbeatRequest({ groupId: "g", memberId, generationId: generation }));
    const later = [client.commit(2n, { ...member, generationIdOrMemberEpoch: generation + 1 }), client.commit(3n, member)];
    await client.write();
    expect([first(), beat()?.errorCode, ...read(later)]).toEqual([NONE, NONE, ILLEGAL_GENERATION, NONE]);
  });

  const joining = { groupId: "g", memberId: "m", memberEpoch: 0, rebalanceTimeoutMs: 20_000 };
  const JOINS = {
    ConsumerGroupHeartbeat: (client: Client) => {
      const request = newConsumerGroupHeartbeatRequest({ ...joining, subscribedTopicNames: ["t"], topicPartitions: [] });
      return client.send(consumerGroupHeartbeatApi, 1, request);
    },
    StreamsGroupHeartbeat: (client: Client) => {
      const tasks = { activeTasks: [], standbyTasks: [], warmupTasks: [] };
      const request = newStreamsGroupHeartbeatRequest({
        ...joining,
        ...tasks,
        processId: "p",
        topology: topologyOf({ sourceTopics: ["t"] }),
      });
      return client.send(streamsGroupHeartbeatApi, 1, request);
    },
  };

  test.each(Object.entries(JOINS))("share a write across a %s, and each meets the group as it is in its turn", async (_, join) => {
    const client = new Client(await setUp());
    const before = client.commit(1n);
    const beat = join(client);
    // A client that is not a member may commit only while the group is empty.
    const later = [client.commit(2n), client.commit(3n, { groupId: "other" })];
    await client.write();
    expect([before(), beat()?.errorCode, ...read(later)]).toEqual([NONE, NONE, ErrorCodes.UNKNOWN_MEMBER_ID, NONE]);
  });

  test("do not pass one that a link holds", async () => {
    const api = await setUp();
    const hold = Promise.withResolvers<undefined>();
    const holds = [hold.promise];
    api.services.groups.gate = { tryHold: () => holds.shift() };
    const client = new Client(api);
    const commits = [client.commit(1n), client.commit(2n)];
    await client.write();
    hold.resolve(undefined);
    await client.write();
    expect({ codes: read(commits), offset: await fetchOffset(api) }).toEqual({ codes: [NONE, NONE], offset: 2n });
  });

  test("do not pass one that is decoded in turns, and share its write", async () => {
    const api = await setUp();
    const client = new Client(api);
    const [topic] = commitRequest(2n).topics;
    const partitions = Array.from({ length: READ_IN_STEPS_FROM_BYTES / 16 }, () => topic!.partitions[0]!);
    const commits = [client.commit(1n), client.commit(2n, { topics: [{ ...topic!, partitions }] }), client.commit(3n)];
    await client.write();
    expect({ codes: read(commits), offset: await fetchOffset(api) }).toEqual({ codes: [NONE, NONE, NONE], offset: 3n });
  });

  test("keep their order while the WAL has no room, also after the first has timed out", async () => {
    const api = await setUp();
    const client = new Client(api);
    api.storage.hasRoom = false;
    const first = client.commit(1n);
    await client.settle();
    await api.clock.advance(api.services.config.getNumber("offsets.commit.timeout.ms"));
    api.storage.hasRoom = true;
    const later = [client.commit(2n), client.commit(3n)];
    await client.write();
    expect(read([first, ...later])).toEqual([COORDINATOR_NOT_AVAILABLE, undefined, undefined]);
    api.storage.grant();
    await client.write();
    expect({ codes: read(later), offset: await fetchOffset(api) }).toEqual({ codes: [NONE, NONE], offset: 3n });
  });

  test("do not collect in memory while the WAL stays full", async () => {
    const api = await setUp();
    const client = new Client(api);
    const timeoutMs = api.services.config.getNumber("offsets.commit.timeout.ms");
    const perRound = 100;
    api.storage.hasRoom = false;
    for (let round = 0; round < 10; round++) {
      const commits = Array.from({ length: perRound }, () => client.commit(1n));
      for (let turn = 0; turn < perRound; turn++) await client.settle();
      expect(new Set(read(commits))).toEqual(new Set([undefined]));
      await api.clock.advance(timeoutMs);
      await client.settle();
      expect(new Set(read(commits))).toEqual(new Set([COORDINATOR_NOT_AVAILABLE]));
    }
    api.storage.grant();
    await client.settle();
    const last = client.commit(2n);
    await client.write();
    expect({ code: last(), offset: await fetchOffset(api) }).toEqual({ code: NONE, offset: 2n });
    const [shard] = api.services.groups.listShards();
    expect(shard!.endOffset).toBeLessThanOrEqual(MAX_OVERDUE_BATCHES + perRound + 1);
  });

  test("are all rejected if the coordinator loses its partition before the write", async () => {
    const api = await setUp();
    const client = new Client(api);
    const commits = [client.commit(1n), client.commit(2n)];
    await client.settle();
    api.storage.fail();
    await client.settle();
    expect(read(commits)).toEqual([NOT_COORDINATOR, NOT_COORDINATOR]);
  });
});

describe("the requests of a transaction", () => {
  /** The first verification waits until the test ends it. */
  async function setUpHeld() {
    const verification = Promise.withResolvers<number[]>();
    const held = [verification.promise];
    const api = await setUp({ verify: async () => held.shift() ?? [NONE] });
    const readAfterCommit = async () => {
      api.storage.isDurableAtOnce = true;
      const { groups } = api.services;
      const marker = { producerId: 7, producerEpoch: 0, isCommit: true, coordinatorEpoch: 0, transactionVersion: 0 } as const;
      await groups.writeMarker(groups.partitionOf("g")!, marker);
      return fetchOffset(api);
    };
    return { api, client: new Client(api), verify: () => verification.resolve([NONE]), readAfterCommit };
  }

  test("TxnOffsetCommit and Produce share a write, and no commit passes one that is being verified", async () => {
    const { client, verify, readAfterCommit } = await setUpHeld();
    const responses = [client.produce(), client.commitInTransaction(1n), client.commitInTransaction(2n), client.produce()];
    await client.settle();
    verify();
    await client.write();
    expect({ codes: read(responses), offset: await readAfterCommit() }).toEqual({ codes: [NONE, NONE, NONE, NONE], offset: 2n });
  });

  test("a TxnOffsetCommit that has timed out does not replace the offset of a later one", async () => {
    const { api, client, verify, readAfterCommit } = await setUpHeld();
    const commits = [client.commitInTransaction(1n), client.commitInTransaction(2n)];
    await client.settle();
    await api.clock.advance(api.services.config.getNumber("offsets.commit.timeout.ms"));
    await client.write();
    verify();
    await client.write();
    expect({ codes: read(commits), offset: await readAfterCommit() }).toEqual({ codes: [COORDINATOR_NOT_AVAILABLE, NONE], offset: 2n });
  });

  const ADDITIONS = {
    AddOffsetsToTxn: (client: Client) => client.send(addOffsetsToTxnApi, 3, newAddOffsetsToTxnRequest({ ...PRODUCER, groupId: "g" })),
    AddPartitionsToTxn: (client: Client) => {
      const fields = { v3AndBelowTransactionalId: "x", v3AndBelowProducerId: 7n, v3AndBelowTopics: [{ name: "t", partitions: [1] }] };
      return client.send(addPartitionsToTxnApi, 3, newAddPartitionsToTxnRequest(fields));
    },
  };

  test.each(Object.entries(ADDITIONS))("%s begins before the Produce ahead is durable, and the one behind waits for it", async (_, add) => {
    const addition = Promise.withResolvers<number[]>();
    const api = await setUp();
    let askedCount = 0;
    api.services.transactions.addPartitions = api.services.gate.verify = (() => {
      askedCount++;
      return addition.promise;
    }) as never;
    const client = new Client(api);
    client.produce();
    add(client);
    client.produce();
    await client.settle();
    const { nextOffset } = api.storage.stream(api.metadata.image.getTopic("t")!.topicId, 0);
    expect({ askedCount, nextOffset }).toEqual({ askedCount: 1, nextOffset: 1 });
  });
});

test("ShareAcknowledge requests share a write, and a later ShareFetch gets the record that they have released", async () => {
  const world = await QueueWorld.start();
  await world.produce(3);
  const client = new Client(world.api);
  const head = (shareSessionEpoch: number, offset?: bigint, type = 0) => {
    const acknowledgementBatches = offset === undefined ? [] : [{ firstOffset: offset, lastOffset: offset, acknowledgeTypes: [type] }];
    const topics = [{ topicId: world.topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches }] }];
    return { groupId: "g", memberId: "m", shareSessionEpoch, topics };
  };
  const fetch = (epoch: number) => {
    const limits = { maxBytes: 1 << 20, maxRecords: 10, batchSize: 10 };
    const response = client.send(shareFetchApi, 2, newShareFetchRequest({ ...head(epoch), ...limits }));
    return () => response()?.responses[0]?.partitions[0]?.acquiredRecords;
  };
  const first = fetch(0);
  await client.write();
  expect(first()).toEqual([{ firstOffset: 0n, lastOffset: 2n, deliveryCount: 1 }]);
  const acknowledgements = [AcknowledgeType.ACCEPT, AcknowledgeType.RELEASE, AcknowledgeType.ACCEPT].map((type, at) => {
    const response = client.send(shareAcknowledgeApi, 2, newShareAcknowledgeRequest(head(at + 1, BigInt(at), type)));
    return () => response()?.responses[0]?.partitions[0]?.errorCode;
  });
  const second = fetch(4);
  await client.settle();
  expect(read(acknowledgements)).toEqual([undefined, undefined, undefined]);
  await client.write();
  expect(read(acknowledgements)).toEqual([NONE, NONE, NONE]);
  expect(second()).toEqual([{ firstOffset: 1n, lastOffset: 1n, deliveryCount: 2 }]);
});
