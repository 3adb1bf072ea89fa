/** Two brokers that ask each other about moves, over a network without sockets. */
import { expect, test } from "bun:test";
import type { MoveQueue, PartitionMove } from "../../../src/cluster/moves/move-queue.ts";
import { PeerClusterAdmin } from "../../../src/cluster/peer-cluster-admin.ts";
import { parseObjectStore } from "../../../src/config/storage-urls.ts";
import type { BrokerMetadata } from "../../../src/controller/broker-metadata.ts";
import type { PeerHandler } from "../../../src/peer/peer-call.ts";
import { type PeerNetwork, unreachable } from "../../../src/peer/peer-network.ts";
import { ManualClock } from "../support/manual-clock.ts";

const DEADLINE_MS = 1_000;

class Stage {
  /** What the metadata log says, and what broker 1 has read of it. */
  readonly owners = [1, 2, 2];
  ownersSeenByOne = [...this.owners];
  readonly moves: Record<number, PartitionMove[]> = { 1: [], 2: [] };
  readonly pinned: number[] = [];
  isTwoReachable = true;
  isTwoLeaving = false;
  /** Broker 1 hands a partition over, and does not get to an end. */
  isOneMoving = false;
  /** A request to a silent broker is never answered. */
  silentMsOfTwo = 0;
  readonly clock = new ManualClock();
  readonly #handlers = new Map<string, PeerHandler>();
  readonly one = this.#makeAdmin(1);
  readonly two = this.#makeAdmin(2);

  #makeAdmin(nodeId: number): PeerClusterAdmin {
    const moves = this.moves[nodeId]!;
    const stage = this;
    const queue: Pick<MoveQueue, "start" | "cancel" | "list" | "isClosed" | "pinStaying"> = {
      get isClosed() {
        return nodeId === 2 && stage.isTwoLeaving;
      },
      start: async (move) => {
        if (this.isOneMoving && nodeId === 1) await new Promise(() => {});
        return this.owners[move.partition] === nodeId && moves.push(move) > 0;
      },
      cancel: async ({ partition }) => {
        const at = moves.findIndex((move) => move.partition === partition);
        return at >= 0 && moves.splice(at, 1).length > 0;
      },
      list: () => moves,
      pinStaying: async (ids) => void this.pinned.push(...ids.map(({ partition }) => partition)),
    };
    const peers: Pick<PeerNetwork, "handle" | "request" | "getState"> = {
      getState: (other) =>
        other === nodeId ? undefined : { isConnected: other !== 2 || this.isTwoReachable, silentMs: this.silentMsOfTwo, loopDelayMs: 0 },
      handle: (kind, handler) => void this.#handlers.set(`${nodeId} ${kind}`, handler as PeerHandler),
      request: async (toNodeId, kind, body) => {
        if (this.silentMsOfTwo > 0) await new Promise(() => {});
        const handler = this.#handlers.get(`${toNodeId} ${kind}`);
        if (handler === undefined || (toNodeId === 2 && !this.isTwoReachable)) throw unreachable(toNodeId, "refused");
        const answer = await handler(nodeId, body);
        return answer as never;
      },
    };
    return new PeerClusterAdmin({
      offline: { isDown: () => false },
      listWaits: () => [],
      readStartNote: async () => undefined,
      metadata: this.#makeMetadata(nodeId),
      peers: peers as PeerNetwork,
      moves: queue as MoveQueue,
      describeBalance: async () => undefined,
      uploadTopics: () => Promise.resolve(),
      nodeId,
      clock: this.clock,
      build: { version: "0.2.0", commit: `commit-${nodeId}` },
      config: {
        zoneBuckets: [],
        objectStore: parseObjectStore("memory:", "the test"),
        walRemote: nodeId === 2 ? { kind: "peer" } : undefined,
      },
      readBusyShare: () => nodeId / 10,
      stance: nodeId === 1 ? "open" : "acls",
    });
  }

  #makeMetadata(ofNodeId: number): BrokerMetadata {
    const listeners = [{ name: "PLAINTEXT", host: "127.0.0.1", port: 9092, securityProtocol: "PLAINTEXT" }];
    const brokers = [1, 2, 3].map((nodeId) => ({ nodeId, walId: `wal-${nodeId}`, listeners, isFenced: nodeId === 3 }));
    const image = {
      slot: 7,
      controllerNodeId: 2,
      getPartition: (_topicId: string, partition: number) => ({
        ownerNodeId: (ofNodeId === 1 ? this.ownersSeenByOne : this.owners)[partition],
      }),
      getMember: (nodeId: number) => ({
        walPlace: `file:/wal-${nodeId}`,
        peerHost: "127.0.0.1",
        peerPort: 1,
        fingerprint: "",
        formatLevel: 15,
      }),
      brokers: () => brokers,
      getBroker: (nodeId: number) => brokers.find((broker) => broker.nodeId === nodeId),
      hasPartitionsOf: () => true,
      getRemoteWal: () => undefined,
      isGone: () => false,
    };
    const reach = async (): Promise<void> => {
      if (ofNodeId === 1) this.ownersSeenByOne = [...this.owners];
    };
    return { image, reach } as unknown as BrokerMetadata;
  }
}

const to = (partition: number, toNodeId: number | undefined) => ({ topicId: "t", partition, toNodeId });

test("each move goes to the partition's owner, and all brokers list it", async () => {
  const stage = new Stage();
  expect(await stage.one.move([to(1, 1), to(0, 2)], DEADLINE_MS)).toEqual(["accepted", "accepted"]);
  expect(stage.moves).toEqual({ 1: [to(0, 2)], 2: [to(1, 1)] } as typeof stage.moves);
  expect(await stage.two.listMoves(DEADLINE_MS)).toEqual(await stage.one.listMoves(DEADLINE_MS).then((moves) => [...moves].reverse()));
  expect(await stage.one.move([to(1, undefined), to(2, undefined)], DEADLINE_MS)).toEqual(["accepted", "idle"]);
});

test("a partition that has another owner by now is asked for there", async () => {
  const stage = new Stage();
  stage.owners[0] = 2;
  expect(await stage.one.move([to(0, 1)], DEADLINE_MS)).toEqual(["accepted"]);
  expect(stage.moves[2]).toEqual([to(0, 1)] as PartitionMove[]);
});

test("a drain's request that is repeated after its move pins nothing", async () => {
  const stage = new Stage();
  await stage.one.move([{ ...to(1, 2), isDrain: true }, to(2, 2)], DEADLINE_MS);
  expect(stage.pinned).toEqual([2]);
});

test("a broker that does not answer holds up nobody else", async () => {
  const stage = new Stage();
  stage.isTwoReachable = false;
  expect(await stage.one.move([to(1, 1), to(0, 2)], DEADLINE_MS)).toEqual(["unreachable", "accepted"]);
  const reports = await stage.one.describeBrokers(DEADLINE_MS);
  expect(reports.map(({ nodeId, condition, slot }) => [nodeId, condition, slot])).toEqual([
    [1, "serving", 7],
    [2, "silent", undefined],
    [3, "left", undefined],
  ]);
});

test("a report does not wait for a broker whose machine is known to be silent", async () => {
  const stage = new Stage();
  stage.silentMsOfTwo = 1_000;
  expect((await stage.one.describeBrokers(DEADLINE_MS)).map(({ condition }) => condition)).toEqual(["serving", "silent", "left"]);
});

test("a report has the remote side that each broker is configured for", async () => {
  const reports = await new Stage().one.describeBrokers(DEADLINE_MS);
  expect(reports.map(({ walRemote }) => walRemote)).toEqual([undefined, { kind: "peer" }, undefined]);
});

test("clients are sent to the controller while it can be reached, and else to the broker that they ask", () => {
  const stage = new Stage();
  expect([stage.one.controllerNodeId, stage.two.controllerNodeId]).toEqual([2, 2]);
  stage.isTwoReachable = false;
  expect(stage.one.controllerNodeId).toBe(1);
});

test("a broker that is about to stop is told apart from one that serves", async () => {
  const stage = new Stage();
  stage.isTwoLeaving = true;
  expect((await stage.one.describeBrokers(DEADLINE_MS)).map(({ condition }) => condition)).toEqual(["serving", "draining", "left"]);
});

test("a hand-over that does not end holds up no request beyond its deadline", async () => {
  const stage = new Stage();
  stage.isOneMoving = true;
  const asked = stage.one.move([to(1, 1), to(0, 2)], DEADLINE_MS);
  await stage.clock.advance(DEADLINE_MS);
  expect(await asked).toEqual(["accepted", "unreachable"]);
});

test("a broker that does not answer has no version", async () => {
  const stage = new Stage();
  const readBuilds = async () => (await stage.one.describeBrokers(DEADLINE_MS)).map(({ build }) => build);
  const own = { version: "0.2.0", commit: "commit-1" };
  expect(await readBuilds()).toEqual([own, { version: "0.2.0", commit: "commit-2" }, undefined]);
});

test("each broker reports its own busy share", async () => {
  const stage = new Stage();
  const readShares = async () => (await stage.one.describeBrokers(DEADLINE_MS)).map(({ busyShare }) => busyShare);
  expect(await readShares()).toEqual([0.1, 0.2, undefined]);
});
