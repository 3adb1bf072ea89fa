// Slow: `npm test` leaves this file to CI.
/** Moves, drains and rolling restarts are normal work, so no broker logs a warning for them. */
import { describe, expect, test } from "bun:test";
import { describeClusterApi, newDescribeClusterRequest } from "../../../src/protocol/messages/describe-cluster.ts";
import { findCoordinatorApi, newFindCoordinatorRequest } from "../../../src/protocol/messages/find-coordinator.ts";
import { initProducerIdApi, newInitProducerIdRequest } from "../../../src/protocol/messages/init-producer-id.ts";
import { SCHEMAS_CALL } from "../../../src/protocol/registry-request.ts";
import type { WalKindName } from "../world/sim-hosts.ts";
import { MovingGroup } from "./moving-group.ts";

const TOPICS = ["t", "__consumer_offsets", "__transaction_state", "__share_group_state", "_schemas"];
const UNLOADED = ["group.unloaded", "registry.unloaded", "share.state-unloaded", "transaction.unloaded"];
const SETTINGS = ["transaction.state.log.num.partitions=1", "share.coordinator.state.topic.num.partitions=1"];

/** A share group, a transactional id and a schema, so that all four coordinators have state. */
class BusyCluster extends MovingGroup {
  #round = 0;

  constructor(kind: WalKindName) {
    super("share", kind, SETTINGS);
    const find = newFindCoordinatorRequest({ key: "payments", keyType: 1 });
    this.ask(1, (connection) => connection.request(findCoordinatorApi, 3, find));
    this.work();
    this.events.length = 0;
  }

  /** Writes to every coordinator. */
  work(): void {
    this.run(3_000);
    this.produce("t", `record ${++this.#round}`);
    const init = newInitProducerIdRequest({
      transactionalId: "payments",
      transactionTimeoutMs: 60_000,
      producerId: -1n,
      producerEpoch: -1,
    });
    const coordinator = this.listOwners("__transaction_state")[0]!;
    const body = Buffer.from(JSON.stringify({ schema: '"string"' }));
    const unknownTaggedFields = SCHEMAS_CALL.request.write({ method: "POST", target: `/subjects/s${this.#round}/versions`, body });
    const register = newDescribeClusterRequest({ unknownTaggedFields });
    expect({
      heartbeats: [this.beat(this.first), this.beat(this.second)],
      transaction: this.ask(coordinator, (connection) => connection.request(initProducerIdApi, 4, init)).errorCode,
      schema: SCHEMAS_CALL.answer.read(this.ask(coordinator, (connection) => connection.request(describeClusterApi, 2, register)))?.status,
    }).toEqual({ heartbeats: [0, 0], transaction: 0, schema: 200 });
  }

  listWarnings(): string[] {
    // The simulator gives half of all new processes a wrong clock.
    const warnings = this.events.filter(({ level, event }) => level !== "info" && event !== "clock.doubted");
    return warnings.map(({ event, message }) => `${event}: ${message}`);
  }

  listUnloaded(): string[] {
    return [...new Set(this.events.map(({ event }) => event).filter((event) => UNLOADED.includes(event)))].sort();
  }
}

describe.each(["s3", "peer", "mirror-express"] as const)("with the WAL %s", (kind) => {
  test("moves of all coordinators log no warning", () => {
    const cluster = new BusyCluster(kind);
    for (const topic of TOPICS) {
      const former = cluster.listOwners(topic)[0]!;
      expect(cluster.reassign(former, topic, 0, (former % 3) + 1)).toBe(0);
      cluster.runUntil(`${topic} has moved`, () => cluster.listOwners(topic)[0] !== former);
      cluster.work();
    }
    expect({ warnings: cluster.listWarnings(), unloaded: cluster.listUnloaded() }).toEqual({ warnings: [], unloaded: UNLOADED });
  });

  test("a rolling restart, which drains each broker, logs no warning", () => {
    const cluster = new BusyCluster(kind);
    for (const host of cluster.hosts) {
      cluster.brokers.drain(host);
      cluster.runUntil(`${host.name} has stopped`, () => host.current === undefined);
      cluster.work();
      cluster.brokers.startBroker(host);
      cluster.runUntilServing(host);
      cluster.work();
    }
    expect({ warnings: cluster.listWarnings(), unloaded: cluster.listUnloaded() }).toEqual({ warnings: [], unloaded: UNLOADED });
  });
});

test("the loss of a broker is still a warning", () => {
  const cluster = new BusyCluster("s3");
  const former = cluster.coordinator;
  cluster.kill(cluster.hosts[former - 1]!);
  cluster.runUntil("the coordinator has moved", () => cluster.coordinator !== former);
  expect(cluster.listWarnings()).not.toEqual([]);
});
