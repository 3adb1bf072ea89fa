/** The tables of `weir cluster cost` about zones. */
import type { Relaying, ZoneCosts } from "../../../client/admin/zone-costs.ts";
import { addPaths } from "../../../protocol/cost-report.ts";
import { renderBytes, renderDollars, renderFields, renderTable } from "../../output.ts";

export function renderZoneCosts({ dollarsPerMonth, uncountedBrokers, pairs, topics, allTopics }: ZoneCosts): string {
  const fields = renderFields([
    ["fees between zones per month", renderDollars(dollarsPerMonth)],
    ...(uncountedBrokers === 0
      ? []
      : [["brokers that count nothing", `${uncountedBrokers} (no broker.rack, or an earlier release)`] as const]),
  ]);
  const ofPairs = pairs
    .filter(({ from, to }) => from !== to)
    .map((pair) => [pair.from, pair.to, renderBytes(pair.clientBytes), renderBytes(pair.brokerBytes), renderDollars(pair.dollarsPerMonth)]);
  const text = `${fields}\n${renderTable(["from", "to", "clients", "brokers", "per month"], ofPairs)}`;
  if (topics.length === 0) return text;
  const cellsOf = ({ produced, fetched, savedDollarsPerMonth: saved }: Relaying): string[] => {
    const { local, crossed, relayed, unknown } = addPaths(produced, fetched);
    return [...[local, crossed, relayed, unknown].map(renderBytes), renderDollars(saved.reads), renderDollars(saved.all)];
  };
  const rows = [
    ...topics.map((topic) => [topic.name, topic.relay ?? "-", ...cellsOf(topic), topic.advice]),
    ...(topics.length === 1 ? [] : [["(all topics)", "-", ...cellsOf(allTopics), ""]]),
  ];
  const header = ["topic", "relay", "local", "crossed", "relayed", "unknown", "reads saves", "all saves", "advice"];
  return `${text}\n${renderTable(header, rows)}`;
}
