/**
 * Chooses the partitions that one round of the balancer moves to even out the load. The code does no I/O.
 *
 * A partition may move if its load is at most three quarters of the difference between the two brokers, in both the short-term and the
 * long-term average. For example, between equal brokers with 100 and 60 MB/s, a partition of up to 30 MB/s may move. So each move lowers
 * the sum of load² / capacity over all brokers, and a constant load cannot cause a cycle.
 *
 * A zone keeps the partitions that a topic needs there (`zone-spread.ts`), unless the source broker's utilization is above `FULL_USE`.
 * Partitions never leave their zone if the topic has a home zone (`weir.zone`), or if its producers stay in their zones. So a whole zone
 * may stay above the mean of the cluster. Each zone is therefore also planned by itself, against its own mean.
 */
import { FULL_USE } from "../../controller/placement/room.ts";
import { BATCH_PARTITIONS } from "../../partition/hand-over.ts";
import type { StreamId } from "../../storage/types.ts";
import { type Averages, IDLE_WORK, NO_WORK, type PartitionWork } from "../load/load-report.ts";
import type { Held, Holdings } from "./holdings.ts";
import { type Batch, formatUse } from "./round.ts";
import { areUneven, FINE_TOLERANCE, findMean, gapOf, isNewcomer, mayTake, TOLERANCE, type Usage, useOf } from "./usage.ts";
import type { ZoneSpread } from "./zone-spread.ts";

export interface LoadPlanInputs {
  readonly usages: readonly Usage[];
  readonly mean: Averages;
  readonly holdings: Holdings;
  readonly spread: ZoneSpread;
  /** For each broker that may give partitions away, by node id: its partitions that have traffic, and their load. */
  readonly busy: ReadonlyMap<number, readonly PartitionWork[]>;
  readonly isDue: (giver: Usage, taker: Usage) => boolean;
}

/**
 * The reason why the balancer moves no partitions away from an overloaded broker:
 * - "hot": `partition` alone keeps the broker above the cluster's mean load.
 * - "pinned": too much of its load is in partitions that may not move at all.
 * - "zone", "local", "spread": too much of its load must stay in its zone. The cause is, in this order, `weir.zone`, producers that write
 *   only within their zone, or the rule that a topic has partitions in every zone.
 * - "no-fit": each partition is too large or too small for a useful move.
 */
export interface Obstacle {
  readonly nodeId: number;
  readonly rule: "hot" | "pinned" | "zone" | "local" | "spread" | "no-fit";
  readonly partition?: StreamId;
}

export interface LoadPlan {
  readonly batches: readonly Batch[];
  readonly obstacles: readonly Obstacle[];
}

const FIT = 0.75;
/**
 * The maximum number of target brokers for one source broker in a round. The source hands over to one target after the other, and each
 * hand-over pauses its partitions.
 */
export const TAKERS_PER_GIVER = 4;
/** The amount by which a partition move may take a broker past its target utilization, as a fraction of the cluster's mean utilization. */
const OVERSHOOT = FINE_TOLERANCE / 2;
/** Partitions move only if together they carry at least this fraction of the source broker's load, because a move pauses them. */
const LEAST_SHARE = 0.005;
/**
 * A new broker receives load in steps, because its JIT-compiled code and caches are cold. In one round of the balancer, its utilization
 * rises by a third of the cluster's mean utilization, or by this value if that is more.
 */
const LEAST_STEP_USE = 0.05;

export interface Candidate extends Held, Averages {}

/** A broker during the planning of one round of the balancer. `work` is its load after the partition moves that are planned so far. */
interface Party {
  readonly usage: Usage;
  readonly capacity: number;
  readonly work: { short: number; long: number };
  /** The utilization at which the broker stops receiving partitions. */
  readonly goal: number;
  /** The number of partitions that the broker gains in this round, by topic id. */
  readonly gains: Map<string, number>;
}

export function planLoad(inputs: LoadPlanInputs): LoadPlan {
  const whole = planAmong(inputs);
  const involved = new Set(whole.batches.flatMap(({ fromNodeId, toNodeId }) => [fromNodeId, toNodeId]));
  const inZones = [...new Set([...inputs.holdings.listHomeZones(), ...inputs.spread.zones])].flatMap((zone) => {
    const usages = inputs.usages.filter((usage) => usage.zone === zone);
    // Skip a zone with brokers that already give or receive partitions in this round. Their reported load is out of date.
    if (usages.length < 2 || usages.some(({ nodeId }) => involved.has(nodeId))) return [];
    return planAmong({ ...inputs, usages, mean: findMean(usages) }).batches;
  });
  const obstacles = whole.obstacles.filter(({ nodeId }) => !inZones.some(({ fromNodeId }) => fromNodeId === nodeId));
  return { batches: [...whole.batches, ...inZones], obstacles };
}

function planAmong(inputs: LoadPlanInputs): LoadPlan {
  const { usages, mean, busy } = inputs;
  const parties = usages.map((usage) => makeParty(usage, mean));
  const givers = parties.filter(({ usage }) => busy.has(usage.nodeId)).sort((left, right) => useOf(right) - useOf(left));
  const batches: Batch[] = [];
  const obstacles: Obstacle[] = [];
  for (const giver of givers) {
    const takers = parties.filter(({ usage }) => usage !== giver.usage && mayTake(usage) && inputs.isDue(giver.usage, usage));
    if (findTaker(giver, takers, mean) === undefined && !isHot(giver.usage, mean)) continue;
    const candidates = listCandidates(inputs.holdings, giver.usage.nodeId, busy.get(giver.usage.nodeId)!);
    const given = give(inputs, giver, takers, candidates);
    batches.push(...given);
    if (given.length === 0) obstacles.push(findObstacle(inputs, giver.usage, candidates));
  }
  return { batches, obstacles };
}

function isHot({ hottest, capacity }: Usage, mean: Averages): boolean {
  return hottest.short > mean.short * capacity;
}

/**
 * Returns by how much a new broker's utilization may rise in one round of the balancer, while its JIT-compiled code and caches are cold.
 */
export function getStep(mean: Averages): number {
  return Math.max(mean.short / 3, LEAST_STEP_USE);
}

function makeParty(usage: Usage, mean: Averages): Party {
  const stepped = useOf(usage) + getStep(mean);
  const goal = isNewcomer(usage) && stepped < mean.short * (1 - TOLERANCE) ? stepped : mean.short;
  return { usage, capacity: usage.capacity, work: { ...usage.work }, goal, gains: new Map() };
}

/** Lists a broker's movable partitions with their load, the largest first. */
export function listCandidates(holdings: Holdings, nodeId: number, busy: readonly PartitionWork[]): Candidate[] {
  const known = new Map<string, Map<number, Averages>>();
  for (const work of busy) known.getOrInsertComputed(work.topicId, () => new Map()).set(work.partition, work);
  const weigh = ({ topicId, partition, leaderEpoch }: Held): Candidate => {
    const { short, long } = known.get(topicId)?.get(partition) ?? NO_WORK;
    return { topicId, partition, leaderEpoch, short: short + IDLE_WORK, long: long + IDLE_WORK };
  };
  return holdings
    .listMovable(nodeId, false)
    .map(weigh)
    .sort((left, right) => right.short - left.short || right.partition - left.partition);
}

function give(inputs: LoadPlanInputs, giver: Party, allTakers: readonly Party[], allCandidates: readonly Candidate[]): readonly Batch[] {
  const { mean, holdings, spread } = inputs;
  const batches: Batch[] = [];
  const floor = useOf(giver.usage) > mean.short ? mean.short : 0;
  let takers = allTakers;
  let candidates = allCandidates;
  let room = BATCH_PARTITIONS;
  for (let tries = 0; tries < TAKERS_PER_GIVER && room > 0 && useOf(giver) > floor; tries++) {
    const taker = findTaker(giver, takers, mean);
    if (taker === undefined) break;
    takers = takers.filter((other) => other !== taker);
    const why = describePair(giver, taker, mean);
    const allowed = candidates.filter(({ topicId }) => mayGo(inputs, topicId, giver.usage.zone, taker.usage.zone));
    const chosen = choose({ giver, taker, spread, floor, slack: OVERSHOOT * mean.short, room }, order(holdings, giver, taker, allowed));
    if (chosen.length === 0) continue;
    for (const candidate of chosen) shift(candidate, giver, taker, spread);
    const gone = new Set(chosen);
    candidates = candidates.filter((candidate) => !gone.has(candidate));
    room -= chosen.length;
    const partitions = chosen.map(({ topicId, partition, leaderEpoch }) => ({ topicId, partition, leaderEpoch }));
    const reason = isNewcomer(taker.usage) ? "join" : "load";
    batches.push({ fromNodeId: giver.usage.nodeId, toNodeId: taker.usage.nodeId, reason, why, partitions });
  }
  return batches;
}

function mayGo({ holdings, spread }: LoadPlanInputs, topicId: string, fromZone: string | undefined, toZone: string | undefined): boolean {
  return holdings.mayCross(topicId, fromZone, toZone) && (fromZone === toZone || !spread.isLocal(topicId, fromZone));
}

/**
 * Returns whether the receiving broker is still below its target utilization for this round of the balancer. A new broker that is almost at
 * its target counts as having no room, so that it is not topped up with tiny partitions.
 */
function hasRoom(taker: Party, mean: Averages): boolean {
  return useOf(taker) < taker.goal - (taker.goal < mean.short ? OVERSHOOT * mean.short : 0);
}

/** Returns the target broker with the lowest utilization. Among those that are nearly as low, one in the source broker's zone wins. */
function findTaker(giver: Party, takers: readonly Party[], mean: Averages): Party | undefined {
  const open = takers
    .filter((taker) => hasRoom(taker, mean) && areUneven(giver, taker, mean, FINE_TOLERANCE))
    .sort((left, right) => useOf(left) - useOf(right));
  const [lowest] = open;
  const isNear = (taker: Party): boolean => useOf(taker) - useOf(lowest!) <= TOLERANCE * mean.short;
  return open.find((taker) => taker.usage.zone === giver.usage.zone && isNear(taker)) ?? lowest;
}

/**
 * Orders the movable partitions so that each topic ends up spread over both brokers. The topic in which `giver` has the largest surplus of
 * partitions over `taker` comes first. Each partition that is placed in the order counts as moved, and so lowers its topic's surplus.
 */
function order(holdings: Holdings, giver: Party, taker: Party, bySize: readonly Candidate[]): readonly Candidate[] {
  const ratio = giver.capacity / taker.capacity;
  const wanted = (taker.goal - useOf(taker)) * taker.capacity;
  const countOf = ({ usage, gains }: Party, topicId: string): number =>
    holdings.countOfTopic(usage.nodeId, topicId) + (gains.get(topicId) ?? 0);
  const leads = new Map<string, number>();
  const byLead = Map.groupBy(isNewcomer(taker.usage) ? mix(bySize, giver.work.short / wanted) : bySize, ({ topicId }) => {
    const lead = leads.get(topicId) ?? countOf(giver, topicId) - ratio * countOf(taker, topicId);
    leads.set(topicId, lead - 1 - ratio);
    return Math.round(lead);
  });
  return [...byLead].sort(([left], [right]) => right - left).flatMap(([, candidates]) => candidates);
}

/**
 * Reorders a list of partitions that is sorted by load, so that every `stride`-th comes first. With a stride of 3, positions 2, 5, 8 and so
 * on (counted from 1) lead. A new broker then receives partitions of all sizes. If it got only the largest, it would have none small enough
 * to give when the next broker joins.
 */
function mix(bySize: readonly Candidate[], stride: number): readonly Candidate[] {
  const isSampled = (index: number): boolean => Math.round((index + 1) / stride) > Math.round(index / stride);
  return [...bySize.filter((_, index) => isSampled(index)), ...bySize.filter((_, index) => !isSampled(index))];
}

interface Pair {
  readonly giver: Party;
  readonly taker: Party;
  readonly spread: ZoneSpread;
  /** The utilization at which the source broker stops giving partitions. */
  readonly floor: number;
  readonly slack: number;
  /** The maximum number of partitions to choose. */
  readonly room: number;
}

function choose({ giver, taker, spread, floor, slack, room }: Pair, ordered: readonly Candidate[]): readonly Candidate[] {
  const from = { capacity: giver.capacity, work: { ...giver.work } };
  const to = { capacity: taker.capacity, work: { ...taker.work } };
  const chosen: Candidate[] = [];
  const chosenCounts = new Map<string, number>();
  const { zone } = giver.usage;
  // Returns true if the partition must stay in the giving broker's zone, so that its topic keeps partitions in every zone. The rule is
  // waived if that broker's utilization is above `FULL_USE`. It is never waived for an idle partition, because moving that would not
  // relieve the broker.
  const isNeeded = ({ topicId, short }: Candidate, giverUse: number, chosenCount: number): boolean =>
    zone !== taker.usage.zone && spread.countSpare(topicId, zone) <= chosenCount && (giverUse <= FULL_USE || short < 2 * IDLE_WORK);
  for (const candidate of ordered) {
    if (chosen.length === room || useOf(to) >= taker.goal || useOf(from) <= floor) break;
    const isTooMuch =
      useOf(to) + candidate.short / to.capacity > taker.goal + slack || useOf(from) - candidate.short / from.capacity < floor - slack;
    const chosenCount = chosenCounts.get(candidate.topicId) ?? 0;
    if (isTooMuch || !fits(candidate, from, to) || isNeeded(candidate, useOf(from), chosenCount)) continue;
    chosen.push(candidate);
    chosenCounts.set(candidate.topicId, chosenCount + 1);
    shiftWork(candidate, from, to);
  }
  const leastWork = LEAST_SHARE * giver.work.short;
  if (chosen.length === room || to.work.short - taker.work.short >= leastWork) return chosen;
  // The partitions chosen so far carry too little load to be worth moving. Any partition with enough load would take the giving or the
  // receiving broker past its target utilization. Move the smallest such partition anyway, because that still narrows the load gap between
  // the two brokers.
  const large = ordered.filter(
    (candidate) => candidate.short >= leastWork && fits(candidate, giver, taker) && !isNeeded(candidate, useOf(giver), 0),
  );
  return large.length === 0 ? [] : [large.reduce((least, candidate) => (candidate.short < least.short ? candidate : least))];
}

type Side = Pick<Party, "work" | "capacity">;

function fits({ short, long }: Averages, giver: Side, taker: Side): boolean {
  return short <= FIT * gapOf(giver, taker, "short") && long <= FIT * gapOf(giver, taker, "long");
}

function shiftWork({ short, long }: Averages, giver: Side, taker: Side): void {
  giver.work.short -= short;
  giver.work.long -= long;
  taker.work.short += short;
  taker.work.long += long;
}

function shift(candidate: Candidate, giver: Party, taker: Party, spread: ZoneSpread): void {
  const { topicId } = candidate;
  spread.noteMove(topicId, giver.usage.zone, taker.usage.zone);
  shiftWork(candidate, giver, taker);
  giver.gains.set(topicId, (giver.gains.get(topicId) ?? 0) - 1);
  taker.gains.set(topicId, (taker.gains.get(topicId) ?? 0) + 1);
}

function describePair(giver: Party, taker: Party, mean: Averages): string {
  const [from, to] = [giver.usage, taker.usage];
  const slow = from.marks.includes("slow") ? " is slow and" : "";
  const joined = isNewcomer(to) ? " has joined and" : "";
  const uses = `broker ${from.nodeId}${slow} has a use of ${formatUse(useOf(giver))}, broker ${to.nodeId}${joined} has ${formatUse(useOf(taker))}`;
  return `${uses}, and the mean is ${formatUse(mean.short)}`;
}

function findObstacle({ busy, mean, holdings, spread }: LoadPlanInputs, giver: Usage, candidates: readonly Candidate[]): Obstacle {
  const { nodeId, work, capacity, zone } = giver;
  const hot = busy.get(nodeId)?.find(({ short }) => short > mean.short * capacity);
  if (hot !== undefined) return { nodeId, rule: "hot", partition: { topicId: hot.topicId, partition: hot.partition } };
  const staysAbove = (movable: readonly Candidate[]): boolean =>
    movable.reduce((left, { short }) => left - short, work.short) > mean.short * capacity;
  if (staysAbove(candidates)) return { nodeId, rule: "pinned" };
  const homeless = candidates.filter(({ topicId }) => holdings.mayCross(topicId, zone, undefined));
  if (staysAbove(homeless)) return { nodeId, rule: "zone" };
  const free = homeless.filter(({ topicId }) => !spread.isLocal(topicId, zone));
  if (staysAbove(free)) return { nodeId, rule: "local" };
  const isHeldBack = useOf(giver) <= FULL_USE && staysAbove(free.filter(({ topicId }) => spread.countSpare(topicId, zone) > 0));
  return { nodeId, rule: isHeldBack ? "spread" : "no-fit" };
}
