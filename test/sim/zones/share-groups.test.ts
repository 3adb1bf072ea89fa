/** Share consumers that reach broker 1 through a relay. */
import { describe, expect, test } from "bun:test";
import { findCoordinatorApi, newFindCoordinatorRequest } from "../../../src/protocol/messages/find-coordinator.ts";
import { newShareAcknowledgeRequest, shareAcknowledgeApi } from "../../../src/protocol/messages/share-acknowledge.ts";
import { newShareFetchRequest, type ShareFetchRequest, shareFetchApi } from "../../../src/protocol/messages/share-fetch.ts";
import { newShareGroupHeartbeatRequest, shareGroupHeartbeatApi } from "../../../src/protocol/messages/share-group-heartbeat.ts";
import { decodeBatches } from "../../support/record-batch.ts";
import { type ScriptedClient, ScriptedZones, TOPIC } from "./scripted-zones.ts";

const GROUP = "workers";
const [ACCEPT, RELEASE] = [1, 2];
/** By partition: the offset and the type of an acknowledgement. */
type Acks = Readonly<Record<number, readonly [offset: number, type: number]>>;

class Member {
  readonly client: ScriptedClient;
  readonly #fields: { groupId: string; memberId: string };
  readonly #topicId: string;
  #epoch = 0;

  constructor(cluster: ScriptedZones, zone: string, memberId: string) {
    this.client = cluster.connect(1, zone);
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

/** The group has its state, and each partition one record: p0, p1 and p2. Broker 1 owns them all. */
function setUp() {
  const cluster = new ScriptedZones();
  for (const partition of [1, 2]) cluster.move(partition, 1);
  const find = newFindCoordinatorRequest({ coordinatorKeys: [GROUP] });
  const { nodeId } = cluster.connect(1).send(findCoordinatorApi, 4, find)()!.coordinators[0]!;
  cluster.run(1_000);
  const join = newShareGroupHeartbeatRequest({ groupId: GROUP, memberId: "one", memberEpoch: 0, subscribedTopicNames: [TOPIC] });
  expect(cluster.connect(nodeId).send(shareGroupHeartbeatApi, 1, join)()?.errorCode).toBe(0);
  cluster.run(5_000);
  const member = new Member(cluster, "b", "one");
  expect(member.fetch()()).toEqual([]);
  const produce = (partition: number, value: string) => cluster.connect(1).produce(partition, value)();
  for (const partition of [0, 1, 2]) produce(partition, `p${partition}`);
  return { cluster, member, produce };
}

describe("a share consumer at a relay", () => {
  test("gets, accepts and releases records", () => {
    const { cluster, member } = setUp();
    expect(member.fetch()()).toEqual(["p0/1", "p1/1", "p2/1"]);
    expect(member.fetch({}, { 0: [0, ACCEPT], 1: [0, RELEASE], 2: [0, RELEASE] })()).toEqual(["p1/2", "p2/2"]);
    expect(member.acknowledge({ 1: [0, ACCEPT] })).toEqual([0]);
    expect(member.fetch({ shareSessionEpoch: 77 }, { 2: [0, ACCEPT] })()).toEqual(["error 123"]);
    expect(member.acknowledge({}, -1)).toEqual([]);
    expect(new Member(cluster, "c", "two").fetch({ maxWaitMs: 500 })()).toEqual(["p2/3"]);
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

  test.each([
    ["its connection", (_: ScriptedZones, { client }: Member) => client.connection.close()],
    ["its relay's lane", ({ network, hosts }: ScriptedZones) => network.resetBetween(hosts[0]!.address, hosts[1]!.address)],
  ])("loses its locks with %s", (_, lose) => {
    const { cluster, member } = setUp();
    member.fetch()();
    const other = new Member(cluster, "c", "two");
    expect(other.fetch()()).toEqual([]);
    lose(cluster, member);
    cluster.run(1_000);
    expect([member.client.connection.isOpen, other.fetch()()]).toEqual([false, ["p0/2", "p1/2", "p2/2"]]);
    cluster.finish();
  });
});
