/** The part of the output of `weir cluster cost` that shows the fees for traffic between availability zones, and how to lower them. */

import { renderBytes } from "../../../base/text/render-bytes.ts";
import type { Relayed, Relaying } from "../../../client/admin/zones/relay-savings.ts";
import type { WalChoice } from "../../../client/admin/zones/zone-bucket-costs.ts";
import type { ParcelAdvice, ZoneCosts } from "../../../client/admin/zones/zone-costs.ts";
import { addPaths } from "../../../protocol/cost-report.ts";
import { renderDollars, renderFields, renderTable } from "../../output.ts";

/**
 * The command recommends zone buckets, such as S3 Express One Zone, for the WAL replicas only if they would save more than this share of
 * the WAL's cost. A smaller saving is not worth the work of setting them up and monitoring them.
 */
const LEAST_SAVING = 0.05;

export function renderZoneCosts(costs: ZoneCosts): string {
  const { dollarsPerMonth, uncountedBrokers, pairs, topics, allTopics, producers, wal, walStreams, relayed } = costs;
  const fields = renderFields([
    ["fees between zones per month", renderDollars(dollarsPerMonth)],
    ...(uncountedBrokers === 0 ? [] : [["brokers that count nothing", `${uncountedBrokers} (no broker.rack)`] as const]),
    ...(walStreams === undefined ? [] : [describeWalStreams(walStreams)]),
    ...(wal === undefined ? [] : describeWals(wal)),
    ...(relayed === undefined ? [] : describeRelays(relayed)),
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
  const ofProducers = producers.map(({ name, keyedShare, dollarsPerMonth: fee, advice }) => [
    name,
    `${Math.round(100 * keyedShare)} %`,
    renderDollars(fee),
    advice,
  ]);
  const last = producers.length === 0 ? "" : `\n${renderTable(["producers of", "keyed", "fee without relay", "advice"], ofProducers)}`;
  return `${text}\n${renderTable(header, rows)}${last}${renderParcelAdvice(costs.parcelAdvice)}`;
}

function renderParcelAdvice(topics: readonly ParcelAdvice[] | undefined): string {
  if (topics === undefined) return "";
  const rows = topics.map(({ name, savedDollarsPerMonth, addedLatencyMs }) => [
    name,
    renderDollars(savedDollarsPerMonth),
    `about ${addedLatencyMs} ms`,
    "set weir.zone.parcels=true if its clients can wait",
  ]);
  return `\n${renderTable(["parcels for", "would save per month", "would add", "advice"], rows)}`;
}

function describeShrinking(bytes: number, sentBytes: number): string {
  return `${renderBytes(bytes)}, sent as ${renderBytes(sentBytes)} (ratio ${(sentBytes === 0 ? 1 : bytes / sentBytes).toFixed(1)})`;
}

function describeWalStreams({ bytes, sentBytes, savedDollarsPerMonth }: NonNullable<ZoneCosts["walStreams"]>): readonly [string, string] {
  return ["WAL replicas on peers", `${describeShrinking(bytes, sentBytes)}, which saves ${renderDollars(savedDollarsPerMonth)} a month`];
}

function describeRelays({ parcels, savedFees, bucketBytes, laneBytes, sentBytes, failedBytes }: Relayed): (readonly [string, string])[] {
  const warning = `${renderBytes(failedBytes)} crossed zones because parcels failed; the brokers' logs have the cause`;
  return [
    ["relayed over the network", describeShrinking(laneBytes, sentBytes)],
    ["relayed through the bucket", `${renderBytes(bucketBytes)}, with parcels for ${renderDollars(parcels)} a month`],
    ["relays save per month", renderDollars(savedFees - parcels)],
    ...(failedBytes === 0 ? [] : [["warning", warning] as const]),
  ];
}

function adviseZoneBuckets({ dollarsPerMonth: { peer }, autoDollarsPerMonth }: WalChoice): string {
  const saved = peer - autoDollarsPerMonth;
  return saved > LEAST_SAVING * peer ? `would save ${renderDollars(saved)} a month with auto:` : "would not pay at this load";
}

function describeWals(wal: WalChoice): (readonly [string, string])[] {
  const { dollarsPerMonth, autoDollarsPerMonth, hasZoneBuckets, cheaper, expressFromBytesPerSecond: rate } = wal;
  const from = rate === null ? "at no rate" : `from ${(rate / 1e6).toFixed(1)} MB/s on a busy broker`;
  return [
    ["WAL with express: per month", renderDollars(dollarsPerMonth.express)],
    ["WAL with peer: per month", renderDollars(dollarsPerMonth.peer)],
    ["cheaper for this load", `${cheaper}:`],
    ["express: is cheaper", from],
    hasZoneBuckets ? ["WAL with auto: per month", renderDollars(autoDollarsPerMonth)] : ["zone.buckets", adviseZoneBuckets(wal)],
  ];
}
