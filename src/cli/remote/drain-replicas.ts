/**
 * The part of `weir cluster drain` that deals with the WAL replicas that the drained broker stores for other brokers. Each of those brokers
 * moves its own replica.
 */
import type { KafkaClient } from "../../client/kafka-client.ts";
import { askBroker } from "../../client/own-calls.ts";
import { BROKERS_CALL, type BrokerReportFields } from "../../protocol/broker-report.ts";
import { counted } from "../output.ts";
import { showWait } from "../progress.ts";

export interface RemainingReplica {
  /** The node id of the broker whose WAL the replica belongs to. */
  readonly broker: number;
  readonly reason: string;
}

const POLL_MS = 200;
const WAIT_MS = 60_000;
/**
 * How long `weir cluster drain` waits for WAL replicas that currently have no other broker or bucket to move to. It is longer than the 3 s
 * within which a broker retries a destination that has just failed.
 */
const NO_PLACE_WAIT_MS = 4_000;

/**
 * Waits until the drained broker `nodeId` stores no more WAL replicas of other brokers, or until the wait times out. Returns the replicas
 * that are still there, each with a reason. Replicas only move off a cordoned broker, so it returns at once if `isKeptEmpty`
 * (`--keep-empty`) is false.
 */
export async function awaitReplicas(client: KafkaClient, nodeId: number, isKeptEmpty: boolean): Promise<readonly RemainingReplica[]> {
  const { clock } = client.options;
  const beganMs = clock.monotonicMs();
  let owners = await listOwners(client, nodeId);
  if (!isKeptEmpty) return owners.map(({ id }) => ({ broker: id, reason: "only --keep-empty moves WAL replicas" }));
  using _ = showWait(clock, () => `${counted(owners.length, "WAL replica")} left`);
  const mayMove = ({ state, obstacle }: BrokerReportFields): boolean => state === "serving" && obstacle === undefined;
  while (owners.length > 0 && clock.monotonicMs() - beganMs < (owners.some(mayMove) ? WAIT_MS : NO_PLACE_WAIT_MS)) {
    await clock.sleep(POLL_MS);
    owners = await listOwners(client, nodeId);
  }
  return owners.map((owner) => ({ broker: owner.id, reason: explain(owner) }));
}

export function renderReplicas(nodeId: number, remaining: readonly RemainingReplica[], isKeptEmpty: boolean): string {
  if (remaining.length === 0) return isKeptEmpty ? `broker ${nodeId} stores no WAL replicas, and can be stopped\n` : "";
  const lines = remaining.map(({ broker, reason }) => `broker ${nodeId} still stores the WAL replica of broker ${broker}: ${reason}\n`);
  return `${lines.join("")}stop it only with SIGTERM, which moves WAL replicas first, if need be to the cluster's bucket\n`;
}

async function listOwners(client: KafkaClient, holderId: number): Promise<readonly BrokerReportFields[]> {
  const failure = `the WAL replicas on broker ${holderId} cannot be listed`;
  const reports = await client.retrying(async () => askBroker(await client.any(), BROKERS_CALL, null, failure));
  return (reports ?? []).filter(({ sides = [] }) => sides.some((side) => side.kind === "peer" && side.holder === holderId));
}

function explain({ id, state, obstacle }: BrokerReportFields): string {
  if (state !== "serving") return `broker ${id} is ${state}, and a takeover may need the replica`;
  if (obstacle !== undefined) return obstacle;
  return `it has not moved within ${WAIT_MS / 1_000} s; see wal.side-declined in the log of broker ${id}`;
}
