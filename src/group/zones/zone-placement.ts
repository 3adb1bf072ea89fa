/**
 * Rearranges a finished group assignment, so that members get items from their own availability zone. An item is a partition, a set of
 * partitions with the same number in several topics, or a task. The code has no side effects, and takes time linear in the number of items
 * and members. Its goals are, most important first:
 *
 * 1. The balance stays. Each member keeps its number of items, except that two members may swap numbers that differ by one.
 * 2. As many items as possible go to a member in their zone.
 * 3. An item stays with the member that had it before.
 *
 * If an item is assigned to several members, it stays assigned to that many. Goal 2 is then met only approximately.
 */
import { assert } from "../../base/assert.ts";

/** An unknown zone is undefined. It matches no zone, not even another unknown one. */
export type Zone = string | undefined;

export interface Item {
  /** The availability zones of the leaders of the item's partitions. The item counts as being in the zone that occurs most often. */
  readonly zones: readonly Zone[];
}

export interface Holder<I extends Item> {
  readonly zone: Zone;
  /** The partitions or tasks that the assignor has given to this member, before zones are considered. */
  readonly items: readonly I[];
  /** The member's partitions or tasks in the previous target assignment. Those that are not being redistributed now are ignored. */
  readonly before: readonly I[];
  /** The minimum number of partitions or tasks that the member gets. It is the length of `items`, or one less. */
  readonly least: number;
  /** True if the member may get one item more than `least`. */
  readonly takesExtra: boolean;
}

/**
 * Redistributes the items (partitions or tasks) by zone, and returns those of each member. Returns undefined unless that puts more
 * partitions in their member's zone than the given assignment does.
 */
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

/**
 * An item is a task, or one or more partitions that are assigned together. Returns the zone that occurs most often among the item's zones.
 * In a tie, the first one wins.
 */
export function findHome({ zones }: Item): Zone {
  if (zones.length === 1) return zones[0];
  const counts = new Map<string, number>();
  for (const zone of zones) if (zone !== undefined) counts.set(zone, (counts.get(zone) ?? 0) + 1);
  let home: Zone;
  for (const [zone, count] of counts) if (home === undefined || count > counts.get(home)!) home = zone;
  return home;
}

/**
 * The members (`vacancies`) and the partitions or tasks (`lots`) of one availability zone. Members without a zone are put in an extra area,
 * and partitions or tasks without a zone in another.
 */
interface Area<I extends Item> {
  readonly vacancies: Vacancy<I>[];
  readonly lots: Lot<I>[];
  /** The number of partitions or tasks in the zone. One that is assigned to several members counts once for each. */
  supply: number;
  /** How many partitions or tasks from other zones must still be assigned to this zone's members. */
  imports: number;
  /** How many of this zone's partitions or tasks must still be assigned to members in other zones. */
  exports: number;
}

interface Lot<I extends Item> {
  readonly item: I;
  readonly area: Area<I>;
  /** The number of further members that the partition or task must be assigned to. */
  free: number;
}

interface Vacancy<I extends Item> {
  readonly holder: Holder<I>;
  readonly area: Area<I>;
  readonly before: readonly Lot<I>[];
  readonly lots: Set<Lot<I>>;
  quota: number;
}

const NO_ZONE_VACANCIES = Symbol("members without a zone");
const NO_ZONE_LOTS = Symbol("items without a zone");

class Deal<I extends Item> {
  readonly #areas = new Map<string | symbol, Area<I>>();
  readonly #lots = new Map<I, Lot<I>>();
  readonly #vacancies: Vacancy<I>[];

  constructor(holders: readonly Holder<I>[]) {
    for (const { items } of holders) {
      for (const item of items) {
        const lot = this.#lots.get(item) ?? this.#addLot(item);
        lot.free += 1;
        lot.area.supply += 1;
      }
    }
    this.#vacancies = holders.map((holder) => {
      const area = this.#getArea(holder.zone ?? NO_ZONE_VACANCIES);
      const before = holder.before.flatMap((item) => this.#lots.get(item) ?? []);
      const vacancy: Vacancy<I> = { holder, area, before, lots: new Set(), quota: holder.least };
      area.vacancies.push(vacancy);
      return vacancy;
    });
  }

  /** Returns the partitions or tasks of each member. Returns undefined if one that several members share cannot be placed. */
  run(): I[][] | undefined {
    this.#giveExtras();
    this.#keepBefore();
    for (const { vacancies, lots } of this.#areas.values()) fill(vacancies, lots);
    const left = [...this.#lots.values()].filter(({ free }) => free > 0);
    fill(this.#vacancies, left);
    for (const lot of left) while (lot.free > 0) if (!this.#makeRoom(lot)) return undefined;
    return this.#vacancies.map(({ lots }) => Array.from(lots, ({ item }) => item));
  }

  #getArea(key: string | symbol): Area<I> {
    return this.#areas.getOrInsertComputed(key, () => ({ vacancies: [], lots: [], supply: 0, imports: 0, exports: 0 }));
  }

  #addLot(item: I): Lot<I> {
    const lot = { item, area: this.#getArea(findHome(item) ?? NO_ZONE_LOTS), free: 0 };
    lot.area.lots.push(lot);
    this.#lots.set(item, lot);
    return lot;
  }

  /**
   * If the partitions or tasks do not divide evenly, decides which members get an extra one. It prefers members in zones that have more
   * partitions or tasks than their members can take. Among those, it prefers members that had an extra one before.
   */
  #giveExtras(): void {
    let extras = this.#vacancies.reduce((sum, { holder }) => sum + holder.items.length - holder.least, 0);
    for (const area of this.#areas.values()) area.exports = area.supply - countRoom(area);
    const helps = ({ area, quota }: Vacancy<I>): boolean => area.exports > 0 && quota < area.lots.length;
    const hadExtra = ({ before, quota }: Vacancy<I>): boolean => before.length > quota;
    const hadLocalExtra = ({ before, area, quota }: Vacancy<I>): boolean => before.filter((lot) => lot.area === area).length > quota;
    const turns: ((vacancy: Vacancy<I>) => boolean)[] = [
      (vacancy) => helps(vacancy) && hadLocalExtra(vacancy),
      (vacancy) => helps(vacancy) && hadExtra(vacancy),
      helps,
      hadExtra,
      () => true,
    ];
    for (const isNext of turns) {
      for (const vacancy of this.#vacancies) {
        if (extras === 0 || !vacancy.holder.takesExtra || vacancy.quota > vacancy.holder.least || !isNext(vacancy)) continue;
        vacancy.quota += 1;
        vacancy.area.exports -= 1;
        extras -= 1;
      }
    }
    assert(extras === 0, "a member has an extra item that it may not take");
    for (const area of this.#areas.values()) {
      const local = Math.min(area.supply, countRoom(area));
      area.exports = area.supply - local;
      area.imports = area.vacancies.reduce((sum, { quota }) => sum + quota, 0) - local;
    }
  }

  /**
   * Lets members keep their previous partitions or tasks. A member keeps one from another zone only if both zones are unbalanced. The other
   * zone must have more partitions or tasks than its members can take, and the member's zone too few.
   */
  #keepBefore(): void {
    for (const vacancy of this.#vacancies) for (const lot of vacancy.before) if (lot.area === vacancy.area) take(vacancy, lot);
    for (const vacancy of this.#vacancies) {
      for (const lot of vacancy.before) {
        if (lot.area === vacancy.area || vacancy.area.imports === 0 || lot.area.exports === 0 || !take(vacancy, lot)) continue;
        vacancy.area.imports -= 1;
        lot.area.exports -= 1;
      }
    }
  }

  /**
   * Places a shared partition by a swap. This is needed when the partition must go to one more member, but every member with room already
   * has it. A full member takes it instead, and gives one of its own partitions to a member with room. If possible, it gives away a
   * partition from outside its own zone. Returns false if no such swap exists.
   */
  #makeRoom(lot: Lot<I>): boolean {
    const roomy = this.#vacancies.find(({ lots, quota }) => lots.size < quota);
    assert(roomy !== undefined, "there are more items than quotas");
    for (const mayBeLocal of [false, true]) {
      for (const vacancy of this.#vacancies) {
        if (vacancy.lots.has(lot)) continue;
        const passed = vacancy.lots.values().find((other) => !roomy.lots.has(other) && (mayBeLocal || other.area !== vacancy.area));
        if (passed === undefined) continue;
        vacancy.lots.delete(passed);
        roomy.lots.add(passed);
        return take(vacancy, lot);
      }
    }
    return false;
  }
}

/**
 * Returns how many of a zone's partitions or tasks the members in that zone can take. A shared partition can go to several members, but to
 * each only once.
 */
function countRoom<I extends Item>({ vacancies, lots }: Area<I>): number {
  return vacancies.reduce((sum, { quota }) => sum + Math.min(quota, lots.length), 0);
}

/**
 * Hands out the partitions or tasks that still need members, round-robin to the members that have room. So each topic's partitions are
 * spread over many members.
 */
function fill<I extends Item>(vacancies: readonly Vacancy<I>[], lots: readonly Lot<I>[]): void {
  const queue = vacancies.filter((vacancy) => vacancy.lots.size < vacancy.quota);
  let next = 0;
  for (const lot of lots) {
    for (let tries = queue.length - next; tries > 0 && lot.free > 0; tries--) {
      const vacancy = queue[next++]!;
      take(vacancy, lot);
      if (vacancy.lots.size < vacancy.quota) queue.push(vacancy);
    }
  }
}

function take<I extends Item>({ lots, quota }: Vacancy<I>, lot: Lot<I>): boolean {
  if (lot.free === 0 || lots.size >= quota || lots.has(lot)) return false;
  lot.free -= 1;
  lots.add(lot);
  return true;
}
