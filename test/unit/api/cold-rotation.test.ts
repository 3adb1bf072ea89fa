/** Which cold partitions an answer has, and which are announced. */
import { expect, test } from "bun:test";
import { beginInRotation, findColdRotation } from "../../../src/api/fetch/cold-rotation.ts";
import type { ConnectionView } from "../../../src/api/handler.ts";
import type { Readiness } from "../../../src/storage/types.ts";
import { ManualClock } from "../support/manual-clock.ts";

function connect() {
  const clock = new ManualClock();
  const connection = {} as ConnectionView;
  expect([findColdRotation(connection, clock), findColdRotation(connection, clock)]).toEqual([undefined, undefined]);
  /** An answer has room for two partitions, and the client waits for `minCount`. Returns the groups that were read side by side. */
  const fetch = async (states: Readiness[], { hasRoom = true, minCount = 1 } = {}) => {
    const [groups, announced]: [number[][], number[]] = [[], []];
    const cold = states.map((_, partition) => {
      const announceRead = (): void => {
        announced.push(partition);
        if (hasRoom && states[partition] === "absent") states[partition] = "coming";
      };
      return {
        partition,
        log: { getReadiness: () => states[partition]!, announceRead, findWalWindow: () => undefined, findUploadSlot: () => undefined },
        target: { maxBytes: 1 },
        fromOffset: 0,
        seenEnd: 1,
      };
    });
    await findColdRotation(connection, clock)!.read({
      cold,
      shareBytes: 1,
      hasEnough: () => groups.flat().length >= minCount,
      read: async (reads) => {
        if (reads.length > 0) groups.push(reads.splice(0, 2).map(({ partition }) => partition));
      },
    });
    return { groups, announced };
  };
  return { clock, fetch };
}

test("an answer has what is at hand, wherever the request lists it, and waits for nothing else", async () => {
  expect(await connect().fetch(["absent", "coming", "ready", "absent", "ready", "ready"])).toEqual({
    groups: [[2, 4]],
    announced: [0, 1, 3, 5],
  });
});

test("a partition whose read-ahead has failed is read at once", async () => {
  expect((await connect().fetch(["coming", "failed", "ready"])).groups).toEqual([[1, 2]]);
});

test("with nothing at hand an answer waits for the first partition alone, and 64 are announced", async () => {
  const { groups, announced } = await connect().fetch(Array(100).fill("absent"));
  expect([groups, announced]).toEqual([[[0]], [...Array(64).keys()]]);
});

test("an answer below the client's minimum waits for more partitions", async () => {
  expect((await connect().fetch(["absent", "absent", "absent", "ready"], { minCount: 3 })).groups).toEqual([[3], [0], [1, 2]]);
});

test("without room to read ahead, partitions are read side by side", async () => {
  expect((await connect().fetch(["absent", "absent", "absent"], { hasRoom: false })).groups).toEqual([[0, 1]]);
});

test("the first partition does not starve while others always have records", async () => {
  const { clock, fetch } = connect();
  const listRead = async () => (await fetch(["absent", "ready"], { hasRoom: false })).groups.flat();
  expect(await listRead()).toEqual([1]);
  await clock.advance(500);
  expect([await listRead(), await listRead()]).toEqual([[1, 0], [1]]);
});

test("reads that wait for the store also begin in short turns", async () => {
  const clock = new ManualClock();
  const begun: number[] = [];
  const beginSlowly = (read: number): Promise<void> => {
    begun.push(read);
    clock.standStill(1);
    return new Promise(() => {});
  };
  void beginInRotation([0, 1, 2, 3], beginSlowly, clock);
  for (let before = 1; before < 4; before = begun.length) {
    await clock.endTurn();
    expect(begun.length - before).toBeLessThanOrEqual(1);
  }
});
