import { expect, test } from "bun:test";
import { Trouble } from "../../../src/base/trouble.ts";
import { encodeFrame, MESSAGE_BYTES_MAX } from "../../../src/peer/messages.ts";
import type { PeerCallKind } from "../../../src/peer/peer-call.ts";
import { introduce, SimPeers } from "./sim-peers.ts";
import { untyped } from "./untyped-call.ts";

const never = new Promise<never>(() => {});

test("a request is answered, with bytes and maps in it", () => {
  const sim = new SimPeers();
  const [one, two] = sim.startPair();
  two.peers.handle(untyped("controller"), async (from, body) => new Map([[from, body]]));
  const body = { slot: 7, bytes: new Uint8Array([0, 255]), names: new Map([["a", [1, null, true]]]) };
  expect(sim.settle(one.peers.request(2, untyped("controller"), body, 1000))).toEqual(new Map([[1, body]]));
  expect(one.logger.names()).toEqual(["peer.connected"]);
});

test("what is told arrives without an answer", () => {
  const sim = new SimPeers();
  const [one, two] = sim.startPair();
  const told: unknown[] = [];
  two.peers.handle(untyped("nudge"), async (_, body) => told.push(body));
  one.peers.tell(2, untyped("nudge"), { slot: 9 });
  one.peers.tell(3, untyped("nudge"), { slot: 9 });
  sim.runUntil(() => told.length > 0);
  expect(told).toEqual([{ slot: 9 }]);
});

test("requests made before the connection is open are answered too", () => {
  const sim = new SimPeers();
  const [one, two] = [sim.start(1), sim.start(2)];
  two.peers.handle(untyped("verify"), async () => "yes");
  introduce([one, two]);
  expect(sim.settle(one.peers.request(2, untyped("verify"), null, 1000))).toBe("yes");
});

test("a request ends with a trouble that says why", () => {
  const sim = new SimPeers();
  const [one, two] = sim.startPair();
  const ask = (nodeId: number, kind: PeerCallKind, body: unknown = null) =>
    sim.settle(one.peers.request(nodeId, untyped(kind), body, 1000));
  two.peers.handle(untyped("markers"), () => never);
  two.peers.handle(untyped("verify"), async () => {
    throw new Trouble({ code: "not-now", message: "later", retryable: true });
  });
  two.peers.handle(untyped("status"), async () => "x".repeat(MESSAGE_BYTES_MAX));
  expect(ask(3, "markers")).toBe("peer-unreachable");
  expect(ask(2, "controller")).toBe("peer-unsupported");
  expect(ask(2, "verify")).toBe("not-now");
  expect(ask(2, "controller", "x".repeat(MESSAGE_BYTES_MAX))).toBe("peer-message-too-large");
  expect(ask(2, "status")).toBe("peer-message-too-large");
  const startMs = sim.scheduler.nowMs;
  expect(ask(2, "markers")).toBe("peer-timeout");
  expect(sim.scheduler.nowMs - startMs).toBeWithin(1000, 1001);
  expect(sim.bugs).toEqual([]);
});

test("what a handler throws that is no trouble is a bug", () => {
  const sim = new SimPeers();
  const [one, two] = sim.startPair();
  two.peers.handle(untyped("verify"), async () => {
    throw new TypeError("oops");
  });
  one.peers.tell(2, untyped("verify"), null);
  sim.runUntil(() => sim.bugs.length > 0);
  expect(String(sim.bugs[0])).toContain("oops");
});

test("a killed peer is reported once and at once, and open requests end", () => {
  const sim = new SimPeers();
  const [one, two] = sim.startPair();
  two.peers.handle(untyped("markers"), () => never);
  const open = one.peers.request(2, untyped("markers"), null, 60_000);
  sim.run(100);
  const startMs = sim.scheduler.nowMs;
  two.process.kill("test");
  expect(sim.settle(open)).toBe("peer-unreachable");
  sim.runUntil(() => one.lost.length > 0);
  expect(sim.scheduler.nowMs - startMs).toBeLessThan(100);
  expect(sim.settle(one.peers.request(2, untyped("markers"), null, 60_000))).toBe("peer-unreachable");
  sim.run(30_000);
  expect(one.lost).toEqual([2]);
  expect(one.logger.names()).toEqual(["peer.connected", "peer.disconnected", "peer.lost"]);
});

test("a peer that has left the cluster is not reported as lost, though its end was not read yet", () => {
  const sim = new SimPeers();
  const [one, two] = sim.startPair();
  let reads = 0;
  one.peers.onRefreshNeeded(async () => {
    reads++;
    one.peers.setPeers([]);
  });
  two.process.kill("test");
  sim.run(5_000);
  expect([reads, one.lost]).toEqual([1, []]);
  expect(one.logger.names()).not.toContain("peer.lost");
});

test("a peer is reported as lost also when the metadata log cannot be read", () => {
  const sim = new SimPeers();
  const [one, two] = sim.startPair();
  one.peers.onRefreshNeeded(() => never);
  two.process.kill("test");
  sim.run(1_000);
  expect(one.lost).toEqual([2]);
});

test("a peer that is started again is connected again, and can be lost again", () => {
  const sim = new SimPeers();
  const [one, two] = sim.startPair();
  two.process.kill("test");
  sim.runUntil(() => one.lost.length > 0);
  const again = sim.start(2);
  introduce([one, again]);
  sim.runUntil(() => one.peers.getState(2)?.isConnected === true);
  again.process.kill("test");
  sim.runUntil(() => one.lost.length > 1);
  expect(one.lost).toEqual([2, 2]);
});

test("a connection that breaks and comes back is no loss", () => {
  const sim = new SimPeers();
  const [one, two] = sim.startPair();
  sim.network.resetSome(4, () => 0);
  sim.runUntil(() => one.peers.getState(2)?.isConnected === false);
  sim.runUntil(() => one.peers.getState(2)?.isConnected === true);
  sim.run(5000);
  expect([one.lost, two.lost]).toEqual([[], []]);
});

test("a peer that says hello and closes is called ever more seldom", () => {
  const sim = new SimPeers();
  const [one, two] = [sim.start(1), sim.start(2)];
  let calls = 0;
  const { port } = two.transport.listen(
    { host: two.place.host, port: 0 },
    {
      accept: (connection) => {
        calls++;
        connection.write(encodeFrame({ type: "hello", version: 1 }));
        return { data: () => connection.close(), drained: () => {}, ended: () => {} };
      },
      refused: () => {},
    },
  );
  one.peers.setPeers([{ ...two.place, port }]);
  sim.run(60_000);
  expect(calls).toBeWithin(50, 130);
});

test("a peer that has registered a moment ago is let in after the log was read", () => {
  const sim = new SimPeers();
  const [one, two] = [sim.start(1), sim.start(2)];
  let reads = 0;
  one.peers.onRefreshNeeded(async () => {
    reads++;
    one.peers.setPeers([one.place, two.place]);
  });
  one.peers.handle(untyped("verify"), async () => "yes");
  two.peers.setPeers([one.place, two.place]);
  expect(sim.settle(two.peers.request(1, untyped("verify"), null, 1000))).toBe("yes");
  expect(reads).toBe(1);
  expect(one.logger.names()).not.toContain("peer.refused");
});

test("a stranger is refused after the log was read, and cannot make us read it all the time", () => {
  const sim = new SimPeers();
  const [one, stranger] = [sim.start(1), sim.start(2)];
  let reads = 0;
  one.peers.onRefreshNeeded(async () => {
    reads++;
  });
  const served: unknown[] = [];
  one.peers.handle(untyped("nudge"), async (_, body) => served.push(body));
  stranger.peers.setPeers([one.place]);
  stranger.peers.tell(1, untyped("nudge"), "let me in");
  sim.run(10_000);
  expect(served).toEqual([]);
  expect(reads).toBeWithin(2, 41);
  expect(stranger.peers.getState(1)?.isConnected).toBe(false);
  expect(one.logger.names()).toContain("peer.refused");
  expect(stranger.logger.names()).toEqual(["peer.unreachable"]);
});

test("a stranger that says nothing wrong but its certificate is not taken for a broker of the cluster", () => {
  const sim = new SimPeers();
  const [one] = sim.startPair();
  const served: unknown[] = [];
  one.peers.handle(untyped("nudge"), async (_, body) => served.push(body));
  const stranger = sim.start(2);
  stranger.peers.setPeers([one.place]);
  stranger.peers.tell(1, untyped("nudge"), "let me in");
  sim.run(5_000);
  expect(served).toEqual([]);
  expect(one.logger.names()).toContain("peer.refused");
});

test("a metadata log that cannot be read does not keep a stranger waiting for ever", () => {
  const sim = new SimPeers();
  const [one, stranger] = [sim.start(1), sim.start(2)];
  one.peers.onRefreshNeeded(() => never);
  stranger.peers.setPeers([one.place]);
  sim.runUntil(() => one.logger.names().includes("peer.refused"));
  expect(one.logger.events[0]?.fields.reason).toContain("was not read within");
});

test("a broker that has left is cut off", () => {
  const sim = new SimPeers();
  const [one, two] = sim.startPair();
  one.peers.setPeers([one.place]);
  sim.runUntil(() => two.peers.getState(1)?.isConnected === false);
  sim.run(1000);
  expect(one.peers.getState(2)).toBeUndefined();
  expect(one.lost).toEqual([]);
  // It does not know yet: no reason to warn.
  const refusals = one.logger.events.filter(({ event }) => event === "peer.refused");
  expect(new Set(refusals.map(({ level }) => level))).toEqual(new Set(["debug"]));
});

test("a stopped process is silent, not lost", () => {
  const sim = new SimPeers();
  const [one, two] = sim.startPair();
  two.process.pause();
  sim.runUntil(() => (one.peers.getState(2)?.silentMs ?? 0) >= 1500);
  expect(one.lost).toEqual([]);
  // Between two pings too: the other brokers act as soon as it is long enough.
  const silentMs = one.peers.getState(2)?.silentMs ?? 0;
  sim.run(100);
  expect(one.peers.getState(2)?.silentMs).toBeGreaterThanOrEqual(silentMs + 100);
  two.process.wake();
  sim.runUntil(() => one.peers.getState(2)?.silentMs === 0);
  // It says itself that it was late, and finds nobody else silent.
  sim.runUntil(() => (one.peers.getState(2)?.loopDelayMs ?? 0) > 1000);
  expect(two.peers.getState(1)?.silentMs).toBeLessThan(1000);
  sim.run(2000);
  expect(one.peers.getState(2)).toMatchObject({ isConnected: true, silentMs: 0 });
});

test("a connection on which nothing is answered for ten seconds is given up", () => {
  const sim = new SimPeers();
  const [one, two] = sim.startPair();
  two.process.pause();
  sim.run(9000);
  expect(one.lost).toEqual([]);
  sim.runUntil(() => one.lost.length > 0);
  expect(one.logger.events.at(-1)?.fields.reason).toContain("hello");
});

test("a member that sends something else than messages loses its connection", () => {
  const header = (bytes: number): Buffer => Buffer.from(Uint32Array.of(bytes).buffer).swap32();
  const hello = Buffer.from(encodeFrame({ type: "hello", version: 1 }));
  const garbage: readonly (readonly [name: string, bytes: Buffer, closedAfterMs: number])[] = [
    ["half a frame", hello.subarray(0, 9), 5000],
    ["nothing", Buffer.alloc(0), 5000],
    ["a huge first frame", header(2000), 0],
    ["a huge frame", Buffer.concat([hello, header(MESSAGE_BYTES_MAX + 1)]), 0],
    ["no JSON", Buffer.concat([header(3), Buffer.from("{{{")]), 0],
    ["a request before hello", Buffer.from(encodeFrame({ type: "request", id: 1, kind: "ping" })), 0],
    ["an answer to no request", Buffer.concat([hello, encodeFrame({ type: "answer", id: 1 })]), 0],
    ["half a frame after hello", Buffer.concat([hello, header(10)]), 30_000],
  ];
  for (const [name, bytes, closedAfterMs] of garbage) {
    const sim = new SimPeers();
    const [one, member] = [sim.start(1), sim.start(2)];
    one.peers.setPeers([member.place]);
    let endedMs: number | undefined;
    const ended = (): void => {
      endedMs = sim.scheduler.nowMs;
    };
    const connecting = member.transport.connect(one.place, 1000, { data: () => {}, drained: () => {}, ended });
    void connecting.then((connection) => connection.write(bytes));
    sim.runUntil(() => endedMs !== undefined);
    expect([name, Math.floor((endedMs ?? 0) / 1000) * 1000]).toEqual([name, closedAfterMs]);
    expect(sim.bugs).toEqual([]);
  }
});

test("a newer release may say more, and speaks the older version", () => {
  const sim = new SimPeers();
  const [one, newer] = [sim.start(1), sim.start(2)];
  one.peers.setPeers([newer.place]);
  const read: Uint8Array[] = [];
  const connecting = newer.transport.connect(one.place, 1000, { data: (chunk) => read.push(chunk), drained: () => {}, ended: () => {} });
  const hello = { type: "hello", version: 9, colour: "red" } as const;
  void connecting.then((connection) =>
    connection.write(Buffer.concat([encodeFrame(hello), encodeFrame({ type: "request", id: 5, kind: "dance" })])),
  );
  sim.runUntil(() => Buffer.concat(read).includes("failure"));
  expect(Buffer.concat(read).toString()).toContain('"version":2');
  expect(Buffer.concat(read).toString()).toContain('"id":5,"code":"peer-unsupported"');
});

test("a closed network lets nobody in and keeps nothing open", async () => {
  const sim = new SimPeers();
  const [one, two] = sim.startPair();
  const open = one.peers.request(2, untyped("markers"), null, 1000);
  await one.peers.close();
  expect(sim.settle(open)).toBe("peer-unreachable");
  sim.runUntil(() => two.lost.length > 0);
  expect(two.lost).toEqual([1]);
});
