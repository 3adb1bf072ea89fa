/** The part of the output of `weir cluster cost` that shows the fees for traffic between availability zones, and how to lower them. */

import { renderBytes } from "../../../base/text/render-bytes.ts";
import type { Direct, ParcelAdvice, Relayed } from "../../../client/admin/zones/relay-savings.ts";
import type { PlainWals, WalStreams } from "../../../client/admin/zones/wal-compression.ts";
import type { WalChoice } from "../../../client/admin/zones/zone-bucket-costs.ts";
import type { RecordWays, ZoneCosts } from "../../../client/admin/zones/zone-costs.ts";
import { LEAST_ADVISED_DOLLARS } from "../../../client/admin/zones/zone-reports.ts";
import { addPaths } from "../../../protocol/cost-report.ts";
import { renderDollars, renderFields, renderTable } from "../../output.ts";

/**
 * The command recommends zone buckets, such as S3 Express One Zone, for the WAL replicas only if they would save more than this share of
 * the WAL's cost. A smaller saving is not worth the work of setting them up and monitoring them.
 */
const LEAST_SAVING = 0.05;

export function renderZoneCosts(costs: ZoneCosts): string {
  const {
    dollarsPerMonth,
    uncountedBrokers,
    pairs,
    topics,
    allTopics,
    producers,
    wal,
    walStreams,
    plainWals = [],
    relayed,
    direct,
  } = costs;
  const withoutFigures = costs.brokersWithoutRelayFigures;
  const fields = renderFields([
    ["fees between zones per month", renderDollars(dollarsPerMonth)],
    ...(uncountedBrokers === 0 ? [] : [["brokers that count nothing", `${uncountedBrokers} (no broker.rack)`] as const]),
    ...(walStreams === undefined ? [] : [describeWalStreams(walStreams, plainWals)]),
    ...plainWals.map(describePlainWals),
    ...(wal === undefined ? [] : describeWals(wal)),
    ...(relayed === undefined ? [] : describeRelays(relayed)),
    ...(direct === undefined ? [] : describeDirect(direct)),
    ...(withoutFigures === undefined
      ? []
      : [["brokers without relay figures", `${withoutFigures} (another release, or no peers)`] as const]),
    ...costs.relayAdvice.map((step) => ["advice", step] as const),
  ]);
  const ofPairs = pairs
    .filter(({ from, to }) => from !== to)
    .map((pair) => [pair.from, pair.to, renderBytes(pair.clientBytes), renderBytes(pair.brokerBytes), renderDollars(pair.dollarsPerMonth)]);
  const text = `${fields}\n${renderTable(["from", "to", "clients", "brokers", "per month"], ofPairs)}`;
  if (topics.length === 0) return text;
  const toRow = (name: string, { produced, fetched, laneBytes }: RecordWays): string[] => {
    const { local, crossed, relayed, unknown } = addPaths(produced, fetched);
    return [name, ...[local, crossed - laneBytes, laneBytes, relayed, unknown].map(renderBytes)];
  };
  const rows = [...topics.map((topic) => toRow(topic.name, topic)), ...(topics.length === 1 ? [] : [toRow("(all topics)", allTopics)])];
  const header = ["topic", "local", "direct", "lanes", "bucket", "unknown"];
  const costly = producers.filter(({ dollarsPerMonth: fee }) => fee >= LEAST_ADVISED_DOLLARS);
  const ofProducers = costly.map(({ name, keyedShare, dollarsPerMonth: fee, advice }) => [
    name,
    `${Math.round(100 * keyedShare)} %`,
    renderDollars(fee),
    advice,
  ]);
  const last = costly.length === 0 ? "" : `\n${renderTable(["producers of", "keyed", "fee without relay", "advice"], ofProducers)}`;
  return `${text}\n${renderTable(header, rows)}${last}${renderParcelAdvice(costs.parcelAdvice, relayed !== undefined)}`;
}

function renderParcelAdvice(topics: readonly ParcelAdvice[] | undefined, hasRelays: boolean): string {
  if (topics === undefined) return "";
  const rows = topics.map(({ name, savedDollarsPerMonth, addedLatencyMs }) => [
    name,
    renderDollars(savedDollarsPerMonth),
    `about ${addedLatencyMs} ms`,
    `${hasRelays ? "" : "with relays, "}set weir.zone.parcels=true if its clients can wait`,
  ]);
  return `\n${renderTable(["parcels for", "would save per month", "would add", "advice"], rows)}`;
}

function describeShrinking(bytes: number, sentBytes: number): string {
  return `${renderBytes(bytes)}, sent as ${renderBytes(sentBytes)} (ratio ${(sentBytes === 0 ? 1 : bytes / sentBytes).toFixed(1)})`;
}

function describeWalStreams(streams: WalStreams, plainWals: readonly PlainWals[]): readonly [string, string] {
  // The saving from before the first tenant does not go on.
  const hasEnded = plainWals.some(({ reason }) => reason === "tenants");
  const saving = hasEnded ? "" : `, which saves ${renderDollars(streams.savedDollarsPerMonth)} a month`;
  return ["WAL replicas on peers", `${describeShrinking(streams.bytes, streams.sentBytes)}${saving}`];
}

function describePlainWals({ reason, brokers, wouldSaveDollarsPerMonth: saving }: PlainWals): readonly [string, string] {
  const cause =
    reason === "off"
      ? "because of zone.compression=off"
      : `because the cluster has tenants; zone.compression=on would save about ${renderDollars(saving)} a month, but packet sizes could tell one tenant about another's records`;
  return ["WAL replicas not compressed", `at ${brokers} ${brokers === 1 ? "broker" : "brokers"}, ${cause}`];
}

function describeDirect({ bytes, wouldSaveDollarsPerMonth }: Direct): (readonly [string, string])[] {
  return [
    ["crossed without a relay", renderBytes(bytes)],
    ["relays would save per month", renderDollars(wouldSaveDollarsPerMonth)],
  ];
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
  return saved > LEAST_SAVING * peer && saved >= LEAST_ADVISED_DOLLARS
    ? `would save ${renderDollars(saved)} a month with auto:`
    : "would not pay at this load";
}

function describeWals(wal: WalChoice): (readonly [string, string])[] {
  const { dollarsPerMonth, autoDollarsPerMonth, hasZoneBuckets, cheaper, expressFromBytesPerSecond: rate } = wal;
  if (Math.max(dollarsPerMonth.peer, dollarsPerMonth.express) < LEAST_ADVISED_DOLLARS) return [];
  const from = rate === null ? "at no rate" : `from ${(rate / 1e6).toFixed(1)} MB/s on a busy broker`;
  return [
    ["WAL with express: per month", renderDollars(dollarsPerMonth.express)],
    ["WAL with peer: per month", renderDollars(dollarsPerMonth.peer)],
    ["cheaper for this load", `${cheaper}:`],
    ["express: is cheaper", from],
    hasZoneBuckets ? ["WAL with auto: per month", renderDollars(autoDollarsPerMonth)] : ["zone.buckets", adviseZoneBuckets(wal)],
  ];
}
