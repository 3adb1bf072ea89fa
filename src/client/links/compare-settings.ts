/** Compares the settings of a topic that is still a copy. */
import type { DescribedConfig } from "../admin/configs.ts";
import type { Both } from "./cluster-view.ts";
import type { Finding } from "./findings.ts";

/** What decides which records a topic accepts and keeps. These must be equal also where the source inherits them from its brokers. */
const DECISIVE = [
  "cleanup.policy",
  "compression.type",
  "delete.retention.ms",
  "max.compaction.lag.ms",
  "max.message.bytes",
  "message.timestamp.type",
  "min.compaction.lag.ms",
  "retention.bytes",
  "retention.ms",
];

/** Tiered storage, the throttling of replicas, and what belongs to one Weir cluster. */
const OF_ONE_CLUSTER = /^(?:weir|remote|local|internal)\.|\.throttled\.replicas$/;

const normal = (value: string | null): string => (value ?? "").replaceAll(" ", "").split(",").sort().join(",");

const isSame = (left: string | null, right: string | null): boolean =>
  normal(left) === normal(right) || (/^\d*\.\d+$/.test(left ?? "") && Number(left) === Number(right));

/** A setting that Weir does not have is only noted. */
export function compareSettings(
  topic: string,
  { source, copy }: Both<readonly DescribedConfig[]>,
): Record<"differences" | "notes", Finding[]> {
  const [differences, notes]: [Finding[], Finding[]] = [[], []];
  for (const { name, value, source: origin } of source) {
    if (OF_ONE_CLUSTER.test(name) || (origin !== "topic" && !DECISIVE.includes(name))) continue;
    const here = copy.find((each) => each.name === name);
    if (here === undefined) notes.push({ code: "setting-dropped", topic, message: `${name} is set only at the source` });
    else if (!isSame(value, here.value))
      differences.push({ code: "setting-differs", topic, message: `${name} is ${value} at the source, and ${here.value} here` });
  }
  return { differences, notes };
}
