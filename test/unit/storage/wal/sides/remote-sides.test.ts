import { describe, expect, test } from "bun:test";
import type { Trouble } from "../../../../../src/base/trouble.ts";
import type { WalPosition } from "../../../../../src/storage/types.ts";
import { SIDE_SEALED } from "../../../../../src/storage/wal/sides/wal-side.ts";
import { WAL_BLOCK_BYTES } from "../../../../../src/storage/wal/wal-device.ts";
import { DATA_START_BLOCK } from "../../../../../src/storage/wal/wal-format.ts";
import { SeededRandom } from "../../../support/seeded-random.ts";
import { BUCKET, type FakeSide, MirrorStage, peer, SlowDevice, troubleOf } from "./mirror-stage.ts";

const MIB = 1024 * 1024;

/** What has become of the promise so far. */
function watch(promise: Promise<unknown>): { state: string } {
  const seen = { state: "open" };
  promise.then(
    () => Object.assign(seen, { state: "resolved" }),
    (trouble: Trouble) => Object.assign(seen, { state: trouble.code }),
  );
  return seen;
}

describe("a change of sides", () => {
  test("an idle mirror releases after one round, with the device and the side written at once", async () => {
    const device = new SlowDevice(256);
    const stage = await MirrorStage.open(peer(2), { device });
    [device.isPrompt, stage.listed.isPrompt] = [false, false];
    await stage.append();
    expect([device.open.length, stage.listed.open.length]).toEqual([1, 1]);
    device.resume();
    await stage.settle();
    expect(stage.releasedLsn).toBe(0);
    stage.listed.resume();
    await stage.settle();
    expect(stage.isAllReleased).toBe(true);
  });

  test("the copy is split at a cut whose upload is still running", async () => {
    const stage = await MirrorStage.open(peer(2));
    await stage.append();
    const position = await stage.wal.cut().durable;
    await stage.append();
    void stage.changeTo(stage.makeSide(BUCKET));
    await stage.settle();
    await stage.accept();
    stage.commit(position);
    stage.expectNothingLost();
  });

  test("an owner that has given up on its holder releases nothing until the log lists the new side", async () => {
    const stage = await MirrorStage.open(peer(2));
    const holder = stage.listed;
    await stage.append();
    holder.fail();
    await stage.append();
    const changed = stage.changeTo(stage.makeSide(BUCKET));
    await stage.settle();
    await stage.append();
    expect([stage.proposal?.side.stored.size, stage.releasedLsn]).toEqual([3, 1]);
    await stage.accept();
    expect([await changed, stage.isAllReleased, holder.isClosed]).toEqual([undefined, true, true]);
  });

  test("no commit is released between the end of the copy and set-side that the new side lacks", async () => {
    const stage = await MirrorStage.open(peer(2));
    await stage.append();
    const side = stage.makeSide(peer(3), false);
    void stage.changeTo(side);
    side.open.shift()!.finish();
    await stage.settle();
    await stage.append();
    expect([stage.proposal, stage.releasedLsn]).toEqual([undefined, 1]);
    side.open.shift()!.finish();
    await stage.settle();
    expect(stage.proposal?.side).toBe(side);
    stage.expectNothingLost();
  });

  test("releases wait for both sides for as long as set-side has no answer", async () => {
    const stage = await MirrorStage.open(peer(2));
    const side = stage.makeSide(peer(3));
    void stage.changeTo(side);
    await stage.settle();
    side.isPrompt = false;
    await stage.append();
    await stage.clock.advance(3_600_000);
    stage.sides.abandonChange(troubleOf("too-late"));
    await stage.settle();
    expect([stage.releasedLsn, side.isClosed]).toEqual([0, false]);
    side.resume();
    await stage.settle();
    expect(stage.isAllReleased).toBe(true);
  });

  test("when a takeover wins against set-side, the owner releases nothing that the sealed copy lacks", async () => {
    const stage = await MirrorStage.open(peer(2));
    stage.listed.fail(troubleOf(SIDE_SEALED));
    await stage.append();
    expect(stage.wal.state.kind).toBe("serving");
    const changed = watch(stage.changeTo(stage.makeSide(BUCKET)));
    await stage.settle();
    stage.proposal!.fence();
    await stage.append();
    expect([changed.state, stage.releasedLsn]).toEqual(["broker-fenced", 0]);
  });

  test("a new side that fails after set-side was sent stops the releases until a further change", async () => {
    const stage = await MirrorStage.open(peer(2));
    const side = stage.makeSide(peer(3));
    void stage.changeTo(side);
    await stage.settle();
    side.fail();
    await stage.append();
    await stage.accept();
    expect([stage.releasedLsn, stage.sides.listed.failure?.code]).toEqual([0, "refused"]);
    void stage.changeTo(stage.makeSide(BUCKET));
    await stage.settle();
    await stage.accept();
    expect([stage.isAllReleased, stage.listed.listing.number]).toEqual([true, 3]);
  });

  test("after a refusal the former side alone counts, and the number is not used again", async () => {
    const stage = await MirrorStage.open(BUCKET);
    const side = stage.makeSide(peer(3));
    const changed = stage.changeTo(side);
    await stage.settle();
    side.isPrompt = false;
    await stage.append();
    stage.proposal!.answer();
    expect((await changed)?.code).toBe("side-refused");
    expect([stage.isAllReleased, side.isClosed, stage.sides.nextNumber]).toEqual([true, true, 3]);
  });

  test("the WAL is not trimmed during a copy, and is trimmed as soon as the copy is given up", async () => {
    const stage = await MirrorStage.open(BUCKET);
    await stage.append();
    const changed = stage.changeTo(stage.makeSide(peer(2), false));
    stage.commit(await stage.wal.cut().durable);
    expect(stage.wal.usedBlocks).toBe(1);
    stage.sides.abandonChange(troubleOf("too-slow"));
    expect([stage.wal.usedBlocks, (await changed)?.code]).toEqual([0, "too-slow"]);
  });

  test("a long copy holds at most 20 MiB, carries a large commit, and holds up no release before its end", async () => {
    const ring = new Uint8Array(16 * MIB);
    const options = { device: new SlowDevice((40 * MIB) / WAL_BLOCK_BYTES), ring, poisonReused: false, largestCommitBytes: 5 * MIB };
    const stage = await MirrorStage.open(BUCKET, options);
    await stage.append(4.5 * MIB);
    for (let count = 0; count < 21; count++) await stage.append(MIB);
    const side = stage.makeSide(peer(2), false);
    void stage.changeTo(side);
    side.open.shift()!.finish();
    await stage.settle();
    await stage.append();
    expect(side.sentLsn * WAL_BLOCK_BYTES).toBeWithin(16 * MIB, 20 * MIB);
    expect([stage.sides.change?.step, stage.isAllReleased]).toEqual(["copying", true]);
    side.resume();
    await stage.settle();
    await stage.accept();
    stage.expectNothingLost();
  });

  test("a copy that does not gain on the producers makes them wait, so the WAL does not fill up", async () => {
    const options = { device: new SlowDevice((16 * MIB) / WAL_BLOCK_BYTES), ring: new Uint8Array(8 * MIB), poisonReused: false };
    const stage = await MirrorStage.open(BUCKET, options);
    await stage.append(MIB);
    const side = stage.makeSide(peer(2), false);
    void stage.changeTo(side);
    side.open.shift()!.finish();
    await stage.settle();
    await stage.append(MIB);
    expect([stage.sides.change?.step, stage.isAllReleased]).toEqual(["copying", true]);
    side.open.shift()!.finish();
    await stage.settle();
    await stage.append();
    expect([stage.sides.change?.step, stage.isAllReleased]).toEqual(["joining", false]);
    side.resume();
    await stage.settle();
    expect([stage.sides.change?.step, stage.isAllReleased]).toEqual(["proposed", true]);
  });

  test("a commit that the device has damaged is not copied", async () => {
    const device = new SlowDevice(256);
    const stage = await MirrorStage.open(BUCKET, { device });
    await stage.append(5_000);
    await device.write(new Uint8Array(WAL_BLOCK_BYTES), (DATA_START_BLOCK + 1) * WAL_BLOCK_BYTES);
    expect((await stage.changeTo(stage.makeSide(peer(2))))?.code).toBe("wal-damaged");
  });

  test.each([
    ["a sealed bucket side of a mirror", { changesSides: true }, SIDE_SEALED],
    ["any failure of the only side", { changesSides: false }, "store-denied"],
  ])("%s fails the WAL", async (_, options, code) => {
    const stage = await MirrorStage.open(BUCKET, options);
    stage.listed.fail(troubleOf(code));
    await stage.append();
    expect(stage.wal.state.kind).toBe("failed");
  });
});

test("a mirror gives up a device whose writes fail for 2 s", async () => {
  const device = new SlowDevice(256);
  const stage = await MirrorStage.open(BUCKET, { device });
  device.write = () => Promise.reject(troubleOf("wal-io"));
  await stage.append();
  await stage.clock.advance(1_900);
  expect(stage.wal.state.kind).toBe("device-failing");
  await stage.clock.advance(500);
  expect([stage.wal.state.kind, stage.releasedLsn]).toEqual(["failed", 0]);
});

describe("confirm", () => {
  test("it waits for both sides while the log may list either", async () => {
    const stage = await MirrorStage.open(BUCKET);
    const side = stage.makeSide(peer(2));
    void stage.changeTo(side);
    await stage.settle();
    side.isPrompt = false;
    const confirmed = watch(stage.sides.confirm());
    await stage.settle();
    expect([confirmed.state, stage.listed.confirmCount]).toEqual(["open", 1]);
    side.resume();
    await stage.settle();
    expect(confirmed.state).toBe("resolved");
  });

  test.each(["is silent", "refuses"])("when the holder %s, the side that replaces it confirms", async (fault) => {
    const stage = await MirrorStage.open(peer(2));
    if (fault === "refuses") stage.listed.fail();
    else stage.listed.isPrompt = false;
    const confirmed = watch(stage.sides.confirm());
    void stage.changeTo(stage.makeSide(BUCKET));
    await stage.settle();
    expect(confirmed.state).toBe("open");
    await stage.accept();
    expect([confirmed.state, stage.listed.confirmCount]).toEqual(["resolved", 1]);
  });

  test("it rejects after 10 s without a change, and when the WAL closes", async () => {
    const stage = await MirrorStage.open(peer(2));
    stage.listed.isPrompt = false;
    const first = watch(stage.sides.confirm());
    await stage.clock.advance(10_000);
    const second = watch(stage.sides.confirm());
    await stage.wal.close();
    await stage.settle();
    expect([first.state, second.state]).toEqual(["wal-unconfirmed", "wal-closed"]);
  });
});

describe("under random schedules", () => {
  async function run(seed: number, isRingOnly: boolean): Promise<{ changes: number; laps: number }> {
    const random = new SeededRandom(seed);
    const device = new SlowDevice(64);
    const stage = await MirrorStage.open(peer(2), { device, ring: new Uint8Array((isRingOnly ? 48 : 32) * WAL_BLOCK_BYTES), isRingOnly });
    if (isRingOnly) device.read = () => Promise.reject(new Error("a WAL without a device reads from it"));
    [device.isPrompt, stage.listed.isPrompt] = [false, false];
    const made: FakeSide[] = [stage.listed];
    const uploaded: WalPosition[] = [];
    const takeAny = <Item>(items: Item[]): Item | undefined => items.splice(random.nextInt(Math.max(1, items.length)), 1)[0];
    const anySide = (): FakeSide | undefined => takeAny(made.filter((side) => !side.isClosed));
    let [isChanging, changes] = [false, 0];
    const change = (isPrompt: boolean): void => {
      if (isChanging) return;
      isChanging = true;
      made.push(stage.makeSide(random.nextInt(2) === 0 ? BUCKET : peer(3), isPrompt));
      void stage.changeTo(made.at(-1)!).then((trouble) => {
        isChanging = false;
        if (trouble === undefined) changes += 1;
        else expect(["refused", "abandoned", "side-refused"]).toContain(trouble.code);
      });
    };
    const steps: readonly [weight: number, act: () => unknown][] = [
      [16, () => stage.tryAppend(1 + random.nextInt(12_000))],
      [24, () => takeAny(device.open)?.()],
      [60, () => takeAny(anySide()?.open ?? [])?.finish()],
      [5, () => stage.wal.cut().durable.then((position) => uploaded.push(position))],
      [5, () => uploaded.length > 0 && stage.commit(uploaded.shift()!)],
      [5, () => change(false)],
      [6, () => stage.proposal?.land()],
      [4, () => stage.proposal?.answer()],
      [1, () => anySide()?.fail()],
      [1, () => stage.sides.abandonChange(troubleOf("abandoned"))],
    ];
    const deck = steps.flatMap(([weight, act]) => Array.from({ length: weight }, () => act));
    for (let step = 0; step < 1_000; step++) {
      deck[random.nextInt(deck.length)]!();
      stage.expectNothingLost();
      await stage.clock.endTurn();
      stage.expectNothingLost();
    }
    // Whatever has happened, one change to a working side releases everything.
    device.resume();
    stage.sides.abandonChange(troubleOf("abandoned"));
    stage.proposal?.answer();
    await stage.settle();
    change(true);
    await stage.settle();
    await stage.accept();
    stage.commit(await stage.wal.cut().durable);
    expect([stage.isAllReleased, stage.wal.usedBlocks, made.filter((side) => !side.isClosed)]).toEqual([true, 0, [stage.listed]]);
    return { changes, laps: stage.wal.headLsn / stage.wal.capacityBlocks };
  }

  test.each(["device", "ring"])(
    "every side that the log may list has every released commit at every step, filled from the %s",
    async (source) => {
      const total = { changes: 0, laps: 0 };
      for (let seed = 1; seed <= 40; seed++) {
        const { changes, laps } = await run(seed, source === "ring").catch((cause: unknown) =>
          Promise.reject(new Error(`seed ${seed}: ${cause}`, { cause })),
        );
        total.changes += changes;
        total.laps += laps;
      }
      expect(total.changes).toBeGreaterThan(150);
      expect(total.laps).toBeGreaterThan(80);
    },
  );
});
