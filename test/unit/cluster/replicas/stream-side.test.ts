/** The owner's end of a peer side: what it says when the holder is gone, silent or wrong, and what counts as a confirmation. */
import { expect, test } from "bun:test";
import type { TransportConnection } from "../../../../src/base/transport.ts";
import { encodeReplicaMessage, type ReplicaMessage } from "../../../../src/cluster/replicas/replica-frames.ts";
import { REPLICA_FAILURES } from "../../../../src/cluster/replicas/replicas.ts";
import { StreamSide } from "../../../../src/cluster/replicas/stream-side.ts";
import { Bandwidth } from "../../../../src/flow/network/bandwidth.ts";
import { introduce } from "../../peer/sim-peers.ts";
import { crc32c } from "../../storage/wal/wal-harness.ts";
import { ManualClock, settle } from "../../support/manual-clock.ts";
import { RecordingLogger } from "../../support/recording-telemetry.ts";
import { CommitChain } from "./commit-chain.ts";
import { CopyWorld, send, watch } from "./copy-world.ts";

const { unreachable } = REPLICA_FAILURES;

/** A side that has begun, and whose holder is the test. */
async function beginByHand() {
  const [chain, clock] = [new CommitChain(1), new ManualClock()];
  const socket = { sent: [] as Uint8Array[], roomBytes: Number.POSITIVE_INFINITY, answer: (_: ReplicaMessage) => {}, drain: () => {} };
  const write = (bytes: Uint8Array): number => {
    const taken = bytes.subarray(0, socket.roomBytes);
    socket.roomBytes -= taken.length;
    if (taken.length > 0) socket.sent.push(taken);
    return taken.length;
  };
  const side = new StreamSide({
    bandwidth: new Bandwidth(clock),
    listing: { number: 2, place: { kind: "peer", nodeId: 9 } },
    peers: {
      getState: () => undefined,
      openStream: async (_, events) => {
        socket.answer = (message) => events.data(encodeReplicaMessage(message));
        socket.drain = () => events.drained();
        return { write, terminate: () => {} } as TransportConnection;
      },
    },
    clock,
    crc32c,
    logger: new RecordingLogger(),
    discarded: undefined,
    onDiscarded: () => {},
  });
  const begun = side.begin(chain.getHeader(2));
  await settle();
  socket.answer({ type: "begun" });
  await begun;
  socket.sent.length = 0;
  return { side, chain, clock, socket };
}

test("a commit is sent from the owner's memory, without its padding, and not at all after the side is closed", async () => {
  const { side, chain, socket } = await beginByHand();
  const commit = chain.seal(5_000);
  socket.roomBytes = 100;
  void side.write(commit);
  socket.roomBytes = 4_950;
  void side.write(chain.seal(300));
  socket.drain();
  expect(socket.sent.map(({ length }) => length)).toEqual([100, 4_900, 50]);
  expect(socket.sent[1]?.buffer).toBe(commit.bytes.buffer);
  side.close();
  socket.roomBytes = 1_000;
  socket.drain();
  expect(socket.sent).toHaveLength(3);
});

test("a confirm is not answered by one that was sent before it began, and those that wait share the next", async () => {
  const { side, socket } = await beginByHand();
  const calls = [watch(side.confirm()), watch(side.confirm()), watch(side.confirm())];
  socket.answer({ type: "confirmed" });
  await settle();
  expect(calls.map(({ state }) => state)).toEqual(["done", "open", "open"]);
  socket.answer({ type: "confirmed" });
  await settle();
  expect([calls.map(({ state }) => state), socket.sent.length]).toEqual([["done", "done", "done"], 2]);
});

test("an answer confirms the time at which its request was sent, however late it is read", async () => {
  const { side, chain, clock, socket } = await beginByHand();
  clock.standStill(400);
  void side.write(chain.seal(300));
  clock.standStill(60_000);
  socket.answer({ type: "durable", lsn: chain.head.lsn });
  expect(side.confirmedAtMs).toBe(400);
});

test.each<ReplicaMessage>([{ type: "durable", lsn: 1_000_000 }, { type: "confirmed" }, { type: "begun" }, { type: "confirm" }])(
  "an answer that nobody has asked for fails the side: %o",
  async (message) => {
    const { side, chain, socket } = await beginByHand();
    const write = watch(side.write(chain.seal(300)));
    socket.answer(message);
    await settle();
    expect(write.state).toBe(unreachable);
  },
);

test("a silent holder fails an idle side after ten seconds in which the owner ran", async () => {
  const { side, clock } = await beginByHand();
  const failures: string[] = [];
  side.onFailed(({ code }) => failures.push(code));
  await clock.advance(2_000);
  clock.standStill(60_000);
  await clock.advance(7_000);
  expect(failures).toEqual([]);
  await clock.advance(1_000);
  expect(failures).toEqual([unreachable]);
});

test("an idle side stays open, and renews the confirmation only while the log lists it", () => {
  const world = new CopyWorld();
  const owner = world.addOwner();
  world.begin(owner, 2);
  world.run(90_000);
  expect(owner.sides.confirmedAtMs).toBe(Number.NEGATIVE_INFINITY);
  world.list(owner, 2);
  expect(owner.broker.process.clock.monotonicMs() - owner.sides.confirmedAtMs).toBeLessThan(1_100);
});

test("a side ends when its owner is no member for the holder any more, and a stranger begins none", () => {
  const world = new CopyWorld();
  const owner = world.addListedOwner();
  introduce([world.broker]);
  expect(world.settle(send(owner.side, owner.chain.next()))).toBe(unreachable);
  expect(world.tryBegin(owner, 3)).toBe(unreachable);
  expect(world.held).toEqual(["1:2"]);
});

test("a stream leaves the connection for messages alone", () => {
  const world = new CopyWorld();
  const owner = world.addOwner();
  world.run(100);
  world.begin(owner, 2);
  world.run(100);
  expect(world.broker.logger.names()).not.toContain("peer.disconnected");
});
