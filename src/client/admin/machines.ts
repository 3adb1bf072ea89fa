/** Finds the brokers that share a machine. */
import { invalidValue, nonRetryable } from "../../base/trouble.ts";
import type { BrokerReportFields } from "../../protocol/broker-report.ts";
import type { KafkaClient } from "../kafka-client.ts";
import { describeBrokers } from "./brokers.ts";

export interface Machine {
  readonly name: string;
  /** The machine's brokers that have not stopped, in order of node id. */
  readonly nodeIds: readonly number[];
  /** Whether another machine has a serving broker that no operator has cordoned, so that it could take this machine's partitions. */
  readonly hasOthers: boolean;
}

const RUNNING_STATES = ["serving", "silent"];

/** Groups the brokers by the machine that they run on. A broker whose machine is unknown forms a group of its own. */
export function groupByMachine<Report extends BrokerReportFields>(reports: readonly Report[]): readonly (readonly Report[])[] {
  return [...Map.groupBy(reports, ({ id, machineId }) => machineId ?? id).values()];
}

/** Lists the running brokers on the machine of broker `nodeId`, including that one. The list is empty if its machine is unknown. */
export function listOnMachine(reports: readonly BrokerReportFields[], nodeId: number): readonly number[] {
  const wanted = reports.find(({ id }) => id === nodeId)?.machineId;
  return wanted ? reports.filter(({ machineId, state }) => machineId === wanted && RUNNING_STATES.includes(state)).map(({ id }) => id) : [];
}

export async function findMachine(client: KafkaClient, nodeId: number): Promise<Machine> {
  const reports = await client.retrying(() => describeBrokers(client));
  const named = reports.find(({ id, state }) => id === nodeId && RUNNING_STATES.includes(state));
  if (named === undefined) throw invalidValue("<id>", String(nodeId), "`weir cluster brokers` shows the brokers that are running");
  if (named.machineId === null)
    throw nonRetryable("machine-unknown", `the machine of broker ${nodeId} is unknown`, "name each broker, without --machine");
  const nodeIds = listOnMachine(reports, nodeId);
  const hasOthers = reports.some(({ id, state, marks }) => state === "serving" && !marks.includes("operator") && !nodeIds.includes(id));
  return { name: named.machine ?? named.machineId, nodeIds, hasOthers };
}

/** For example, "broker 1" or "brokers 1, 2". */
export const nameBrokers = (nodeIds: readonly number[]): string => `${nodeIds.length === 1 ? "broker" : "brokers"} ${nodeIds.join(", ")}`;
