import { expect, test } from "bun:test";
import type { ShardLog } from "../../../../src/coordinator/shard-log.ts";
import { TimerQueue } from "../../../../src/coordinator/timer-queue.ts";
import type { CheckedBatch } from "../../../../src/partition/batch/batch-validation.ts";
import { DecodeError } from "../../../../src/protocol/codec-error.ts";
import { type DecodedRecord, iterateRecords } from "../../../../src/protocol/records.ts";
import { encodeSnapshot, encodeUpdate, replayStateRecord } from "../../../../src/share/state/state-records.ts";
import { StateWriter } from "../../../../src/share/state/state-writer.ts";
import { StoredRanges } from "../../../../src/share/state/stored-ranges.ts";
import { nameState, StoredState } from "../../../../src/share/state/stored-state.ts";
import { SeededRandom } from "../../support/seeded-random.ts";
import { HOLDER, range, StateWorld } from "./state-world.ts";

function replay(records: Iterable<Pick<DecodedRecord, "key" | "value">>) {
  const states = new Map<string, StoredState>();
  for (const record of records) replayStateRecord(states, record);
  return new Map(
    states.entries().map(([name, { stateEpoch, holder, ranges }]) => [name, [stateEpoch, holder, ranges.startOffset, ranges.list()]]),
  );
}

test.each([2, 3])("the log has the whole state after every step of its rewrites (seed %d)", async (seed) => {
  // A record takes 15 ranges, so snapshots are continued by updates, and over several slices.
  const world = new StateWorld({ "message.max.bytes": "600" }, 2_048);
  const random = new SeededRandom(seed);
  const model = new Map<string, { readonly stateEpoch: number; readonly ranges: StoredRanges }>();
  let starts = 0;
  for (let step = 0; step < 500; step++) {
    const key = { ...world.key, partition: random.nextInt(2) };
    const name = nameState(key);
    const known = model.get(name);
    const draw = random.nextInt(100);
    if (known === undefined || draw === 0) {
      await world.port.initialize(key, step, -1);
      await world.read(HOLDER, key);
      model.set(name, { stateEpoch: step, ranges: new StoredRanges() });
    } else if (draw === 1) {
      await world.port.delete(key);
      model.delete(name);
    } else {
      const offset = random.nextInt(120);
      const change = { startOffset: random.nextInt(10), ranges: [range(offset, offset, 2, 1 + random.nextInt(3))] };
      expect(await world.port.write(key, HOLDER, await world.read(HOLDER, key), change)).toBe("done");
      known.ranges.merge(change.startOffset, change.ranges);
    }
    world.stream.committedEndOffset = world.stream.nextOffset;
    await world.api.clock.advance(step % 20 === 0 ? 1_000 : 1);
    const { trimmedTo, batches } = world.stream;
    starts = world.api.logger.names().filter((event) => event === "coordinator.rewritten").length;
    const kept = batches.filter(({ baseOffset }) => baseOffset >= trimmedTo).flatMap(({ bytes }) => [...iterateRecords(bytes, 0)]);
    const expected = model
      .entries()
      .map(([each, { stateEpoch, ranges }]) => [each, [stateEpoch, HOLDER, ranges.startOffset, ranges.list()]] as const);
    expect<unknown>(replay(kept)).toEqual(new Map(expected));
  }
  expect(starts).toBeGreaterThan(3);
  expect(world.stream.trimmedTo).toBeGreaterThan(0);
});

test("an update without a snapshot is ignored, and a record with an invalid range changes nothing", () => {
  const state = new StoredState(new StateWorld().key, { stateEpoch: 1, createdMs: 5 });
  const update = encodeUpdate(state, [range(1, 1, 2, 1)], false);
  const snapshot = encodeSnapshot(state, [], 5);
  expect(replay([update]).size).toBe(0);
  expect(replay([update, snapshot])).toEqual(replay([snapshot]));
  const states = new Map<string, StoredState>();
  replayStateRecord(states, snapshot);
  for (const wrong of [range(5, 4, 2, 1), range(-1, 4, 2, 1), range(4, 4, 1, 1), range(4, 4, 2, -1), range(4, 2 ** 60, 2, 1)]) {
    expect(() => replayStateRecord(states, encodeUpdate(state, [range(1, 1, 2, 1), wrong], false))).toThrow(DecodeError);
  }
  expect(states.get(nameState(state.key))?.ranges.length).toBe(0);
});

test("a snapshot does not overtake a gathered update of the version before it", async () => {
  const { key, api } = new StateWorld();
  const appended: CheckedBatch[] = [];
  const log = { pendingCount: 1, whenDurable: () => {}, append: (batches: CheckedBatch[]) => appended.push(...batches) };
  const [old, reset] = [1, 2].map((stateEpoch) => new StoredState(key, { stateEpoch, createdMs: stateEpoch })) as [
    StoredState,
    StoredState,
  ];
  const options = { ...api.services, timers: new TimerQueue(api.clock), writeTimeoutMs: 1_000, maxBatchBytes: () => 10_000 };
  const writer = new StateWriter(options, log as unknown as ShardLog, new Map([[nameState(key), reset]]));
  writer.addUpdate(old, [range(1, 1, 2, 1)], false);
  writer.addSnapshot(reset);
  void writer.commit();
  log.append([...writer.build([...writer.records()])]);
  await api.clock.endTurn();
  const records = appended.flatMap(({ bytes }) => [...iterateRecords(bytes, 0)]);
  expect({ records: records.length, state: replay(records) }).toEqual({ records: 3, state: replay([encodeSnapshot(reset, [], 0)]) });
});
