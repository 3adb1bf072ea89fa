/**
 * `weir cluster balance` shows the load of each broker. `weir cluster undrain` uncordons a broker, so that it receives partitions again.
 */

import { listSome } from "../../base/text/list-some.ts";
import { describeBalance, orderMark } from "../../client/admin/brokers.ts";
import { findMachine, nameBrokers } from "../../client/admin/machines.ts";
import type { BalanceReport, NamedPartition } from "../../protocol/balance-report.ts";
import { renderFields, renderJson, renderTable } from "../output.ts";
import type { BrokerSession } from "./broker-session.ts";

const NAMED_PARTITIONS = 5;
const MODES = { load: "by load", off: "off" } as const;

export async function showBalance({ client, output, print }: BrokerSession, isExplained: boolean): Promise<void> {
  const report = await describeBalance(client, isExplained);
  await print(output === "json" ? renderJson(report) : renderBalance(report));
}

export async function undrainBroker(session: BrokerSession, nodeId: number): Promise<void> {
  await orderMark(session.client, { nodeId, isKeptEmpty: false });
  await session.print(session.output === "json" ? renderJson({ undrained: nodeId }) : `broker ${nodeId} is not kept empty any more\n`);
}

export async function undrainMachine({ client, output, print }: BrokerSession, nodeId: number): Promise<void> {
  const { name, nodeIds } = await findMachine(client, nodeId);
  for (const id of nodeIds) await orderMark(client, { nodeId: id, isKeptEmpty: false });
  const text = `machine ${name} (${nameBrokers(nodeIds)}) is not kept empty any more\n`;
  await print(output === "json" ? renderJson({ undrained: nodeId, machine: name, brokers: nodeIds }) : text);
}

const percent = (use: number | null): string | null => (use === null ? null : `${(use * 100).toFixed(1)} %`);
const rate = (bytes: number | null): string | null => (bytes === null ? null : `${(bytes / 1e6).toFixed(2)} MB/s`);
const nameOf = ({ topic, partition }: NamedPartition): string => `${topic}:${partition}`;

export function renderBalance(report: BalanceReport): string {
  const about = renderFields([
    ["balancing", MODES[report.mode]],
    ["planner", `broker ${report.planner}`],
    ["mean use", percent(report.meanUse)],
    ["patience", `${Math.round(report.patienceMs / 1000)} s`],
    ["cluster use", percent(report.clusterUse)],
    ["brokers wanted", report.brokersWanted],
  ]);
  const rows = report.brokers.map(({ id, rack, partitions, work, capacity, use, longUse, marks, isSaturated }) => {
    const notes = [
      ...marks.map((mark) => (mark === "operator" ? "kept empty" : mark)),
      ...(isSaturated ? ["saturated"] : []),
      ...(work === null ? ["no report"] : []),
    ];
    return [id, rack, partitions, rate(work), rate(capacity), percent(use), percent(longUse), notes.join(", ")];
  });
  const table = renderTable(["broker", "rack", "partitions", "work", "capacity", "use 10 s", "use 60 s", "notes"], rows);
  return [about, table, ...renderExplanation(report)].join("\n");
}

function renderExplanation({ nextRound, holds }: BalanceReport): readonly string[] {
  if (nextRound === undefined || holds === undefined) return [];
  const moves = nextRound.map(({ from, to, why, partitions }) => {
    const names = listSome(partitions, NAMED_PARTITIONS, { show: nameOf });
    return `  ${names} from broker ${from} to broker ${to}: ${why}\n`;
  });
  const rules = holds.map(({ rule, message, partition }) => `  ${rule}: ${message}${partition ? ` (${nameOf(partition)})` : ""}\n`);
  const next = moves.length === 0 ? "Next round: no moves\n" : `Next round:\n${moves.join("")}`;
  return rules.length === 0 ? [next] : [next, `Rules that hold moves back:\n${rules.join("")}`];
}
