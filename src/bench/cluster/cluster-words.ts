/** Formats the facts about the cluster as sentences, for the terminal and for the HTML report. The caller must escape them. */

import { showElapsed } from "../../base/text/elapsed.ts";
import { renderDecimalBytes } from "../../base/text/render-bytes.ts";
import { countOf } from "../result-words.ts";
import type { ClusterFacts } from "./cluster-facts.ts";
import type { Bill } from "./cost-meter.ts";

/** The first level of `metadata.version` of each release of Apache Kafka, the newest first. */
const KAFKA_RELEASES = [
  [31, "4.4 or later"],
  [30, "4.3"],
  [28, "4.2"],
  [26, "4.1"],
  [22, "4.0"],
  [21, "3.9"],
  [20, "3.8"],
  [15, "3.7"],
  [1, "3.6 or earlier"],
] as const;
/**
 * The minimum measured time after which the estimated bill no longer counts as rough. Brokers begin to merge their uploaded objects only
 * after a while, and those requests add to the cost.
 */
const STEADY_MS = 3_600_000;
const FACT_NAMES = { brokers: "the brokers", versions: "versions and WALs", events: "events", bill: "the monthly bill" } as const;

export const showDollars = (dollars: number): string =>
  `$${dollars.toLocaleString("en", { minimumFractionDigits: 2, maximumFractionDigits: 2 })}`;

/** Returns a text such as "Weir 0.8.0, 3 brokers in 3 zones". */
export function describeServer({ server, brokers, features }: ClusterFacts): string {
  const versions = new Set(brokers.flatMap((broker) => broker.versions.map((version) => version.split(" ")[0])));
  const level = features["metadata.version"] ?? 0;
  const release = KAFKA_RELEASES.find(([first]) => level >= first)?.[1];
  const name = {
    weir: `Weir ${[...versions].join(" and ")}`.trim(),
    other: `Apache Kafka or compatible${release === undefined ? "" : ` (metadata.version ${level}, of Kafka ${release})`}`,
    unknown: "unknown",
  }[server];
  const zones = new Set(brokers.flatMap(({ zone }) => zone ?? [])).size;
  return brokers.length === 0 ? name : `${name}, ${countOf(brokers.length, "broker")}${zones === 0 ? "" : ` in ${countOf(zones, "zone")}`}`;
}

/**
 * Returns one sentence for each limitation of durability that brokers have reported, such as a WAL in memory. These matter because such a
 * broker is faster than a durable one.
 */
export function listBrokerCaveats({ brokers }: ClusterFacts): string[] {
  return [...Map.groupBy(brokers, ({ caveat }) => caveat)].flatMap(([caveat, some]) => {
    const who = `${some.length === 1 ? "broker" : "brokers"} ${some.map(({ id }) => id).join(", ")}`;
    return caveat === null ? [] : [`Caveat on the durability of ${who}: ${caveat}.`];
  });
}

/** Lists which facts about the cluster could not be read, with one sentence for each reason. */
export function listMissing({ missing, events }: ClusterFacts): string[] {
  return [...Map.groupBy(missing, ({ reason }) => reason)].map(([reason, facts]) => {
    const names = facts.map(({ fact }) => (fact === "events" && events.length > 0 ? "the last events" : FACT_NAMES[fact])).join(", ");
    return `Not known: ${names}. Reason: ${reason.replace(/\.$/, "")}.`;
  });
}

export function listBillParts({ dollarsPerMonth, retentionDays, storedBytes, hasZones }: Bill): (readonly [string, number])[] {
  const { requests, zoneBuckets, zoneTraffic, storage } = dollarsPerMonth;
  return [
    ["requests to the bucket", requests],
    ...(zoneBuckets > 0 ? [["zone buckets", zoneBuckets] as const] : []),
    ...(hasZones || zoneTraffic > 0 ? [["traffic between zones", zoneTraffic] as const] : []),
    [`storage of ${retentionDays} days, ${renderDecimalBytes(storedBytes)}`, storage],
  ];
}

/** Returns notes that say what the benchmark's cost estimate includes, and how accurate it is. */
export function listBillNotes({ service, measuredMs, objectShare, hasZones, unknownZoneDollarsPerMonth, partialBrokers }: Bill): string[] {
  const partial = `${partialBrokers.length === 1 ? "broker" : "brokers"} ${partialBrokers.join(", ")}`;
  const notes = [
    "The bill includes the load of all other clients, and no machines or volumes.",
    `Prices are the brokers' cost.* settings, by default those of ${service}.`,
    objectShare === null
      ? "Nothing was uploaded during the run, so storage and the requests of uploads are missing."
      : `Objects took ${Math.round(100 * objectShare)} % of the bytes of record batches. Your records may compress differently.`,
    measuredMs < STEADY_MS && `It is a rough figure from ${showElapsed(measuredMs + 500)}. Run for a few hours to include merges.`,
    !hasZones && "Traffic between zones is not counted for brokers without broker.rack.",
    unknownZoneDollarsPerMonth > 0 &&
      `The zone of some clients is unknown. If all their traffic crosses zones, add ${showDollars(unknownZoneDollarsPerMonth)}.`,
    partialBrokers.length > 0 && `The costs of ${partial} are known only for a part of the run.`,
  ];
  return notes.filter((note) => note !== false);
}
