/** With `all`, Metadata sends share consumers to the relay of their zone, which serves one session over all owners. */
import { describe, expect, test } from "bun:test";
import { findCoordinatorApi, newFindCoordinatorRequest } from "../../../src/protocol/messages/find-coordinator.ts";
import { newShareAcknowledgeRequest, shareAcknowledgeApi } from "../../../src/protocol/messages/share-acknowledge.ts";
import { newShareFetchRequest, type ShareFetchRequest, shareFetchApi } from "../../../src/protocol/messages/share-fetch.ts";
import { newShareGroupHeartbeatRequest, shareGroupHeartbeatApi } from "../../../src/protocol/messages/share-group-heartbeat.ts";
import { decodeBatches } from "../../support/record-batch.ts";
import { NOT_LEADER, type ScriptedClient, ScriptedZones, TOPIC } from "./scripted-zones.ts";

const GROUP = "workers";
const [ACCEPT, RELEASE] = [1, 2];
/** By partition: the offset and the type of an acknowledgement. */
type Acks = Readonly<Record<number, readonly [offset: number, type: number]>>;

class Member {
  readonly client: ScriptedClient;
  readonly #fields: { groupId: string; memberId: string };
  readonly #topicId: string;
  #epoch = 0;

  constructor(cluster: ScriptedZones, nodeId: number, memberId: string) {
    this.client = cluster.connect(nodeId);
    this.#fields = { groupId: GROUP, memberId };
    this.#topicId = cluster.image.getTopic(TOPIC)!.topicId;
  }

  /** The answer has "value/count" for each record, "P: error N" and "P: ack N". */
  fetch(fields: Partial<ShareFetchRequest> = {}, acks: Acks = {}, partitions = this.#epoch === 0 ? [0, 1, 2] : []) {
    const limits = { maxWaitMs: 0, minBytes: 1, maxBytes: 1 << 20, maxRecords: 100, batchSize: 100 };
    const request = { ...this.#fields, ...limits, shareSessionEpoch: this.#epoch++, topics: this.#name(partitions, acks), ...fields };
    const pending = this.client.send(shareFetchApi, 2, newShareFetchRequest(request));
    return () => {
      const { errorCode, responses } = pending()!;
      const told = responses[0]?.partitions.flatMap((one) => [
        ...decodeBatches(one.records as Uint8Array).map(({ value }) => `${value}/${one.acquiredRecords[0]?.deliveryCount}`),
        ...(one.errorCode === 0 ? [] : [`${one.partitionIndex}: error ${one.errorCode}`]),
        ...(one.acknowledgeErrorCode === 0 ? [] : [`${one.partitionIndex}: ack ${one.acknowledgeErrorCode}`]),
      ]);
      return errorCode === 0 ? (told ?? []).sort() : [`error ${errorCode}`];
    };
  }

  acknowledge(acks: Acks, shareSessionEpoch = this.#epoch++): number[] {
    return this.beginAcknowledging(acks, shareSessionEpoch)();
  }

  beginAcknowledging(acks: Acks, shareSessionEpoch = this.#epoch++): () => number[] {
    const request = newShareAcknowledgeRequest({ ...this.#fields, shareSessionEpoch, topics: this.#name([], acks) });
    const pending = this.client.send(shareAcknowledgeApi, 2, request);
    return () => pending()!.responses.flatMap(({ partitions }) => partitions.map(({ errorCode }) => errorCode));
  }

  #name(added: readonly number[], acks: Acks) {
    const partitions = [...new Set([...added, ...Object.keys(acks).map(Number)])].map((partitionIndex) => {
      const [offset, type] = acks[partitionIndex] ?? [];
      const batch = { firstOffset: BigInt(offset ?? 0), lastOffset: BigInt(offset ?? 0), acknowledgeTypes: [type ?? 0] };
      return { partitionIndex, acknowledgementBatches: offset === undefined ? [] : [batch] };
    });
    return [{ topicId: this.#topicId, partitions }];
  }
}

/** The group has its state, and each partition one record: p0, p1 and p2. Broker 2 owns partition 1, and relays the others. */
function setUp() {
  const cluster = new ScriptedZones();
  const find = newFindCoordinatorRequest({ coordinatorKeys: [GROUP] });
  const { nodeId } = cluster.connect(1).send(findCoordinatorApi, 4, find)()!.coordinators[0]!;
  cluster.run(1_000);
  const join = newShareGroupHeartbeatRequest({ groupId: GROUP, memberId: "one", memberEpoch: 0, subscribedTopicNames: [TOPIC] });
  expect(cluster.connect(nodeId).send(shareGroupHeartbeatApi, 1, join)()?.errorCode).toBe(0);
  cluster.run(5_000);
  const member = new Member(cluster, 2, "one");
  expect(member.fetch()()).toEqual([]);
  const produce = (partition: number, value: string) => cluster.connect(cluster.listOwners(TOPIC)[partition]!).produce(partition, value)();
  for (const partition of [0, 1, 2]) produce(partition, `p${partition}`);
  return { cluster, member, produce };
}

describe("a share consumer at a relay", () => {
  test("gets, accepts and releases records of all owners in one session", () => {
    const { cluster, member } = setUp();
    expect(member.fetch()()).toEqual(["p0/1", "p1/1", "p2/1"]);
    expect(member.fetch({}, { 0: [0, ACCEPT], 1: [0, RELEASE], 2: [0, RELEASE] })()).toEqual(["p1/2", "p2/2"]);
    expect(member.acknowledge({ 1: [0, ACCEPT] })).toEqual([0]);
    expect(member.fetch({ shareSessionEpoch: 77 }, { 2: [0, ACCEPT] })()).toEqual(["error 123"]);
    expect(member.acknowledge({}, -1)).toEqual([]);
    expect(new Member(cluster, 3, "two").fetch({ maxWaitMs: 500 })()).toEqual(["p2/3"]);
    cluster.finish();
  });

  test("may send acknowledgements without waiting, and the fetch behind them gets what they have released", () => {
    const { cluster, member, produce } = setUp();
    produce(0, "next");
    expect(member.fetch()()).toEqual(["next/1", "p0/1", "p1/1", "p2/1"]);
    const acks: Acks[] = [{ 0: [0, ACCEPT] }, { 1: [0, RELEASE], 2: [0, ACCEPT] }, { 0: [1, RELEASE] }];
    const pending = acks.map((each) => member.beginAcknowledging(each));
    const fetched = member.fetch();
    expect(pending.map((answer) => answer())).toEqual([[0], [0, 0], [0]]);
    expect(fetched()).toEqual(["next/2", "p1/2"]);
    cluster.finish();
  });

  test("waits for records, and is answered when any owner has one", () => {
    const { cluster, member, produce } = setUp();
    member.fetch()();
    for (const partition of [0, 1]) {
      const startedMs = cluster.scheduler.nowMs;
      const answer = member.fetch({ maxWaitMs: 20_000 });
      cluster.run(2_000);
      produce(partition, "late");
      expect([answer(), cluster.scheduler.nowMs - startedMs < 5_000]).toEqual([["late/1"], true]);
    }
    cluster.finish();
  });

  test("gets no more than its limit, from each owner in turn", () => {
    const { cluster, member } = setUp();
    const answers = [0, 1, 2].map(() => member.fetch({ shareAcquireMode: 1, maxRecords: 1 })());
    expect(answers.sort()).toEqual([["p0/1"], ["p1/1"], ["p2/1"]]);
    cluster.finish();
  });

  test("keeps its locks when its own session with the owner ends, and loses them with its connection", () => {
    const { cluster, member } = setUp();
    member.fetch()();
    const direct = new Member(cluster, 1, "one");
    expect([direct.fetch({}, {}, [0])(), direct.acknowledge({}, -1)]).toEqual([[], []]);
    const other = new Member(cluster, 3, "two");
    expect(other.fetch()()).toEqual([]);
    member.client.connection.close();
    cluster.run(1_000);
    expect(other.fetch()()).toEqual(["p0/2", "p1/2", "p2/2"]);
    cluster.finish();
  });

  test("follows partitions that move to the relay and away from it", () => {
    const { cluster, member, produce } = setUp();
    member.fetch()();
    expect(member.acknowledge({ 0: [0, ACCEPT], 1: [0, ACCEPT], 2: [0, ACCEPT] })).toEqual([0, 0, 0]);
    cluster.move(0, 2);
    cluster.move(1, 3);
    for (const partition of [0, 1]) produce(partition, `moved${partition}`);
    expect(member.fetch()()).toEqual(["moved0/1", "moved1/1"]);
    cluster.finish();
  });

  test("is told that an acknowledgement has failed when its owner is lost, and goes on with the others", () => {
    const { cluster, member } = setUp();
    member.fetch()();
    cluster.kill(cluster.getHost(1));
    cluster.run(50);
    expect(member.fetch({}, { 0: [0, ACCEPT] })()).toEqual([`0: ack ${NOT_LEADER}`, `0: error ${NOT_LEADER}`]);
    cluster.run(20_000);
    expect(member.fetch({ maxWaitMs: 2_000 })()).toEqual(["p0/1"]);
    cluster.finish();
  });
});
