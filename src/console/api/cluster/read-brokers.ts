/** Builds the HTTP API's list of brokers: their states, stats and WALs, and the partition moves of the balancer. */

import { readAddressedNode } from "../../../api/http-user-addresses.ts";
import { formatHostAndPort } from "../../../base/ip-address.ts";
import { askBrokers, tryInTime } from "../../../client/admin/ask-brokers.ts";
import { judgeFailures } from "../../../client/admin/attention.ts";
import { describeBalance, describeBrokers } from "../../../client/admin/brokers.ts";
import { addFailures, hasFailed, type ListedBroker, listRemoved, readClusterEvents } from "../../../client/admin/cluster-events.ts";
import { wordWaiting } from "../../../client/admin/wal-attention.ts";
import type { ImageView } from "../../../metadata/cluster-metadata.ts";
import type { BalanceReport, BrokerBalance } from "../../../protocol/balance-report.ts";
import type { SideReport, WaitingWal } from "../../../protocol/broker-report.ts";
import type { StatsReport } from "../../../protocol/stats-report.ts";
import { tryWordWait } from "../../../protocol/waits/wal-wait-texts.ts";
import { Operation } from "../../../security/authorizer.ts";
import type { ApiEnv } from "../api-router.ts";
import { mayOnCluster } from "../scope.ts";
import { estimateLatency, nameRates } from "../stats/add-stats.ts";
import type { Broker, BrokerList, PartitionMove, WalSide } from "./cluster-schemas.ts";
import { placeFailedBrokers } from "./place-failed-brokers.ts";

const MOVES_MAX = 50;
const NAMED_PARTITIONS = 5;
const STATES: readonly PartitionMove["state"][] = ["running", "waiting", "planned", "done"];

/**
 * Builds the list of brokers. The balancer's report is requested on a separate client (`openKafka`), because it may be slow and would delay
 * the later responses of a shared connection.
 */
export async function readBrokers({ kafka, openKafka, services, user }: ApiEnv["Variables"]): Promise<BrokerList> {
  const { clock, config, metadata } = services;
  const reported = await describeBrokers(kafka);
  const failures = (await readClusterEvents(kafka, { limit: 0 }))?.failures ?? [];
  const listed = addFailures(reported, failures);
  const isSingle = config.get("cluster.brokers") !== "many";
  const asked = new AbortController();
  const [{ reports, missing }, balance] = await Promise.all([
    askBrokers(kafka, { hasMoves: true }, readAddressedNode),
    isSingle ? undefined : tryInTime(clock, describeBalance(openKafka(asked.signal), true)),
  ]).finally(() => asked.abort());
  const loadOf = (wanted: number) => balance?.brokers.find(({ id }) => id === wanted);
  const place = placeFailedBrokers(listed, metadata.image);
  return {
    atMs: clock.wallMs(),
    brokers: listed.map((broker) => describeBroker(place(broker), metadata.image, reports.get(broker.id), loadOf(broker.id))),
    removed: listRemoved(reported, failures).map((broker) => describeBroker(place(broker), metadata.image)),
    failures: judgeFailures(failures, listed),
    mayAlter: mayOnCluster({ services, user }, Operation.ALTER),
    balance: {
      mode: balance?.mode ?? (isSingle ? "single" : "unknown"),
      planner: balance?.planner ?? null,
      clusterUse: balance?.clusterUse ?? null,
      brokersWanted: balance?.brokersWanted ?? null,
      holds: (balance?.holds ?? []).map(({ rule, message, partition }) => ({
        rule,
        message: partition ? `${message} (${partition.topic}:${partition.partition})` : message,
      })),
    },
    moves: listMoves(reports, balance),
    missing,
  };
}

function describeBroker(listed: ListedBroker, image: ImageView, report?: StatsReport, load?: BrokerBalance): Broker {
  const { id, state, sinceMs, sides = [], waiting = [] } = listed;
  const vitals = report?.vitals;
  const { work = null, capacity = null, use = null, isSaturated = false } = load ?? {};
  const listeners = image.brokers().find(({ nodeId }) => nodeId === id)?.listeners ?? [];
  return {
    id,
    zone: listed.rack,
    machine: listed.machine,
    machineId: listed.machineId,
    state,
    hasFailed: hasFailed(listed),
    failure: listed.failure,
    isController: id === image.controllerNodeId && state === "serving",
    addresses: listeners.map(({ name, host, port, securityProtocol }) => ({
      listener: name,
      address: formatHostAndPort(host, port),
      protocol: securityProtocol,
    })),
    version: listed.version ?? vitals?.version ?? null,
    commit: listed.commit ?? vitals?.commit ?? null,
    sinceMs,
    partitions: listed.partitions,
    marks: [...listed.marks],
    problems: [...(vitals?.problems ?? [])],
    isReady: vitals?.isReady ?? null,
    warnings: [...(vitals?.warnings ?? [])],
    rates: report ? nameRates(report.rates) : null,
    latency: vitals ? estimateLatency(vitals.latencyBoundsMs, vitals.latencies) : null,
    connections: vitals?.connections ?? null,
    busyShare: listed.busyShare,
    load: work === null || capacity === null || use === null ? null : { workBytes: work, capacityBytes: capacity, use, isSaturated },
    wal: {
      id: listed.walId,
      use: vitals ? { usedBytes: vitals.walUsedBytes, capacityBytes: vitals.walCapacityBytes } : null,
      sides: sides.map(describeSide),
      survives: listed.survives ?? null,
      caveat: listed.caveat ?? null,
      degraded: listed.degraded ?? null,
      reason: listed.obstacle ?? listed.reason ?? null,
    },
    takeover: listed.takeover ?? null,
    waitingPartitions: waiting.reduce((sum, { partitions }) => sum + partitions, 0),
    waits: waiting.map((wal) => describeWait(id, wal)),
  };
}

function describeWait(nodeId: number, wal: WaitingWal): Broker["waits"][number] {
  const { walId, partitions, wait } = wal;
  const endsByItself = tryWordWait(wait, { nodeId, walId })?.endsByItself ?? null;
  const leftMs = "leftMs" in wait ? wait.leftMs : null;
  return { walId, partitions, cause: wait.cause, endsByItself, leftMs, ...wordWaiting(nodeId, wal) };
}

function describeSide(side: SideReport): WalSide {
  if (side.kind === "peer") return { kind: "peer", place: null, holder: side.holder, holderZone: side.holderRack };
  return { kind: side.kind, place: side.place, holder: null, holderZone: null };
}

function listMoves(reports: ReadonlyMap<number, StatsReport>, balance: BalanceReport | undefined): PartitionMove[] {
  // Sort the reports by node id, so that every broker lists the partition moves in the same order. In `reports`, the broker that serves
  // this HTTP request comes first.
  const reported = [...reports]
    .sort(([left], [right]) => left - right)
    .flatMap(([from, { vitals }]) =>
      (vitals?.moves ?? []).map((move): PartitionMove => ({ ...move, from, partitions: [...move.partitions] })),
    );
  const planned = (balance?.nextRound ?? []).map(({ from, to, why, partitions }): PartitionMove => {
    const named = partitions.slice(0, NAMED_PARTITIONS);
    return { state: "planned", from, to, why, count: partitions.length, partitions: named, atMs: null, pauseMs: null };
  });
  return [...reported, ...planned]
    .sort((left, right) => STATES.indexOf(left.state) - STATES.indexOf(right.state) || (right.atMs ?? 0) - (left.atMs ?? 0))
    .slice(0, MOVES_MAX);
}
