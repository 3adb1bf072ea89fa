import { expect, test } from "bun:test";
import { join } from "node:path";
import { addToSequence } from "../../../../src/partition/batch/batch-layout.ts";
import { NO_OFFSET, type ProducerSnapshot, ProducerState } from "../../../../src/partition/producer-state.ts";
import { PRODUCER_ENTRY_BYTES } from "../../../../src/partition/producers/producer-table.ts";
import { decodePlain, encodePlain } from "../../support/checkpoints.ts";
import { makeClientState } from "../../support/client-state.ts";
import { ManualClock } from "../../support/manual-clock.ts";
import { newProducerEntry } from "../../support/producer-snapshots.ts";
import { SeededRandom } from "../../support/seeded-random.ts";
import { tableCrc32c } from "../../support/table-crc32c.ts";

/** The table beside a map of plain objects. */
class Twins {
  readonly random: SeededRandom;
  readonly memory = { budget: makeClientState(new ManualClock()).budgets.producers, minute: 0xffff - 20 };
  readonly model = new Map<number, { entry: ProducerSnapshot; owner: number; minute: number }>();
  state = new ProducerState();
  offset = 0;

  constructor(seed: number) {
    this.random = new SeededRandom(seed);
    this.state.chargeTo(this.memory);
  }

  write(producerId: number): void {
    const { random, state } = this;
    const known = this.model.get(producerId);
    const before = known?.entry ?? newProducerEntry(producerId, 0);
    const epoch = before.epoch + Number(random.chance(3));
    const batches = epoch === before.epoch ? before.batches : [];
    const next = addToSequence(batches.at(-1)?.lastSequence ?? 0x7fffffff - 6, 1);
    const firstSequence = random.chance(3) ? random.nextInt(2 ** 31) : next;
    const maxTimestampMs = random.chance(5) ? random.pick([-1, 0, 2 ** 31, 2 ** 53 - 1, 1 - 2 ** 53]) : 1.7e12 + random.nextInt(2 ** 31);
    this.offset += random.chance(1) ? random.pick([2 ** 31 - 9, 2 ** 32, 2 ** 40]) : 4;
    const batch = { firstSequence, lastSequence: addToSequence(firstSequence, 3), lastOffset: this.offset, maxTimestampMs };
    const [lastUsedMs, owner] = [random.nextInt(2 ** 31), 1 + random.nextInt(3)];
    expect(state.record(producerId, epoch, batch, lastUsedMs, owner)).toBe(known === undefined);
    let entry = { ...before, epoch, lastUsedMs, lastTimestampMs: maxTimestampMs, batches: [...batches, batch].slice(-5) };
    if (random.chance(5) && state.beginTransaction(producerId, this.offset)) entry = { ...entry, transactionFirstOffset: this.offset };
    else if (random.chance(20)) {
      expect(state.endTransaction(producerId, 7)).toBe(entry.transactionFirstOffset);
      entry = { ...entry, transactionFirstOffset: NO_OFFSET, coordinatorEpoch: 7 };
    }
    this.model.set(producerId, { entry, owner: known?.owner ?? owner, minute: this.memory.minute });
  }

  forget(): void {
    const [minutes, spared] = [this.random.nextInt(6), this.random.nextInt(6)];
    this.state.forgetIdle(minutes, (owner) => owner !== spared);
    for (const [producerId, { entry, owner, minute }] of this.model) {
      const isIdle = minutes === 0 || this.memory.minute - minute > minutes;
      if (isIdle && owner !== spared && entry.transactionFirstOffset === NO_OFFSET) this.model.delete(producerId);
    }
  }

  reopen(): void {
    const bytes = encodePlain({ endOffset: 1, leaderEpochs: [], producers: this.state.entries(), aborted: [] }, tableCrc32c);
    expect(decodePlain(bytes, tableCrc32c).producers).toEqual([...this.state.entries()]);
    this.state.chargeTo(undefined);
    expect([this.memory.budget.bytes, ...this.memory.budget.bytesByOwner.subarray(0, 4)]).toEqual([0, 0, 0, 0, 0]);
    this.state = new ProducerState();
    for (const snapshot of decodePlain(bytes, tableCrc32c).producers) this.state.restore(snapshot);
    this.state.chargeTo(this.memory);
    for (const known of this.model.values()) Object.assign(known, { owner: 0, minute: this.memory.minute });
  }

  compare(): void {
    const entries = Array.from(this.model.values(), ({ entry }) => entry);
    const copy = this.state.copyEntries();
    expect(Array.from({ length: copy.length }, (_, index) => copy.get(index))).toEqual(entries);
    expect(this.state.batchCount).toBe(entries.flatMap(({ batches }) => batches).length);
    expect(this.memory.budget.items).toBe(entries.length);
    const retried = entries.flatMap(({ producerId, epoch: producerEpoch, batches }) =>
      batches.map(({ firstSequence: baseSequence, lastSequence }) =>
        this.state.check({ producerId, producerEpoch, baseSequence, lastSequence, isTransactional: false }),
      ),
    );
    expect(retried.map((verdict) => verdict.kind === "duplicate" && verdict.lastOffset)).toEqual(
      entries.flatMap(({ batches }) => batches.map(({ lastOffset }) => lastOffset)),
    );
  }
}

for (let seed = 1; seed <= 12; seed++) {
  test(`the table agrees with plain objects through growth, removal and checkpoints, seed ${seed}`, () => {
    const twins = new Twins(seed);
    const { random } = twins;
    const [idCount, idStep] = [[5, 40, 700][seed % 3]!, [1, 2 ** 32, 2 ** 40 + 1, 1_000][seed % 4]!];
    for (let round = 0; round < 40; round++) {
      for (let left = random.nextInt(200); left > 0; left--) twins.write(random.nextInt(idCount) * idStep);
      twins.memory.minute += random.nextInt(3);
      if (random.chance(30)) twins.forget();
      if (random.chance(10)) twins.reopen();
      twins.compare();
    }
  });
}

for (const [partitions, producers] of [
  [1_000, 40],
  [300, 130],
  [1, 40_000],
] as const) {
  test(`an entry with five batches takes at most 160 bytes, with ${producers} in a partition`, async () => {
    const child = Bun.spawn([process.execPath, join(import.meta.dir, "fill-producers.ts"), `${partitions}`, `${producers}`]);
    const entryBytes = await new Response(child.stdout).json();
    expect(entryBytes).toBeWithin(PRODUCER_ENTRY_BYTES * 0.8, 160);
  });
}
