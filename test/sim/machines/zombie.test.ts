// Slow: `npm test` leaves this file to CI.
/** A broker that was taken over, still runs, and keeps its clients. */

import { describe, expect, test } from "bun:test";
import { NO_LEASE } from "../../../src/cluster/lease.ts";
import { shardOfKey } from "../../../src/coordinator/shard-of-key.ts";
import { toText } from "../../../src/protocol/causes/conditions.ts";
import { ErrorCodes } from "../../../src/protocol/error-codes.ts";
import { addPartitionsToTxnApi, newAddPartitionsToTxnRequest } from "../../../src/protocol/messages/add-partitions-to-txn.ts";
import { findCoordinatorApi, newFindCoordinatorRequest } from "../../../src/protocol/messages/find-coordinator.ts";
import { heartbeatApi, newHeartbeatRequest } from "../../../src/protocol/messages/heartbeat.ts";
import { initProducerIdApi, newInitProducerIdRequest } from "../../../src/protocol/messages/init-producer-id.ts";
import { offsetCommitApi } from "../../../src/protocol/messages/offset-commit.ts";
import { offsetFetchApi } from "../../../src/protocol/messages/offset-fetch.ts";
import { produceApi } from "../../../src/protocol/messages/produce.ts";
import { newWritableTxnMarker, newWriteTxnMarkersRequest, writeTxnMarkersApi } from "../../../src/protocol/messages/write-txn-markers.ts";
import type { KafkaConnection } from "../../support/kafka-connection.ts";
import { fetchRecords, listOffset, produceRequest, produceValues, readMetadata } from "../../support/raw-client.ts";
import { commitRequest, fetchRequest as offsetFetchRequest } from "../../unit/api/groups-harness.ts";
import { makeBatch } from "../../unit/support/record-batches.ts";
import { TRANSACTIONAL } from "../../unit/support/transactions.ts";
import { NEVER_MS } from "../scripted-world.ts";
import { ConnectionLost } from "../workloads/sim-client.ts";
import type { SimHost } from "../world/sim-hosts.ts";
import { isOfLog, isOfSide } from "../world/store-rules.ts";
import { ScriptedHosts } from "./scripted-hosts.ts";

const { NONE, NOT_COORDINATOR, NOT_LEADER_OR_FOLLOWER } = ErrorCodes;
const SETTINGS = ["offsets.topic.num.partitions=3", "transaction.state.log.num.partitions=3"];
const KEY_TYPE = { group: 0, transaction: 1 };

/** Three brokers. `host` coordinates the group or transactional id "g", and owns `partition` of the topic "t". */
function startCluster(kind: "s3" | "peer" | "mirror-s3", coordinates: keyof typeof KEY_TYPE = "group") {
  const cluster = new ScriptedHosts({ hosts: [{ kind }, { kind }, { kind }], settings: SETTINGS });
  const owners = cluster.createTopic(1, "t", 3);
  const request = newFindCoordinatorRequest({ keyType: KEY_TYPE[coordinates], coordinatorKeys: ["g"] });
  const { nodeId } = cluster.ask(1, (connection) => connection.request(findCoordinatorApi, 4, request)).coordinators[0]!;
  cluster.run(3_000);
  cluster.produce("t", "before");
  return { cluster, nodeId, host: cluster.hosts[nodeId - 1]!, partition: owners.indexOf(nodeId) };
}

function cutFromLog(cluster: ScriptedHosts, { address }: SimHost): () => void {
  return cluster.addStoreRule((request) => (request.process.host === address && isOfLog(request) ? { kind: "hold-request" } : undefined));
}

/** Its machine is paused with its clocks until it has been taken over, so it still has its lease. It cannot read the log afterwards. */
function makeZombie(cluster: ScriptedHosts, host: SimHost, meanwhile: () => void): void {
  const nodeId = cluster.getNodeId(host);
  cluster.brokers.freeze(host, true);
  cluster.cutFromPeers(host, NEVER_MS);
  cutFromLog(cluster, host);
  cluster.runUntil("it is taken over", () => ["t", "__consumer_offsets"].every((topic) => !cluster.listOwners(topic).includes(nodeId)));
  cluster.run(1_000);
  meanwhile();
  cluster.brokers.thaw(host);
  // It notices the standstill by its wall clock, and tries to read the log for so long.
  cluster.run(2_100);
}

const commit = (offset: bigint) => async (connection: KafkaConnection) =>
  (await connection.request(offsetCommitApi, 9, commitRequest(offset))).topics[0]!.partitions[0]!.errorCode;

async function fetchOffset(connection: KafkaConnection): Promise<bigint | number> {
  const { errorCode, topics } = (await connection.request(offsetFetchApi, 9, offsetFetchRequest())).groups[0]!;
  return errorCode || topics[0]!.partitions[0]!.committedOffset;
}

describe.each(["s3", "peer"] as const)("a zombie of kind %s", (kind) => {
  test("tells neither a committed offset nor the end of a log", () => {
    const { cluster, host, partition } = startCluster(kind);
    expect([cluster.ask(host, commit(400n)), cluster.ask(host, fetchOffset)]).toEqual([NONE, 400n]);
    makeZombie(cluster, host, () => {
      expect(cluster.ask(cluster.listOwners("__consumer_offsets")[shardOfKey("g", 3)]!, commit(500n))).toBe(NONE);
    });
    expect(cluster.ask(host, fetchOffset)).toBe(NOT_COORDINATOR);
    expect(cluster.ask(host, (connection) => listOffset(connection, "t", partition, -1n)).errorCode).toBe(NOT_LEADER_OR_FOLLOWER);
  });

  test("does not call an offset of the new owner out of range", () => {
    const { cluster, host, partition } = startCluster(kind);
    makeZombie(cluster, host, () => cluster.produce("t", "after"));
    expect(cluster.ask(host, (connection) => fetchRecords(connection, "t", partition, 2)).errorCode).toBe(NOT_LEADER_OR_FOLLOWER);
  });

  test("sends its clients away when its lease ends, and still serves its records", () => {
    const { cluster, host, partition } = startCluster(kind);
    const { broker } = host.current!;
    const fetch = (offset: number) => cluster.ask(host, (connection) => fetchRecords(connection, "t", partition, offset));
    makeZombie(cluster, host, () => {});
    cluster.run(11_000);
    expect([fetch(0).records.length, fetch(1).errorCode]).toEqual([1, NOT_LEADER_OR_FOLLOWER]);
    const heartbeat = newHeartbeatRequest({ groupId: "g", memberId: "m" });
    expect(cluster.ask(host, (connection) => connection.request(heartbeatApi, 4, heartbeat)).errorCode).toBe(NOT_COORDINATOR);
    expect(() => cluster.ask(host, (connection) => readMetadata(connection, ["t"]))).toThrow(ConnectionLost);
    expect(broker!.getReadinessProblems().map(toText)).toContainEqual(expect.stringContaining("may have failed over"));
  });
});

test.each(["seal", "fence"])("a zombie that sees its %s acknowledges nothing, and ends with a line that asks for no action", (evidence) => {
  const { cluster, host, partition } = startCluster("s3");
  const { process } = host.current!;
  makeZombie(cluster, host, () => evidence === "fence" && cluster.faults.storeRules.clear());
  expect(() => cluster.ask(host, (connection) => produceValues(connection, "t", partition, ["late"]))).toThrow(ConnectionLost);
  const lines = cluster.events.filter((line) => line.process === process && line.event === "broker.fenced");
  expect(lines.map(({ message }) => message)).toEqual([expect.stringMatching(/was taken over .* no action is needed$/)]);
  expect(cluster.fetch("t")[partition]).toEqual(["before"]);
});

test("a coordinator that may have been taken over admits no batch behind the marker of a successor", () => {
  const { cluster, host, partition } = startCluster("s3", "transaction");
  const [ended, open] = [(partition + 1) % 3, (partition + 2) % 3];
  const owners = cluster.listOwners("t");
  const { producerId, producerEpoch } = cluster.ask(host, async (connection) => {
    const init = newInitProducerIdRequest({ transactionalId: "g", transactionTimeoutMs: 60_000 });
    const producer = await connection.request(initProducerIdApi, 4, init);
    const addition = newAddPartitionsToTxnRequest({
      v3AndBelowTransactionalId: "g",
      v3AndBelowProducerId: producer.producerId,
      v3AndBelowProducerEpoch: producer.producerEpoch,
      v3AndBelowTopics: [{ name: "t", partitions: [ended, open] }],
    });
    await connection.request(addPartitionsToTxnApi, 3, addition);
    return producer;
  });
  const send = (to: number) => {
    const batch = makeBatch({ producerId, producerEpoch, baseSequence: 0, attributes: TRANSACTIONAL });
    const request = { ...produceRequest("t", to, batch), transactionalId: "g" };
    const { responses } = cluster.ask(owners[to]!, (connection) => connection.request(produceApi, 11, request));
    return responses[0]!.partitionResponses[0]!.errorCode;
  };
  cutFromLog(cluster, host);
  // The client stands in for the successor, so that the owners of the partitions go on asking the old coordinator.
  const topics = [{ name: "t", partitionIndexes: [ended] }];
  const markers = [newWritableTxnMarker({ producerId, producerEpoch, transactionResult: false, coordinatorEpoch: 1, topics })];
  cluster.ask(owners[ended]!, (connection) => connection.request(writeTxnMarkersApi, 1, newWriteTxnMarkersRequest({ markers })));
  expect([send(open), send(ended)]).toEqual([NONE, ErrorCodes.NOT_ENOUGH_REPLICAS]);
});

test("an owner that cannot read the log begins no object after its lease, and goes on when it can", () => {
  const cluster = new ScriptedHosts({ hosts: [{ kind: "s3" }], settings: ["wal.s3.interval.ms=1000"] });
  const [host] = cluster.hosts as [SimHost];
  cluster.createTopic(1, "t", 1);
  const { broker } = host.current!;
  const puts = { withLease: 0, withoutLease: 0 };
  cluster.addStoreRule((request) => {
    const hasLease = !broker!.getReadinessProblems().map(toText).includes(NO_LEASE);
    if (isOfSide(request) && request.bytes !== undefined) puts[hasLease ? "withLease" : "withoutLease"] += 1;
    return undefined;
  });
  const heal = cutFromLog(cluster, host);
  // Each record waits for the interval, so one is waiting when the lease ends. Its client gives up.
  const produceUntilStuck = async (connection: KafkaConnection) => {
    while ((await produceValues(connection, "t", 0, ["record"])).errorCode === NONE);
  };
  expect(() => cluster.ask(host, produceUntilStuck)).toThrow(ConnectionLost);
  const { withLease } = puts;
  expect([withLease > 3, puts.withoutLease]).toEqual([true, 0]);
  heal();
  cluster.runUntil("the waiting commit is sent", () => puts.withLease > withLease);
});

test("a broker that is cut off from the bucket and from all others releases the clients that wait for its WAL", () => {
  const { cluster, host, partition } = startCluster("s3");
  const { process } = host.current!;
  cluster.cutFromPeers(host, NEVER_MS);
  cluster.cutFromBuckets(host);
  cluster.run(8_000);
  expect(() => cluster.ask(host, (connection) => produceValues(connection, "t", partition, ["late"]))).toThrow(ConnectionLost);
  const lost = cluster.events.find((line) => line.process === process && line.event === "broker.lease-lost");
  expect(cluster.scheduler.nowMs - lost!.atMs).toBeLessThan(500);
});

test.each(["s3", "peer"] as const)("an outage of the bucket for all fences no broker of kind %s, and a holder keeps the lease", (kind) => {
  const { cluster, host } = startCluster(kind);
  const heal = cluster.addStoreRule(() => ({ kind: "refuse" }));
  cluster.run(15_000);
  const [committed, fetched] = kind === "peer" ? [NONE, 7n] : [NOT_COORDINATOR, NOT_COORDINATOR];
  expect([cluster.ask(host, commit(7n)), cluster.ask(host, fetchOffset)]).toEqual([committed, fetched]);
  heal();
  cluster.run(3_000);
  expect([cluster.ask(host, commit(8n)), cluster.ask(host, fetchOffset)]).toEqual([NONE, 8n]);
});

test("the log confirms a mirror whose holder is silent and cannot be replaced yet", () => {
  const { cluster, host } = startCluster("peer");
  expect([cluster.ask(host, commit(7n)), cluster.getRemoteWal(host).side.place.kind]).toEqual([NONE, "peer"]);
  cluster.addStoreRule(({ bytes }) => (bytes === undefined ? undefined : { kind: "hold-request" }));
  cluster.cutFromPeers(host, NEVER_MS);
  expect(cluster.ask(host, fetchOffset)).toBe(7n);
});

test("a healthy broker keeps its lease alone, confirms with two GETs, and needs none for a request that writes", () => {
  const cluster = new ScriptedHosts({ hosts: [{ kind: "s3" }], settings: SETTINGS });
  cluster.createTopic(1, "t", 2);
  cluster.ask(1, (connection) => connection.request(findCoordinatorApi, 4, newFindCoordinatorRequest({ coordinatorKeys: ["g"] })));
  cluster.run(60_000);
  let gets = 0;
  cluster.addStoreRule(({ operation, key }) => void (operation === "get" && key.includes("/meta/") && gets++));
  expect([cluster.ask(1, commit(7n)), gets]).toEqual([NONE, 0]);
  expect([cluster.ask(1, fetchOffset), gets]).toEqual([7n, 2]);
  const queued = (connection: KafkaConnection) => Promise.all(Array.from({ length: 20 }, () => fetchOffset(connection)));
  expect(new Set(cluster.ask(1, queued))).toEqual(new Set([7n]));
  expect(gets).toBeLessThanOrEqual(2 + 4);
  expect(cluster.events.map(({ event }) => event)).not.toContain("broker.lease-lost");
});
