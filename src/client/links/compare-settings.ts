/**
 * Compares a topic's settings in the two clusters of a cluster link. It covers the settings that either cluster overrides for the topic,
 * and always those that decide which records the topic accepts and keeps.
 */

import { TOPIC_SETTINGS } from "../../config/topic-settings.ts";
import type { DescribedConfig } from "../admin/configs.ts";
import type { Both } from "./cluster-view.ts";
import type { Finding, Verdict } from "./findings.ts";

/**
 * The settings that decide which records a topic accepts and keeps. They must be equal in both clusters, even if the source topic only
 * inherits them from its brokers.
 */
const DECISIVE = TOPIC_SETTINGS.flatMap(({ name, isAlwaysCompared }) => (isAlwaysCompared ? name : [])).sort();

/**
 * Matches the topic settings that are not compared, because they apply to only one cluster: those of tiered storage and replica throttling,
 * and Weir's own.
 */
const OF_ONE_CLUSTER = /^(?:weir|remote|local|internal)\.|\.throttled\.replicas$/;

const normal = (value: string | null): string => (value ?? "").replaceAll(" ", "").split(",").sort().join(",");

const isSame = (left: string | null, right: string | null): boolean =>
  normal(left) === normal(right) || (/^\d*\.\d+$/.test(left ?? "") && Number(left) === Number(right));

/**
 * Compares a topic's settings at the link's source with those of its copy. A setting that Weir does not have is only a note. So is a
 * different `max.message.bytes` if `isLowered` is true, which means that the source allows larger batches than this cluster can store.
 */
export function compareSettings(topic: string, { source, copy }: Both<readonly DescribedConfig[]>, isLowered: boolean): Verdict {
  const [differences, notes]: [Finding[], Finding[]] = [[], []];
  const own = [...source, ...copy].filter((each) => each.source === "topic").map(({ name }) => name);
  for (const name of new Set([...own, ...DECISIVE])) {
    if (OF_ONE_CLUSTER.test(name)) continue;
    const [there, here] = [source, copy].map((settings) => settings.find((each) => each.name === name));
    if (there === undefined) {
      if (here?.source === "topic") differences.push({ code: "setting-differs", topic, message: `${name} is set only here` });
    } else if (here === undefined) notes.push({ code: "setting-dropped", topic, message: `${name} is set only at the source` });
    else if (!isSame(there.value, here.value)) {
      const message = `${name} is ${there.value} at the source, and ${here.value} here`;
      if (isLowered && name === "max.message.bytes") notes.push({ code: "setting-lowered", topic, message });
      else differences.push({ code: "setting-differs", topic, message });
    }
  }
  return { differences, notes };
}
