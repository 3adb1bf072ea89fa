/** A tool reads back the replicas that it was granted. */
import { describe, expect, test } from "bun:test";
import { FORK_AT, FORK_SOURCE } from "../../../../src/config/fork-settings.ts";
import { EVENTS, type EventFacts, FAILURES, type Failure } from "../../../../src/metadata/maps/event-maps.ts";
import { ConfigResourceType } from "../../../../src/protocol/config-resource.ts";
import { ErrorCodes } from "../../../../src/protocol/error-codes.ts";
import {
  type AlterPartitionReassignmentsRequest,
  alterPartitionReassignmentsApi,
  newAlterPartitionReassignmentsRequest,
  newReassignablePartition,
  newReassignableTopic,
} from "../../../../src/protocol/messages/alter-partition-reassignments.ts";
import {
  createPartitionsApi,
  newCreatePartitionsRequest,
  newCreatePartitionsTopic,
} from "../../../../src/protocol/messages/create-partitions.ts";
import {
  type CreatableTopic,
  createTopicsApi,
  newCreatableTopic,
  newCreateTopicsRequest,
} from "../../../../src/protocol/messages/create-topics.ts";
import {
  describeConfigsApi,
  newDescribeConfigsRequest,
  newDescribeConfigsResource,
} from "../../../../src/protocol/messages/describe-configs.ts";
import { describeLogDirsApi, newDescribeLogDirsRequest } from "../../../../src/protocol/messages/describe-log-dirs.ts";
import {
  describeTopicPartitionsApi,
  newDescribeTopicPartitionsRequest,
} from "../../../../src/protocol/messages/describe-topic-partitions.ts";
import {
  listPartitionReassignmentsApi,
  newListPartitionReassignmentsRequest,
} from "../../../../src/protocol/messages/list-partition-reassignments.ts";
import { metadataApi, newMetadataRequest, newMetadataRequestTopic } from "../../../../src/protocol/messages/metadata.ts";
import { OWNER_MOVE } from "../../../../src/protocol/own-tags.ts";
import { ApiHarness } from "../../support/api-harness.ts";

class Cluster {
  readonly api: ApiHarness;
  #slot = 0;

  /** A broker for each rack that is given, from node id 1 on. Broker 1 answers, and owns what is not assigned. */
  constructor(racks: readonly (string | undefined)[] = [undefined, undefined, undefined], settings: Record<string, string> = {}) {
    this.api = new ApiHarness(settings);
    const { metadata } = this.api;
    metadata.brokers = racks.map((rack, index) => ({ ...metadata.brokers[0]!, nodeId: index + 1, rack }));
  }

  async create(fields: Partial<CreatableTopic>) {
    const topics = [newCreatableTopic({ name: "t", numPartitions: -1, replicationFactor: -1, ...fields })];
    return (await this.api.callOverWire(createTopicsApi, 7, newCreateTopicsRequest({ topics, timeoutMs: 1000 }))).topics[0]!;
  }

  async assign(...lists: number[][]): Promise<void> {
    await this.create({ assignments: lists.map((brokerIds, partitionIndex) => ({ partitionIndex, brokerIds })).reverse() });
  }

  async grow(count: number, lists: number[][] | null): Promise<number | undefined> {
    const topics = [newCreatePartitionsTopic({ name: "t", count, assignments: lists?.map((brokerIds) => ({ brokerIds })) ?? null })];
    return (await this.api.callOverWire(createPartitionsApi, 3, newCreatePartitionsRequest({ topics }))).results[0]?.errorCode;
  }

  /** Of partition 0. */
  async reassign(replicas: number[] | null, fields: Partial<AlterPartitionReassignmentsRequest> = {}) {
    const topics = [newReassignableTopic({ name: "t", partitions: [newReassignablePartition({ partitionIndex: 0, replicas })] })];
    const answer = await this.api.callOverWire(
      alterPartitionReassignmentsApi,
      1,
      newAlterPartitionReassignmentsRequest({ topics, ...fields }),
    );
    return answer.responses[0]!.partitions[0]!;
  }

  /** As the slot that gives partition 0 to another broker. */
  handOver(ownerNodeId: number): void {
    const { metadata, admin } = this.api;
    const { topicId } = metadata.topics.get("t")!;
    metadata.setPartition(topicId, 0, { ownerNodeId, leaderEpoch: metadata.image.getPartition(topicId, 0)!.leaderEpoch + 1 });
    admin.moves = [];
  }

  setFenced(nodeId: number, isFenced: boolean): void {
    const { metadata } = this.api;
    metadata.brokers = metadata.brokers.map((broker) => (broker.nodeId === nodeId ? { ...broker, isFenced } : broker));
  }

  /** As the controller records it. */
  note(nodeId: number, facts: EventFacts): void {
    const key = { shelf: "routine", nodeId, slot: ++this.#slot, index: 0 } as const;
    this.#store(EVENTS.layout.resource(key), EVENTS.layout.name(key), { ...facts, atMs: this.api.clock.wallMs() });
  }

  #store(resource: string, name: string, value: object): void {
    const { metadata } = this.api;
    const texts = new Map(EVENTS.getTexts(metadata.image, resource)).set(name, JSON.stringify(value));
    metadata.replaceConfigs(`${EVENTS.layout.type}:${resource}`, texts);
  }

  stop(nodeId: number): void {
    this.setFenced(nodeId, true);
    this.note(nodeId, { kind: "left" });
  }

  takeOver(nodeId: number, status: Failure["status"] = "lost"): void {
    this.setFenced(nodeId, true);
    this.note(nodeId, { kind: "failed" });
    this.#store(FAILURES.layout.resource(nodeId), "last", { atMs: this.api.clock.wallMs(), brokerEpoch: 1, status });
  }

  start(nodeId: number): void {
    const { metadata } = this.api;
    const isKnown = metadata.brokers.some((broker) => broker.nodeId === nodeId);
    if (isKnown) this.setFenced(nodeId, false);
    else metadata.brokers = [...metadata.brokers, { ...metadata.brokers[0]!, nodeId }];
    this.note(nodeId, { kind: isKnown ? "started" : "joined" });
  }

  unregister(nodeId: number): void {
    this.api.metadata.brokers = this.api.metadata.brokers.filter((broker) => broker.nodeId !== nodeId);
  }

  /** Partition 0 as "replicas / in sync / offline". Both APIs must agree. */
  async show(name = "t"): Promise<string> {
    const partitions = await this.describe(name);
    const paged = await this.api.callOverWire(describeTopicPartitionsApi, 0, newDescribeTopicPartitionsRequest({ topics: [{ name }] }));
    expect(paged.topics[0]?.partitions).toMatchObject(partitions);
    const { replicaNodes, isrNodes, offlineReplicas } = partitions[0]!;
    return `${replicaNodes} / ${isrNodes} / ${offlineReplicas}`.trim();
  }

  async describe(name = "t") {
    const request = newMetadataRequest({ topics: [newMetadataRequestTopic({ name })], allowAutoTopicCreation: true });
    return (await this.api.callOverWire(metadataApi, 12, request)).topics[0]!.partitions;
  }

  /** The replicas of each partition. They must be in sync, begin with the leader, and be the same in both APIs. */
  async read(name = "t"): Promise<string[]> {
    const partitions = await this.describe(name);
    const paged = await this.api.callOverWire(describeTopicPartitionsApi, 0, newDescribeTopicPartitionsRequest({ topics: [{ name }] }));
    expect(paged.topics[0]?.partitions).toMatchObject(partitions);
    for (const { leaderId, replicaNodes, isrNodes } of partitions) expect([leaderId, isrNodes]).toEqual([replicaNodes[0]!, replicaNodes]);
    return partitions.map(({ replicaNodes }) => replicaNodes.join());
  }

  async readSetting(resourceName: string, setting: string) {
    const resources = [newDescribeConfigsResource({ resourceType: ConfigResourceType.TOPIC, resourceName, configurationKeys: [setting] })];
    return (await this.api.callOverWire(describeConfigsApi, 4, newDescribeConfigsRequest({ resources }))).results[0]?.configs[0]?.value;
  }
}

describe("a replication factor", () => {
  test("lists the owner, then running brokers up to the factor", async () => {
    const cluster = new Cluster();
    for (const replicationFactor of [1, 2, 3, 7]) await cluster.create({ name: `t${replicationFactor}`, replicationFactor });
    const readAll = async () => (await Promise.all(["t1", "t2", "t3", "t7"].map((name) => cluster.read(name)))).flat();
    expect(await readAll()).toEqual(["1", "1,2", "1,2,3", "1,2,3"]);
    cluster.setFenced(2, true);
    expect(await readAll()).toEqual(["1", "1,3", "1,3", "1,3"]);
  });

  test("comes from default.replication.factor, also for a topic that Metadata creates", async () => {
    const cluster = new Cluster(undefined, { "default.replication.factor": "2" });
    await cluster.create({});
    expect([await cluster.read(), await cluster.read("automatic")]).toEqual([["1,2"], ["1,2"]]);
  });

  test("spreads over racks", async () => {
    const cluster = new Cluster(["a", "a", "b", "b", "c", "c"]);
    await cluster.create({ replicationFactor: 3 });
    expect(await cluster.read()).toEqual(["1,3,5"]);
  });

  test("passes to a fork", async () => {
    const cluster = new Cluster();
    await cluster.create({ replicationFactor: 3 });
    await cluster.create({
      name: "fork",
      configs: [
        { name: FORK_SOURCE, value: "t" },
        { name: FORK_AT, value: "0" },
      ],
    });
    expect(await cluster.read("fork")).toEqual(["1,2,3"]);
  });

  test("is still listed while the partition is offline, with nobody in sync", async () => {
    const cluster = new Cluster();
    const { topicId } = await cluster.create({ replicationFactor: 2 });
    cluster.api.metadata.setPartition(topicId, 0, { ownerNodeId: -1, offlineOwnerNodeId: 3 });
    expect(await cluster.describe()).toMatchObject([{ leaderId: -1, replicaNodes: [3, 1], isrNodes: [], offlineReplicas: [3] }]);
  });
});

describe("an absent broker", () => {
  const HOUR_MS = 3_600_000;

  async function withTopic(replicationFactor = 3): Promise<Cluster> {
    const cluster = new Cluster();
    await cluster.create({ replicationFactor });
    return cluster;
  }

  test("stays a replica during its restart, also of a new topic, and only where too few brokers run", async () => {
    const cluster = await withTopic();
    cluster.stop(2);
    for (const replicationFactor of [2, 3, 7]) await cluster.create({ name: `t${replicationFactor}`, replicationFactor });
    const showAll = () => Promise.all(["t", "t2", "t3", "t7"].map((name) => cluster.show(name)));
    expect(await showAll()).toEqual(["1,3,2 / 1,3 / 2", "1,3 / 1,3 /", "1,3,2 / 1,3 / 2", "1,3,2 / 1,3 / 2"]);
    cluster.start(2);
    expect(await cluster.show()).toBe("1,2,3 / 1,2,3 /");
  });

  test("stays from its suspicion on, through its takeover and the removal of its registration, for a day", async () => {
    const cluster = await withTopic();
    cluster.note(3, { kind: "suspected" });
    expect(await cluster.show()).toBe("1,2,3 / 1,2,3 /");
    cluster.api.admin.down.add(3);
    expect(await cluster.show()).toBe("1,2,3 / 1,2 / 3");
    cluster.takeOver(3);
    cluster.unregister(3);
    await cluster.api.clock.advance(23 * HOUR_MS);
    expect(await cluster.show()).toBe("1,2,3 / 1,2 / 3");
    await cluster.api.clock.advance(HOUR_MS);
    expect(await cluster.show()).toBe("1,2 / 1,2 /");
  });

  test("stays while it leaves, and for an hour after a scale-in, or until it is forgotten", async () => {
    const cluster = await withTopic();
    cluster.api.admin.down.add(3);
    expect(await cluster.show()).toBe("1,2,3 / 1,2 / 3");
    cluster.stop(3);
    await cluster.api.clock.advance(HOUR_MS - 1);
    cluster.stop(2);
    expect(await cluster.show()).toBe("1,2,3 / 1 / 2,3");
    await cluster.api.clock.advance(1);
    expect(await cluster.show()).toBe("1,2 / 1 / 2");
    cluster.unregister(2);
    cluster.note(2, { kind: "forgotten" });
    expect(await cluster.show()).toBe("1 / 1 /");
  });

  test("gives its place to a broker with another id, so restarts do not lengthen a list", async () => {
    const cluster = await withTopic(7);
    cluster.stop(2);
    cluster.stop(3);
    cluster.start(4);
    expect(await cluster.show()).toBe("1,4,2 / 1,4 / 2");
    cluster.start(3);
    expect(await cluster.show()).toBe("1,3,4 / 1,3,4 /");
    cluster.start(5);
    cluster.takeOver(4, "replaced");
    expect(await cluster.show()).toBe("1,3,5 / 1,3,5 /");
  });

  test("is offline beside the owner of a partition without a leader", async () => {
    const cluster = await withTopic();
    cluster.stop(2);
    cluster.handOver(3);
    cluster.api.admin.down.add(3);
    expect(await cluster.show()).toBe("3,1,2 /  / 3,2");
  });

  test("is left out of version 0 of Metadata", async () => {
    const cluster = await withTopic();
    cluster.stop(3);
    const { topics } = await cluster.api.callOverWire(metadataApi, 0, newMetadataRequest({ topics: [] }));
    expect(topics[0]?.partitions).toMatchObject([{ errorCode: ErrorCodes.NONE, replicaNodes: [1, 2], isrNodes: [1, 2] }]);
  });

  test("can be written back in an assignment, but not as its leader", async () => {
    const cluster = new Cluster(["a", "a", "a", "a"]);
    await cluster.create({ replicationFactor: 3 });
    cluster.stop(3);
    cluster.takeOver(4);
    cluster.unregister(4);
    expect((await cluster.reassign([4, 1, 2])).errorCode).toBe(ErrorCodes.INVALID_REPLICA_ASSIGNMENT);
    expect((await cluster.reassign([1, 4, 2], { allowReplicationFactorChange: false })).errorCode).toBe(ErrorCodes.NONE);
    expect(await cluster.show()).toBe("1,2,4 / 1,2 / 4");
    expect(await cluster.grow(2, [[2, 1, 4]])).toBe(ErrorCodes.NONE);
  });
});

describe("an assignment", () => {
  test("reads back, and keeps its length when a broker is replaced", async () => {
    const cluster = new Cluster();
    await cluster.assign([2, 1], [1, 3]);
    expect(await cluster.grow(3, [[3, 2]])).toBe(ErrorCodes.NONE);
    expect(await cluster.grow(4, [[3, 2, 1]])).toBe(ErrorCodes.INVALID_REPLICA_ASSIGNMENT);
    expect(await cluster.read()).toEqual(["2,1", "1,3", "3,2"]);
    cluster.setFenced(2, true);
    cluster.handOver(3);
    expect(await cluster.read()).toEqual(["3,1", "1,3", "3,1"]);
    cluster.setFenced(2, false);
    expect(await cluster.read()).toEqual(["3,2", "1,3", "3,2"]);
  });

  test("shows in the log directory of each of its brokers", async () => {
    const cluster = new Cluster();
    await cluster.assign([2, 1], [2, 3], [1, 3]);
    const { results } = await cluster.api.callOverWire(describeLogDirsApi, 5, newDescribeLogDirsRequest({ topics: null }));
    expect(results[0]?.topics[0]?.partitions.map(({ partitionIndex }) => partitionIndex)).toEqual([0, 2]);
  });
});

describe("a reassignment", () => {
  test("comes into force with its move, and new partitions get its factor", async () => {
    const cluster = new Cluster();
    await cluster.create({ numPartitions: 2, replicationFactor: 1 });
    expect((await cluster.reassign([3, 2])).errorCode).toBe(ErrorCodes.NONE);
    const listed = await cluster.api.callOverWire(listPartitionReassignmentsApi, 0, newListPartitionReassignmentsRequest({ topics: null }));
    expect(listed.topics[0]?.partitions).toEqual([
      { partitionIndex: 0, replicas: [3, 2, 1], addingReplicas: [3, 2], removingReplicas: [1] },
    ]);
    expect(await cluster.read()).toEqual(["1", "1"]);
    cluster.handOver(3);
    await cluster.grow(3, null);
    expect(await cluster.read()).toEqual(["3,2", "1", "1,2"]);
  });

  test("that keeps the owner is in force at once", async () => {
    const cluster = new Cluster();
    await cluster.create({ replicationFactor: 1 });
    await cluster.reassign([1, 3, 2]);
    expect([await cluster.read(), cluster.api.admin.moves]).toEqual([["1,3,2"], []]);
  });

  test("that is cancelled leaves the list before it, also after a later move", async () => {
    const cluster = new Cluster();
    await cluster.assign([1, 3]);
    await cluster.reassign([2, 1, 3]);
    await cluster.reassign([3]);
    expect((await cluster.reassign(null)).errorCode).toBe(ErrorCodes.NONE);
    expect(await cluster.read()).toEqual(["1,3"]);
    cluster.handOver(3);
    expect((await cluster.reassign(null)).errorCode).toBe(ErrorCodes.NO_REASSIGNMENT_IN_PROGRESS);
    expect(await cluster.read()).toEqual(["3,1"]);
  });

  test("changes the factor only if the request allows it", async () => {
    const cluster = new Cluster();
    await cluster.create({ replicationFactor: 2 });
    expect(await cluster.reassign([1, 2, 3], { allowReplicationFactorChange: false })).toMatchObject({
      errorCode: ErrorCodes.INVALID_REPLICATION_FACTOR,
      errorMessage: "The replication factor is changed from 2 to 3",
    });
    await cluster.reassign([1, 3], { allowReplicationFactorChange: false });
    expect(await cluster.read()).toEqual(["1,3"]);
  });

  test("by `weir cluster move` keeps the factor, and stores no list where there was none", async () => {
    const [counted, assigned] = [new Cluster(), new Cluster()];
    await counted.create({ replicationFactor: 2 });
    await assigned.assign([1, 2]);
    for (const cluster of [counted, assigned]) {
      await cluster.reassign([3], { unknownTaggedFields: OWNER_MOVE.write({ isDrain: false }) });
      expect(cluster.api.admin.moves).toMatchObject([{ toNodeId: 3 }]);
      cluster.handOver(3);
    }
    expect([await counted.read(), await assigned.read(), counted.api.metadata.configs.size]).toEqual([["3,1"], ["3,2"], 0]);
  });
});

describe("settings", () => {
  test("__transaction_state asks for no more replicas in sync than the cluster has, and other topics read back as they were set", async () => {
    for (const [cluster, expected] of [
      [new Cluster([undefined]), "1"],
      [new Cluster(), "2"],
    ] as const) {
      for (const name of ["__transaction_state", "t"]) cluster.api.metadata.addTopic(name, 1, { "min.insync.replicas": "2" }, 3);
      expect(await cluster.readSetting("__transaction_state", "min.insync.replicas")).toBe(expected);
      expect(await cluster.readSetting("t", "min.insync.replicas")).toBe("2");
    }
  });

  test("internal.segment.bytes is a number, and is described only where it is set", async () => {
    const cluster = new Cluster();
    const name = "internal.segment.bytes";
    expect((await cluster.create({ configs: [{ name, value: "x" }] })).errorMessage).toBe(
      "Invalid value x for configuration internal.segment.bytes: Not a number of type INT",
    );
    expect((await cluster.create({ configs: [{ name, value: "100" }] })).configs).toContainEqual(
      expect.objectContaining({ name, value: "100" }),
    );
    await cluster.create({ name: "plain" });
    expect([await cluster.readSetting("t", name), await cluster.readSetting("plain", name)]).toEqual(["100", undefined]);
  });
});
