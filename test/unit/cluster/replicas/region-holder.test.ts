/** The holder as its owners, the metadata log and an evacuator meet it. */
import { describe, expect, test } from "bun:test";
import { encodeReplicaMessage } from "../../../../src/cluster/replicas/replica-frames.ts";
import { REPLICA_FAILURES } from "../../../../src/cluster/replicas/replicas.ts";
import { SIDE_SEALED } from "../../../../src/storage/wal/sides/wal-side.ts";
import { WAL_BLOCK_BYTES } from "../../../../src/storage/wal/wal-device.ts";
import { deviceOffsetOf } from "../../../../src/storage/wal/wal-format.ts";
import { makePayload } from "../../storage/wal/wal-harness.ts";
import { JournalingWalDevice } from "../../support/journaling-wal-device.ts";
import { SeededRandom } from "../../support/seeded-random.ts";
import { CAPACITY_BLOCKS, type CommitChain, REGION_BLOCKS } from "./commit-chain.ts";
import { CopyWorld, DEVICE_BYTES, HOLDER_ID, send, watch } from "./copy-world.ts";

const { closed, unreachable } = REPLICA_FAILURES;
const IGNORED = { data: () => {}, drained: () => {}, ended: () => {} };

describe("writes", () => {
  test("are answered only when the device has them and all before them", () => {
    const world = new CopyWorld();
    const { side, chain } = world.addListedOwner();
    world.device.holds = true;
    const first = watch(send(side, chain.next()));
    world.sim.runUntil(() => world.device.heldWrites === 1);
    const second = watch(send(side, chain.next()));
    world.sim.runUntil(() => world.device.heldWrites === 2);
    world.device.complete(1);
    world.run(100);
    expect([first.state, second.state]).toEqual(["open", "open"]);
    world.device.complete(0);
    world.run(100);
    expect([first.state, second.state]).toEqual(["done", "done"]);
  });

  test("that wait for the device share one write", () => {
    const world = new CopyWorld();
    const { side, chain } = world.addListedOwner();
    world.device.holds = true;
    for (let count = 0; count < 4; count++) {
      void send(side, chain.next());
      world.run(20);
    }
    const before = world.device.journal.length;
    world.device.completeAll();
    world.run(20);
    expect(world.device.journal.slice(before).map((write) => write.kind === "write" && write.bytes.length)).toEqual([2 * WAL_BLOCK_BYTES]);
  });

  test.each([1, 2, 3, 4])("of any size, also above the holder's memory, survive a power cut once they are answered (seed %d)", (seed) => {
    const random = new SeededRandom(seed);
    const world = new CopyWorld({ prewrites: seed % 2 === 0 });
    const owner = world.addListedOwner();
    const { side, chain } = owner;
    world.device.holds = true;
    for (let round = 0; round < 6; round++) {
      const from = chain.head;
      let answeredLsn = from.lsn;
      while (chain.head.lsn - from.lsn < CAPACITY_BLOCKS / 2) {
        for (const commit of chain.next(80 + random.nextInt(random.chance(20) ? 16 * WAL_BLOCK_BYTES - 80 : 5_000)))
          void side.write(commit).then(() => (answeredLsn = commit.endLsn));
      }
      const copy = { devicePlace: "file:/wal", offsetBytes: REGION_BLOCKS * WAL_BLOCK_BYTES, sideNumber: 2 };
      while (answeredLsn < chain.head.lsn) {
        world.run(3);
        if (world.device.heldWrites > 0) world.device.complete(random.nextInt(world.device.heldWrites));
        if (!random.chance(15)) continue;
        const [promisedLsn, cut] = [answeredLsn, new JournalingWalDevice(DEVICE_BYTES, world.device.crashImage(random))];
        expect(world.scan(owner, copy, from, cut).end.lsn).toBeGreaterThanOrEqual(promisedLsn);
      }
      expect(world.scan(owner, copy, from)).toMatchObject({ end: chain.head, damage: undefined });
    }
    expect(world.sim.bugs).toEqual([]);
  });

  const flipped = (chain: CommitChain) => {
    const commit = chain.seal(5_000);
    commit.bytes[4_500]! ^= 1;
    return commit;
  };
  test.each([
    ["belongs to another WAL", (chain: CommitChain) => chain.seal(300, { walId: "AAAAAAAAAAAAAAAAAAAAAQ" })],
    ["belongs to another WAL", (chain: CommitChain) => chain.seal(300, { walEpoch: 2 })],
    ["does not follow", (chain: CommitChain) => chain.seal(300, { lsn: chain.head.lsn - 1 })],
    ["does not follow", (chain: CommitChain) => chain.seal(300, { predecessorChecksum: 5 })],
    ["does not fit", (chain: CommitChain) => chain.seal(17 * WAL_BLOCK_BYTES)],
    ["wrong length", (chain: CommitChain) => chain.seal(300, { blockCount: 2 })],
    ["checksum", flipped],
  ])("are refused, and not stored, with the reason '%s'", (reason, makeCommit) => {
    const world = new CopyWorld();
    const owner = world.addListedOwner();
    const end = owner.chain.head;
    const before = world.device.journal.length;
    expect(world.settle(owner.side.write(makeCommit(owner.chain)))).toBe(closed);
    expect(world.broker.logger.events.find(({ event }) => event === "wal.copy-closed")?.message).toContain(reason);
    expect(world.scan(owner, world.seal(owner), owner.first).end).toEqual(end);
    // Only the header that says where the copy ends.
    expect(world.device.journal.length - before).toBe(1);
  });

  test("cannot reach the next region", () => {
    const world = new CopyWorld();
    const { side, chain } = world.addListedOwner();
    while (chain.head.lsn % CAPACITY_BLOCKS !== CAPACITY_BLOCKS - 1) world.settle(send(side, chain.next()));
    expect(world.settle(side.write(chain.seal(3 * WAL_BLOCK_BYTES)))).toBe(closed);
    expect(world.device.durableImage().findLastIndex((byte) => byte !== 0)).toBeLessThan(2 * REGION_BLOCKS * WAL_BLOCK_BYTES);
  });

  test("that the device fails end the copy, which keeps what was answered", () => {
    const world = new CopyWorld();
    const owner = world.addListedOwner();
    const end = owner.chain.head;
    world.device.failNext(1);
    expect(world.settle(send(owner.side, owner.chain.next()))).toBe(closed);
    expect(world.broker.logger.names()).toContain("wal.copy-write-failed");
    expect(world.scan(owner, world.seal(owner), owner.first)).toMatchObject({ end, damage: undefined });
  });
});

describe("the exact fence", () => {
  test("a write that is in flight at the seal is never answered, and the seal waits for it", () => {
    const world = new CopyWorld();
    const owner = world.addListedOwner();
    world.device.holds = true;
    const write = watch(send(owner.side, owner.chain.next()));
    world.sim.runUntil(() => world.device.heldWrites === 1);
    const sealed = watch(world.holder.sealReplica(owner.chain.walId));
    const confirmed = watch(owner.side.confirm());
    world.device.holds = false;
    world.run(100);
    expect(sealed.state).toBe("open");
    world.device.completeAll();
    world.run(100);
    expect({ seal: sealed.state, write: write.state, confirm: confirmed.state }).toEqual({ seal: "done", write: closed, confirm: closed });
  });

  test("a restarted holder takes no write for an old copy, and does not begin it again", () => {
    const world = new CopyWorld();
    const owner = world.addListedOwner();
    const end = owner.chain.head;
    world.startHolder();
    expect(world.settle(send(owner.side, owner.chain.next()))).toBe(unreachable);
    expect(world.settle(owner.side.confirm())).toBe(unreachable);
    expect(world.tryBegin(owner, 2)).toBe(closed);
    expect(world.scan(owner, world.seal(owner), owner.first)).toMatchObject({ end, commitCount: 3 });
  });

  test("a holder whose image shows the owner's fence refuses it, although nobody has sealed the copy", () => {
    const world = new CopyWorld();
    const owner = world.addListedOwner();
    world.fence(owner);
    const answers = [watch(send(owner.side, owner.chain.next())), watch(owner.side.confirm())];
    world.run(100);
    expect(answers).toEqual([{ state: SIDE_SEALED }, { state: SIDE_SEALED }]);
    expect(world.tryBegin(owner, 3)).toBe(closed);
    expect(world.held).toEqual(["1:2"]);
  });

  test("a holder with a blank volume has no copy to offer, and a blank region is unreachable, never empty", () => {
    const world = new CopyWorld();
    const owner = world.addListedOwner();
    const copy = world.seal(owner);
    world.startHolder({}, new Uint8Array(DEVICE_BYTES));
    expect(world.broker.logger.names()).toContain("wal.copy-missing");
    expect(world.tryBegin(owner, 2)).toBe(closed);
    expect(world.seal(owner)).toBeUndefined();
    expect<unknown>(world.scan(owner, copy, owner.first)).toBe("wal-not-reachable");
  });

  test("a copy that is being filled is not offered", () => {
    const world = new CopyWorld();
    const owner = world.addOwner();
    world.begin(owner, 2);
    expect(world.seal(owner)).toBeUndefined();
  });

  test("a late evacuator does not take a later side in the same region for the one that was sealed", () => {
    const world = new CopyWorld();
    const owner = world.addListedOwner();
    const sealed = world.seal(owner);
    world.list(owner, 3, 5);
    const first = owner.chain.head;
    world.begin(owner, 4);
    world.list(owner, 4);
    expect<unknown>(world.scan(owner, sealed, first)).toBe("wal-not-reachable");
    expect(world.seal(owner)).toEqual({ ...sealed!, sideNumber: 4 });
  });
});

describe("the end of a closed copy", () => {
  test("spares the scan its search behind the last commit", () => {
    const world = new CopyWorld();
    const owner = world.addListedOwner();
    const countReads = (): number => {
      const [copy, { device }] = [world.seal(owner), world];
      const read = device.read.bind(device);
      let reads = 0;
      device.read = (offset, length) => read(offset, length).finally(() => reads++);
      expect(world.scan(owner, copy, owner.first).end).toEqual(owner.chain.head);
      return reads;
    };
    const crashed = world.device.durableImage();
    const ofClosed = countReads();
    world.startHolder({}, crashed);
    // The header and the commits. Without the end, the rest of the lap too.
    expect([ofClosed, countReads()]).toEqual([2, 3]);
  });

  test("makes a flip in the last commit damage instead of the end of the log", () => {
    const world = new CopyWorld();
    const owner = world.addListedOwner();
    const copy = world.seal(owner)!;
    const { lsn } = owner.chain.head;
    const image = world.device.durableImage();
    image[copy.offsetBytes + deviceOffsetOf(lsn - 1, owner.chain.getHeader(2)) + 100]! ^= 1;
    const { damage } = world.scan(owner, copy, owner.first, new JournalingWalDevice(DEVICE_BYTES, image));
    expect<unknown>(damage?.gaps).toEqual([{ fromLsn: lsn - 1, toLsn: lsn, reason: "the commit's checksum does not match" }]);
  });

  test("does not pass to the next side in the region, whose scan stops before the older side's commits", () => {
    const world = new CopyWorld();
    const owner = world.addListedOwner();
    world.seal(owner);
    world.list(owner, 3, 5);
    const oldEnd = owner.chain.head;
    owner.chain.head = owner.first;
    const side = world.begin(owner, 4);
    world.list(owner, 4);
    world.settle(send(side, owner.chain.next(300)));
    const { end } = world.scan(owner, world.seal(owner), owner.first);
    expect([end, end.lsn < oldEnd.lsn]).toEqual([owner.chain.head, true]);
  });
});

describe("a region", () => {
  test.each([
    ["a higher side is listed", { side: { number: 3, place: { kind: "peer", nodeId: 5 } } }],
    ["the WAL is retired", { retiredSlot: 9 }],
    ["the WAL is removed", undefined],
  ] as const)("is freed and erased when %s, also if that happened while the holder was down", (_, change) => {
    const world = new CopyWorld();
    const owner = world.addListedOwner();
    const before = world.device.durableImage();
    world.changeRemoteWal(owner.chain.walId, change);
    world.run(10);
    expect(world.held).toEqual([]);
    expect(world.settle(owner.side.confirm())).toBe(closed);
    world.startHolder({}, before);
    world.run(10);
    expect(world.held).toEqual([]);
    expect(Buffer.from(world.device.durableImage()).includes("WEIRWAL1")).toBe(false);
  });

  test("of a retired WAL is kept until its rescue has ended, and holds up a drain", () => {
    const { promise, resolve } = Promise.withResolvers<boolean>();
    const world = new CopyWorld({ rescue: () => promise });
    const owner = world.addListedOwner();
    world.changeRemoteWal(owner.chain.walId, { retiredSlot: 9 });
    const released = watch(world.holder.releaseHolder(new AbortController().signal));
    world.run(1_000);
    expect([world.held, released.state]).toEqual([["1:2"], "open"]);
    resolve(true);
    world.run(10);
    expect([world.held, released.state]).toEqual([[], "done"]);
  });

  test("whose copy may yet be listed is kept through a lost connection and a restart, until its owner's epoch ends", () => {
    const world = new CopyWorld();
    const [proposing, fenced] = [world.addOwner(), world.addOwner()];
    for (const owner of [proposing, fenced]) world.begin(owner, 2).close();
    world.run(120_000);
    world.startHolder();
    expect(world.held).toEqual(["1:2", "2:2"]);
    world.list(proposing, 2);
    world.fence(proposing);
    world.fence(fenced);
    expect(world.held).toEqual(["1:2"]);
  });

  test("is freed when its owner discards the side, and at the owner's next beginning if that notice was lost", () => {
    const world = new CopyWorld();
    const owner = world.addOwner();
    world.begin(owner, 2).discard();
    world.run(100);
    expect(world.held).toEqual([]);
    const sides = [3, 4, 5].map((number) => world.begin(owner, number));
    world.broker.process.kill("kill");
    for (const side of sides) side.discard();
    world.run(5_000);
    world.startHolder();
    expect(world.held).toEqual(["1:3", "1:4", "1:5"]);
    world.begin(owner, 6);
    expect(world.held).toEqual(["1:6"]);
  });

  test("is not freed by the discard of a listed side, nor by that of another broker", () => {
    const world = new CopyWorld();
    const [listed, filling] = [world.addListedOwner(), world.addOwner()];
    world.begin(filling, 2);
    listed.side.discard();
    const foreign = encodeReplicaMessage({ type: "discard", walId: filling.chain.walId, numbers: [2] });
    world.settle(listed.broker.peers.openStream(HOLDER_ID, IGNORED).then((connection) => connection.write(foreign)));
    world.run(100);
    expect(world.held).toEqual(["1:2", "2:2"]);
  });

  test("goes to the next copy only after the writes of the former one have ended", () => {
    const world = new CopyWorld();
    const [former, next] = [world.addListedOwner(), world.addOwner()];
    world.device.holds = true;
    watch(send(former.side, former.chain.next()));
    world.sim.runUntil(() => world.device.heldWrites === 1);
    world.device.holds = false;
    world.list(former, 3, 5);
    const begun = watch(world.open(next, 2).begin(next.chain.getHeader(2)));
    world.run(100);
    expect([begun.state, world.holder.replicas[0]?.region.index]).toEqual(["open", 1]);
    world.device.completeAll();
    world.run(100);
    expect(begun.state).toBe("done");
    world.startHolder();
    expect(world.held).toEqual(["2:2"]);
  });

  test("with random bytes, as a new volume may have, is free", () => {
    const world = new CopyWorld();
    world.startHolder({}, makePayload(1, DEVICE_BYTES));
    const owner = world.addListedOwner();
    expect(world.scan(owner, world.seal(owner), owner.first).end).toEqual(owner.chain.head);
  });
});

describe("a beginning is refused", () => {
  test("when three copies are held", () => {
    const world = new CopyWorld();
    const owners = [1, 2, 3, 4].map(() => world.addOwner());
    expect(owners.map((owner) => world.tryBegin(owner, 2))).toEqual([undefined, undefined, undefined, REPLICA_FAILURES.noFreeRegion]);
  });

  test("for a WAL that is larger than the regions, and the owner's log names both sizes and the setting", () => {
    const world = new CopyWorld();
    const owner = world.addOwner();
    const header = owner.chain.getHeader(2, { capacityBlocks: CAPACITY_BLOCKS + 1 });
    expect(world.settle(world.open(owner, 2).begin(header))).toBe(REPLICA_FAILURES.tooLarge);
    const { message } = owner.broker.logger.events.find(({ event }) => event === "wal.copy-refused")!;
    expect(message).toMatch(/broker 9 .* has 331776 bytes, and its regions have 327680; .*wal\.region\.bytes=327680/);
  });

  test("for the WAL of another broker", () => {
    const world = new CopyWorld();
    const [sender, other] = [world.addOwner(), world.addOwner()];
    const headers = [other.chain.getHeader(2), sender.chain.getHeader(2, { walId: other.chain.walId })];
    expect(headers.map((header) => world.settle(world.open(sender, 2).begin(header)))).toEqual([closed, closed]);
  });

  test("by a broker without `peer:`", () => {
    const world = new CopyWorld({ takesReplicas: false, regions: [] });
    expect(world.tryBegin(world.addOwner(), 2)).toBe(REPLICA_FAILURES.noHolder);
  });
});

describe("a holder that drains", () => {
  test("asks its owners to move, goes on writing for them, and is released when the log lists it no more", () => {
    const world = new CopyWorld();
    const owner = world.addListedOwner();
    let asked = 0;
    owner.side.onAskedToMove(() => asked++);
    const released = watch(world.holder.releaseHolder(new AbortController().signal));
    expect(world.tryBegin(world.addOwner(), 2)).toBe(REPLICA_FAILURES.draining);
    expect(world.settle(send(owner.side, owner.chain.next()))).toBeUndefined();
    expect([asked, released.state]).toEqual([1, "open"]);
    world.list(owner, 3, 5);
    world.run(10);
    expect(released.state).toBe("done");
  });

  test("waits for a copy that is being filled, until its deadline", () => {
    const world = new CopyWorld();
    world.begin(world.addOwner(), 2);
    const deadline = new AbortController();
    const released = watch(world.holder.releaseHolder(deadline.signal));
    world.run(5_000);
    expect(released.state).toBe("open");
    deadline.abort();
    world.run(10);
    expect(released.state).toBe("done");
  });

  test("closes only when no write is in flight, because the device is closed next", () => {
    const world = new CopyWorld();
    const owner = world.addListedOwner();
    world.device.holds = true;
    watch(send(owner.side, owner.chain.next()));
    world.sim.runUntil(() => world.device.heldWrites === 1);
    world.device.holds = false;
    const closing = watch(world.holder.close());
    world.run(100);
    expect(closing.state).toBe("open");
    world.device.completeAll();
    world.run(10);
    expect([closing.state, world.held]).toEqual(["done", ["1:2"]]);
  });
});
