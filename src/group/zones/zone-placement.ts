/**
 * Deals the items of a finished assignment out again, so that members get those of their own zone. Pure, and linear in items and members.
 * An item is a partition, the equal partition numbers of several topics, or a task. In the order of importance:
 *
 * 1. The balance stays. Each member keeps its count, except that two members whose counts differ by one may exchange them.
 * 2. As many items as possible go to a member of their zone.
 * 3. An item stays with the member that had it before.
 *
 * An item that several members hold keeps that many holders. Then 2 holds only nearly.
 */
import { assert } from "../../base/assert.ts";

/** Undefined: not known. It matches no zone, and not itself. */
export type Zone = string | undefined;

export interface Item {
  /** Of the owners of its partitions. The item belongs to the most frequent one. */
  readonly zones: readonly Zone[];
}

export interface Holder<I extends Item> {
  readonly zone: Zone;
  /** What the assignor has given it. */
  readonly items: readonly I[];
  /** What it had in the target before. Items that no holder has now are ignored. */
  readonly before: readonly I[];
  /** It gets at least so many: the length of `items`, or one less. */
  readonly least: number;
  /** It may get one more than `least`. */
  readonly takesExtra: boolean;
}

/** The items of each holder. Undefined unless more partitions are in their member's zone than in the given assignment. */
export function placeInZones<I extends Item>(holders: readonly Holder<I>[]): I[][] | undefined {
  if (holders.every(({ zone }) => zone === undefined)) return undefined;
  const deal = new Deal(holders);
  const placed = deal.run();
  if (placed === undefined) return undefined;
  const gain = holders.reduce((sum, { zone, items }, index) => sum + countLocal(placed[index]!, zone) - countLocal(items, zone), 0);
  return gain > 0 ? placed : undefined;
}

function countLocal(items: readonly Item[], zone: Zone): number {
  let count = 0;
  if (zone !== undefined) for (const { zones } of items) for (const each of zones) if (each === zone) count += 1;
  return count;
}

/** The first of the most frequent ones. */
export function findHome({ zones }: Item): Zone {
  if (zones.length === 1) return zones[0];
  const counts = new Map<string, number>();
  for (const zone of zones) if (zone !== undefined) counts.set(zone, (counts.get(zone) ?? 0) + 1);
  let home: Zone;
  for (const [zone, count] of counts) if (home === undefined || count > counts.get(home)!) home = zone;
  return home;
}

/** The members and items of one zone. Members without a zone have an area of their own, and so have items without one. */
interface Area<I extends Item> {
  readonly seats: Seat<I>[];
  readonly lots: Lot<I>[];
  /** Its items, each counted once for each holder. */
  supply: number;
  /** How many more items of other areas its members must take. */
  imports: number;
  /** How many more of its items must go to other areas. */
  exports: number;
}

interface Lot<I extends Item> {
  readonly item: I;
  readonly area: Area<I>;
  /** How many more holders it takes. */
  free: number;
}

interface Seat<I extends Item> {
  readonly holder: Holder<I>;
  readonly area: Area<I>;
  readonly before: readonly Lot<I>[];
  readonly lots: Set<Lot<I>>;
  quota: number;
}

const NO_ZONE_SEATS = Symbol("members without a zone");
const NO_ZONE_LOTS = Symbol("items without a zone");

class Deal<I extends Item> {
  readonly #areas = new Map<string | symbol, Area<I>>();
  readonly #lots = new Map<I, Lot<I>>();
  readonly #seats: Seat<I>[];

  constructor(holders: readonly Holder<I>[]) {
    for (const { items } of holders) {
      for (const item of items) {
        const lot = this.#lots.get(item) ?? this.#addLot(item);
        lot.free += 1;
        lot.area.supply += 1;
      }
    }
    this.#seats = holders.map((holder) => {
      const area = this.#getArea(holder.zone ?? NO_ZONE_SEATS);
      const before = holder.before.flatMap((item) => this.#lots.get(item) ?? []);
      const seat: Seat<I> = { holder, area, before, lots: new Set(), quota: holder.least };
      area.seats.push(seat);
      return seat;
    });
  }

  /** Undefined if an item with several holders finds no place. */
  run(): I[][] | undefined {
    this.#giveExtras();
    this.#keepBefore();
    for (const { seats, lots } of this.#areas.values()) fill(seats, lots);
    const left = [...this.#lots.values()].filter(({ free }) => free > 0);
    fill(this.#seats, left);
    for (const lot of left) while (lot.free > 0) if (!this.#makeRoom(lot)) return undefined;
    return this.#seats.map(({ lots }) => Array.from(lots, ({ item }) => item));
  }

  #getArea(key: string | symbol): Area<I> {
    return this.#areas.getOrInsertComputed(key, () => ({ seats: [], lots: [], supply: 0, imports: 0, exports: 0 }));
  }

  #addLot(item: I): Lot<I> {
    const lot = { item, area: this.#getArea(findHome(item) ?? NO_ZONE_LOTS), free: 0 };
    lot.area.lots.push(lot);
    this.#lots.set(item, lot);
    return lot;
  }

  /** Extras go first to zones that have more items than their members take, and there to members that had an extra. */
  #giveExtras(): void {
    let extras = this.#seats.reduce((sum, { holder }) => sum + holder.items.length - holder.least, 0);
    for (const area of this.#areas.values()) area.exports = area.supply - countRoom(area);
    const helps = ({ area, quota }: Seat<I>): boolean => area.exports > 0 && quota < area.lots.length;
    const hadExtra = ({ before, quota }: Seat<I>): boolean => before.length > quota;
    const hadLocalExtra = ({ before, area, quota }: Seat<I>): boolean => before.filter((lot) => lot.area === area).length > quota;
    const turns: ((seat: Seat<I>) => boolean)[] = [
      (seat) => helps(seat) && hadLocalExtra(seat),
      (seat) => helps(seat) && hadExtra(seat),
      helps,
      hadExtra,
      () => true,
    ];
    for (const isNext of turns) {
      for (const seat of this.#seats) {
        if (extras === 0 || !seat.holder.takesExtra || seat.quota > seat.holder.least || !isNext(seat)) continue;
        seat.quota += 1;
        seat.area.exports -= 1;
        extras -= 1;
      }
    }
    assert(extras === 0, "a member has an extra item that it may not take");
    for (const area of this.#areas.values()) {
      const local = Math.min(area.supply, countRoom(area));
      area.exports = area.supply - local;
      area.imports = area.seats.reduce((sum, { quota }) => sum + quota, 0) - local;
    }
  }

  /** An item of another zone is kept only if its zone has too many, and the member's zone too few. */
  #keepBefore(): void {
    for (const seat of this.#seats) for (const lot of seat.before) if (lot.area === seat.area) take(seat, lot);
    for (const seat of this.#seats) {
      for (const lot of seat.before) {
        if (lot.area === seat.area || seat.area.imports === 0 || lot.area.exports === 0 || !take(seat, lot)) continue;
        seat.area.imports -= 1;
        lot.area.exports -= 1;
      }
    }
  }

  /** Every member with room has the item already. Another member takes it, and passes one of its own on, if possible a foreign one. */
  #makeRoom(lot: Lot<I>): boolean {
    const roomy = this.#seats.find(({ lots, quota }) => lots.size < quota);
    assert(roomy !== undefined, "there are more items than quotas");
    for (const mayBeLocal of [false, true]) {
      for (const seat of this.#seats) {
        if (seat.lots.has(lot)) continue;
        const passed = seat.lots.values().find((other) => !roomy.lots.has(other) && (mayBeLocal || other.area !== seat.area));
        if (passed === undefined) continue;
        seat.lots.delete(passed);
        roomy.lots.add(passed);
        return take(seat, lot);
      }
    }
    return false;
  }
}

/** For the area's own items. A member holds each at most once. */
function countRoom<I extends Item>({ seats, lots }: Area<I>): number {
  return seats.reduce((sum, { quota }) => sum + Math.min(quota, lots.length), 0);
}

/** Round by round, so that each topic's partitions go to many members. */
function fill<I extends Item>(seats: readonly Seat<I>[], lots: readonly Lot<I>[]): void {
  const line = seats.filter((seat) => seat.lots.size < seat.quota);
  let next = 0;
  for (const lot of lots) {
    for (let tries = line.length - next; tries > 0 && lot.free > 0; tries--) {
      const seat = line[next++]!;
      take(seat, lot);
      if (seat.lots.size < seat.quota) line.push(seat);
    }
  }
}

function take<I extends Item>({ lots, quota }: Seat<I>, lot: Lot<I>): boolean {
  if (lot.free === 0 || lots.size >= quota || lots.has(lot)) return false;
  lot.free -= 1;
  lots.add(lot);
  return true;
}
