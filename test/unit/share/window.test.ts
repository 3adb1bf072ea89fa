/** The window against a plain array of offsets, over random histories with lost writes, retention and new owners. */
import { expect, test } from "bun:test";
import { DeliveryState, type StateChange } from "../../../src/coordinator/share-state-port.ts";
import { acquire } from "../../../src/share/acquisition.ts";
import type { Batch } from "../../../src/share/batch-reader.ts";
import { DeferredRecords } from "../../../src/share/deferred-records.ts";
import { StoredRanges } from "../../../src/share/state/stored-ranges.ts";
import { type Acknowledgement, AcknowledgeType, Window, type WindowRules } from "../../../src/share/window.ts";
import { SeededRandom } from "../support/seeded-random.ts";

const { AVAILABLE, ACQUIRED, ACKNOWLEDGED, ARCHIVING, ARCHIVED } = DeliveryState;
const { ACCEPT, RELEASE, REJECT, RENEW } = AcknowledgeType;
const END = 150;
const LOCK_MS = 20;
const BYTES = { sizeBytes: 10, tryCopy: () => true, load: async () => {}, release: () => {} };
const MEMBERS = ["a", "b", "c"];

interface Cell {
  state: DeliveryState;
  count: number;
  /** The first write that has this state. 0: it is stored. */
  write: number;
  member?: string;
  deadlineMs?: number;
}

const isFinished = ({ state }: Cell) => state === ACKNOWLEDGED || state === ARCHIVED;

class History {
  readonly random: SeededRandom;
  readonly rules: WindowRules;
  readonly hasLetters: boolean;
  readonly batches: Batch[] = [];
  readonly dueMs: number[];
  readonly stored = new StoredRanges();
  readonly ofBroker = { count: 0 };
  deferred = new DeferredRecords(this.ofBroker);
  cells: Cell[] = [];
  window!: Window;
  open: { number: number; change: StateChange }[] = [];
  nextWrite = 1;
  nowMs = 0;
  logStart = 0;

  constructor(seed: number) {
    const random = new SeededRandom(seed);
    this.random = random;
    this.rules = { maxLocks: 10 + random.nextInt(30), deliveryLimit: 2 + random.nextInt(5), isDelayed: random.chance(40) };
    this.hasLetters = random.chance(50);
    for (let baseOffset = 0; baseOffset < END;) {
      const lastOffset = Math.min(END - 1, baseOffset + random.nextInt(8));
      const bytes = random.chance(15) ? undefined : BYTES;
      const batch = { baseOffset, lastOffset, maxTimestampMs: 0, bytes };
      for (; baseOffset <= lastOffset; baseOffset++) this.batches.push(batch);
    }
    this.dueMs = this.batches.map(() => (this.rules.isDelayed && random.chance(50) ? random.nextInt(200) : 0));
    this.stored.merge(0, []);
    this.load();
  }

  get start(): number {
    const index = this.cells.findIndex((cell, offset) => offset >= this.logStart && !(isFinished(cell) && cell.write === 0));
    return index < 0 ? END : index;
  }

  /** A new owner. What was answered as stored must be stored, and nothing else may count as finished. */
  load(): void {
    const { startOffset } = this.stored;
    const ranges = this.stored.list();
    const cells = this.batches.map((_, offset): Cell => {
      const range = ranges.find(({ firstOffset, lastOffset }) => firstOffset <= offset && offset <= lastOffset);
      return { state: offset < startOffset ? ARCHIVED : (range?.state ?? AVAILABLE), count: range?.deliveryCount ?? 0, write: 0 };
    });
    this.cells.forEach((old, offset) => {
      if (offset < this.logStart) return;
      if (old.write === 0 || !isFinished(old)) expect(isFinished(cells[offset]!)).toBe(isFinished(old));
      if (old.write === 0 && old.state === AVAILABLE) expect(cells[offset]!.count).toBe(old.count);
    });
    this.cells = cells;
    this.open = [];
    this.nextWrite = 1;
    this.deferred.dropBelow(END);
    const host = { rules: this.rules, hasDeadLetters: () => this.hasLetters, count: () => {} };
    this.window = new Window(host, this.deferred, { startOffset, ranges });
    this.window.raiseStart(this.logStart);
  }

  set(cell: Cell, state: DeliveryState): void {
    Object.assign(cell, { state, write: this.nextWrite });
  }

  giveBack(cell: Cell): void {
    this.set(cell, cell.count < this.rules.deliveryLimit ? AVAILABLE : this.hasLetters ? ARCHIVING : ARCHIVED);
  }

  readAhead(): void {
    const { window } = this;
    window.admitDue(this.nowMs);
    while (window.nextUnread < END && window.hasRoom) {
      const offset = window.nextUnread;
      if (this.batches[offset]!.bytes !== undefined) window.schedule(this.dueMs[offset]!, this.nowMs);
      else {
        window.pass(offset, offset);
        this.set(this.cells[offset]!, ARCHIVED);
      }
    }
  }

  fetch(memberId: string): void {
    const { window, random, rules, cells, start } = this;
    if (rules.isDelayed) this.readAhead();
    const limits = { records: 1 + random.nextInt(12), bytes: random.nextInt(40), isRecordLimit: random.chance(50) };
    const tryGet = (offset: number) => {
      const batch = this.batches[offset]!;
      // The window passes such a batch as far as it is unread.
      for (let at = offset; batch.bytes === undefined && at <= Math.min(batch.lastOffset, window.lastUnread); at++)
        this.set(cells[at]!, ARCHIVED);
      return batch;
    };
    const lock = { memberId, deadlineMs: this.nowMs + LOCK_MS, recordCount: 0 };
    const source = { window, batches: { tryGet, endOffset: END }, deliveryLimit: rules.deliveryLimit, load: () => {} };
    const delivery = acquire(source, { ...limits, isUnused: true, batchSize: 5 }, lock, this.nowMs);
    const touched = new Set<Batch>();
    for (const { firstOffset, lastOffset, deliveryCount } of delivery?.acquired ?? []) {
      for (let offset = firstOffset; offset <= lastOffset; offset++) {
        const cell = cells[offset]!;
        const batch = this.batches[offset]!;
        expect([cell.state, cell.write, cell.count + 1]).toEqual([AVAILABLE, 0, deliveryCount]);
        expect(offset >= start && batch.bytes !== undefined && this.dueMs[offset]! <= this.nowMs).toBeTrue();
        if (!rules.isDelayed && deliveryCount === 1)
          expect(limits.isRecordLimit ? offset : batch.baseOffset).toBeLessThan(start + rules.maxLocks);
        if (deliveryCount === rules.deliveryLimit && deliveryCount > 2) expect(lock.recordCount).toBe(1);
        Object.assign(cell, { state: ACQUIRED, count: deliveryCount, member: memberId, deadlineMs: lock.deadlineMs });
        touched.add(batch);
      }
    }
    expect(delivery?.sizeBytes ?? 0).toBe(10 * touched.size);
    expect(10 * touched.size).toBeLessThanOrEqual(Math.max(10, limits.bytes));
    if (limits.isRecordLimit) expect(lock.recordCount).toBeLessThanOrEqual(limits.records);
  }

  acknowledge(memberId: string): void {
    const { random, cells, start } = this;
    const holds = (cell: Cell | undefined) => cell?.state === ACQUIRED && cell.member === memberId;
    const acks: Acknowledgement[] = [];
    const types = new Map<number, number>();
    for (let offset = 0, type = 0; offset < END + 2; offset++) {
      if (holds(cells[offset]) ? random.chance(20) : !random.chance(0.1)) continue;
      if (random.chance(40)) type = random.nextInt(5);
      const last = acks.at(-1);
      const firstOffset = last?.lastOffset === offset - 1 && last.type === type ? acks.pop()!.firstOffset : offset;
      acks.push({ firstOffset, lastOffset: offset, type });
      if (offset >= start) types.set(offset, type);
    }
    const result = this.window.acknowledge(memberId, acks, this.nowMs + LOCK_MS);
    expect(typeof result).toBe(types.keys().every((offset) => holds(cells[offset])) ? "number" : "string");
    if (typeof result === "string") return;
    expect(result).toBe(types.values().some((type) => type !== RENEW) ? this.nextWrite : 0);
    for (const [offset, type] of types) {
      const cell = cells[offset]!;
      if (type === RENEW) cell.deadlineMs = this.nowMs + LOCK_MS;
      else if (type === RELEASE) this.giveBack(cell);
      else this.set(cell, type === ACCEPT ? ACKNOWLEDGED : type === REJECT && this.hasLetters ? ARCHIVING : ARCHIVED);
    }
  }

  /** Any open write, in any order. One that fails may have been stored. */
  endWrite(): void {
    const [write] = this.open.splice(this.random.nextInt(this.open.length), 1);
    if (write === undefined || this.random.chance(10)) return;
    this.stored.merge(write.change.startOffset, write.change.ranges);
    if (this.random.chance(10)) return;
    this.window.noteStored(write.number);
    for (const cell of this.cells) if (cell.write <= write.number) cell.write = 0;
  }

  sendLetter(): void {
    const letter = this.window.takeDeadLetter();
    if (letter === undefined) return;
    this.window.finishDeadLetter(letter.range);
    for (const cell of this.cells.slice(letter.range.firstOffset, letter.range.lastOffset + 1)) {
      expect([cell.state, cell.write]).toEqual([ARCHIVING, 0]);
      this.set(cell, ARCHIVED);
    }
  }

  step(): void {
    const { random, window } = this;
    const member = MEMBERS[random.nextInt(MEMBERS.length)]!;
    const held = this.cells.filter(({ state }) => state === ACQUIRED);
    const dice = random.nextInt(200);
    if (dice < 45) this.fetch(member);
    else if (dice < 85) this.acknowledge(member);
    else if (dice < 115) {
      this.open.push(window.takeChange());
      this.nextWrite += 1;
    } else if (dice < 155) this.endWrite();
    else if (dice < 175) this.sendLetter();
    else if (dice < 193) {
      this.nowMs += random.nextInt(15);
      window.expire(this.nowMs);
      for (const cell of held) if (cell.deadlineMs! <= this.nowMs) this.giveBack(cell);
    } else if (dice < 197) {
      window.abandon(member);
      for (const cell of held) if (cell.member === member) this.giveBack(cell);
    } else if (dice < 198) {
      this.logStart = Math.min(END, Math.max(this.logStart, this.start + random.nextInt(10) - 3));
      window.raiseStart(this.logStart);
    } else this.load();
  }
}

test("random histories agree with a plain array of offsets, and end with every record finished", () => {
  for (let seed = 1; seed <= 60; seed++) {
    const history = new History(seed);
    for (let step = 0; history.stored.startOffset < END; step++) {
      history.step();
      const { window, start } = history;
      if (window.startOffset !== start || step > 20_000)
        throw new Error(`seed ${seed}, step ${step}: start ${window.startOffset} for ${start}`);
    }
    history.load();
    expect(history.ofBroker.count).toBe(0);
  }
});

test("an acknowledgement that ends before it begins is refused, so no offset is acknowledged twice", () => {
  const host = { rules: { maxLocks: 10, deliveryLimit: 5, isDelayed: false }, hasDeadLetters: () => false, count: () => {} };
  const window = new Window(host, new DeferredRecords({ count: 0 }), { startOffset: 0, ranges: [] });
  window.acquire(0, 4, { memberId: "a", deadlineMs: LOCK_MS, recordCount: 0 });
  const accepted = { firstOffset: 2, lastOffset: 2, type: ACCEPT };
  const backwards = { firstOffset: 3, lastOffset: 1, type: RELEASE };
  expect(window.acknowledge("a", [accepted, backwards, { ...accepted, type: RELEASE }], 0)).toBe("not-acquired");
  expect(window.hasNews).toBe(false);
});
