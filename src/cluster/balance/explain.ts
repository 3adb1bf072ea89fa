/** Explains for operators what the partition balancer sees, and why it moves nothing. Pure. */
import { listMarks, MARK_TEXTS } from "../../metadata/balance/marks.ts";
import { listServing } from "../../metadata/broker-status.ts";
import type { BrokerState } from "../../metadata/entities.ts";
import type { ClusterImage } from "../../metadata/image.ts";
import type { Hold as AnyHold, BalanceReport, BrokerBalance } from "../../protocol/balance-report.ts";
import type { StreamId } from "../../storage/types.ts";
import type { ClusterStats } from "../load/load-report.ts";
import type { Exile } from "./home-zones.ts";
import { isWorthMoving, type MoveDelay } from "./move-delay.ts";
import type { Obstacle } from "./plan-load.ts";
import { hasRoomForGaps, SPREAD_USE } from "./plan-spread.ts";
import { type Batch, formatUse } from "./round.ts";
import type { Situation } from "./situation.ts";
import type { Surveyed } from "./survey.ts";
import { areUneven, findMean, mayTake, TOLERANCE, type Usage, useOf } from "./usage.ts";

export type Hold = AnyHold<StreamId>;

export function describeLoads(
  image: ClusterImage,
  surveyed: readonly Surveyed[],
  { scaling }: ClusterStats,
): Omit<BalanceReport<StreamId>, "planner" | "patienceMs"> {
  const describe = (broker: BrokerState): BrokerBalance => {
    const report = surveyed.find(({ nodeId }) => nodeId === broker.nodeId);
    return {
      id: broker.nodeId,
      rack: broker.rack ?? null,
      partitions: image.countPartitionsOf(broker.walId),
      work: report?.work.short ?? null,
      capacity: report?.capacity ?? null,
      use: report === undefined ? null : useOf(report),
      longUse: report === undefined ? null : useOf(report, "long"),
      marks: listMarks(image, broker),
      isSaturated: report?.isSaturated ?? false,
    };
  };
  return {
    mode: surveyed.some(({ isBalanced }) => isBalanced) ? "load" : "off",
    meanUse: findMean(surveyed).short,
    clusterUse: scaling?.cluster.use ?? null,
    brokersWanted: scaling?.cluster.brokersWanted ?? null,
    brokers: listServing<BrokerState>(image).map(describe),
  };
}

const OBSTACLES: Readonly<Record<Obstacle["rule"], string>> = {
  hot: "one partition alone keeps it above the mean, and would do the same to any other broker",
  pinned: "its load is in partitions that are pinned, assigned to it, or those of coordinators",
  zone: "its load is in topics that weir.zone keeps in its zone, so that zone needs more brokers",
  local: "its load comes from producers that stay in its zone, so that zone needs more brokers",
  spread: "its zone needs its partitions, so that their topics are in every zone; they may leave above a use of 80 %",
  "no-fit": "each of its partitions is too large for the difference, or too small to matter",
};

export function explainObstacle({ nodeId, rule, partition }: Obstacle): Hold {
  return { rule, broker: nodeId, partition, message: `broker ${nodeId} gives up no partitions: ${OBSTACLES[rule]}` };
}

export function explainEmptyZone(image: ClusterImage, { zone, partitions }: Exile): Hold {
  const racks = [...new Set(listServing<BrokerState>(image).flatMap(({ rack }) => rack ?? []))].sort();
  const known = racks.length === 0 ? "no broker has a broker.rack" : `the zones are ${JSON.stringify(racks)}`;
  const why = racks.includes(zone) ? "its brokers are leaving, kept empty or faulty" : `no serving broker is in it; ${known}`;
  return { rule: "zone-empty", partition: toId(partitions[0]!), message: `${describeExile(zone, partitions.length)}: ${why}` };
}

/**
 * Some partitions may be outside the zone that their topic's `weir.zone` names. For each such zone, this explains why the balancer is not
 * moving them back now. `planned` has the moves that the balancer would make next if it had no delays.
 */
export function explainExiles(
  image: ClusterImage,
  { exiles, usages }: Situation,
  planned: readonly Batch[],
  getWaitMs: (zone: string) => number,
): readonly Hold[] {
  return exiles.flatMap((exile): Hold[] => {
    const { zone, isHeld, partitions } = exile;
    if (!isHeld) return [explainEmptyZone(image, exile)];
    const hold = (why: string): Hold[] => [
      { rule: "zone-away", partition: toId(partitions[0]!), message: `${describeExile(zone, partitions.length)}: ${why}` },
    ];
    const takers = usages.filter((taker) => taker.zone === zone && mayTake(taker));
    if (takers.length === 0) return hold("no broker of that zone receives from the balancer");
    const isPlanned = planned.some(({ reason, toNodeId }) => reason === "zone" && takers.some(({ nodeId }) => nodeId === toNodeId));
    if (!isPlanned) return hold("they are pinned or assigned, or wait for their leader or for other moves");
    return getWaitMs(zone) === 0 ? [] : hold(`they return in ${Math.ceil(getWaitMs(zone) / 1000)} s`);
  });
}

/**
 * Some topics may have too few partitions in a zone. For each such zone, this explains why the balancer is not moving partitions there now.
 * `planned` has the moves that the balancer would make next if it had no delays.
 */
export function explainGaps(situation: Situation, planned: readonly Batch[], getWaitMs: (zone: string) => number): readonly Hold[] {
  return [...situation.listGaps()].flatMap(([zone, { length }]): Hold[] => {
    const gap = `${length} ${length === 1 ? "topic has" : "topics have"} too few partitions in zone ${JSON.stringify(zone)}`;
    const hold = (why: string): Hold[] => [{ rule: "zone-gap", message: `${gap}: ${why}` }];
    const takers = situation.usages.filter((taker) => taker.zone === zone && hasRoomForGaps(taker));
    if (takers.length === 0) return hold(`no broker of that zone receives from the balancer and is below ${formatUse(SPREAD_USE)}`);
    const isPlanned = planned.some(({ reason, toNodeId }) => reason === "spread" && takers.some(({ nodeId }) => nodeId === toNodeId));
    if (!isPlanned) return hold("the others are pinned, assigned or too busy for that zone, or wait for other moves");
    return getWaitMs(zone) === 0 ? [] : hold(`partitions move there in about ${Math.ceil(getWaitMs(zone) / 1000)} s`);
  });
}

function describeExile(zone: string, count: number): string {
  return `${count} ${count === 1 ? "partition is" : "partitions are"} outside the weir.zone ${JSON.stringify(zone)}`;
}

function toId({ topicId, partition }: StreamId): StreamId {
  return { topicId, partition };
}

/** Returns a message for each overloaded broker whose partitions do not move yet, because the imbalance has not lasted long enough. */
export function explainDelays({ usages, mean }: Situation, moveDelay: MoveDelay, nowMs: number): readonly Hold[] {
  const takers = usages.filter(mayTake);
  return usages.flatMap((giver) => {
    const uneven = takers.filter((taker) => giver.isBalanced && isWorthMoving(giver, taker, mean, TOLERANCE));
    const waitMs = Math.min(...uneven.map((taker) => moveDelay.getWaitMs(giver, taker, nowMs) ?? moveDelay.patienceMs));
    if (uneven.length === 0 || waitMs === 0) return [];
    const uses = `broker ${giver.nodeId} has a use of ${formatUse(useOf(giver))}, and the mean is ${formatUse(mean.short)}`;
    return [
      { rule: "patience", broker: giver.nodeId, message: `${uses}; partitions move if that lasts for ${Math.ceil(waitMs / 1000)} s more` },
    ];
  });
}

/** Lists the lasting reasons why the balancer does not move partitions. For example, balancing is disabled, or a broker is cordoned. */
export function explainUsages(image: ClusterImage, surveyed: readonly Usage[]): readonly Hold[] {
  if (!surveyed.some(({ isBalanced }) => isBalanced))
    return [{ rule: "off", message: "auto.leader.rebalance.enable is false on every broker" }];
  const holds = listServing(image).flatMap(({ nodeId }): Hold[] => {
    const usage = surveyed.find((each) => each.nodeId === nodeId);
    if (usage === undefined)
      return [{ rule: "silent", broker: nodeId, message: `broker ${nodeId} does not report its load, and is left out of balancing` }];
    if (mayTake(usage)) return [];
    const { marks, doubt = "it has auto.leader.rebalance.enable=false" } = usage;
    const why = marks.length > 0 ? `it ${marks.map((mark) => MARK_TEXTS[mark]).join(" and ")}` : doubt;
    return [{ rule: "closed", broker: nodeId, message: `broker ${nodeId} receives no partitions: ${why}` }];
  });
  const mean = findMean(surveyed);
  const hasPair = (matches: typeof isWorthMoving): boolean =>
    surveyed.some((giver) => surveyed.some((taker) => mayTake(taker) && matches(giver, taker, mean, TOLERANCE)));
  if (hasPair(isWorthMoving)) return holds;
  if (hasPair(areUneven)) return [...holds, { rule: "little", message: "the brokers differ by too little load to be worth a move" }];
  return [...holds, { rule: "even", message: "no two brokers differ by more than a tenth of the mean in both averages" }];
}
