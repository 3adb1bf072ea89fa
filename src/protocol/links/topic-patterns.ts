/** The patterns that choose the topics of a cluster link. `*` stands for any characters, and `?` for one. */
import { CLUSTER_METADATA_TOPIC, isInternalTopicName } from "../../config/topics/topic-names.ts";

/**
 * Returns whether a topic name matches a pattern with `*` and `?`. It takes at most as many steps as the product of the two lengths, so no
 * pattern can make it exponentially slow.
 */
export function matchesPattern(pattern: string, name: string): boolean {
  let [patternAt, nameAt, starAt, starNameAt] = [0, 0, -1, 0];
  while (nameAt < name.length) {
    const wanted = pattern[patternAt];
    if (wanted === "*") [starAt, starNameAt] = [patternAt++, nameAt];
    else if (wanted === "?" || wanted === name[nameAt]) [patternAt, nameAt] = [patternAt + 1, nameAt + 1];
    else if (starAt < 0) return false;
    else [patternAt, nameAt] = [starAt + 1, ++starNameAt];
  }
  return /^\**$/.test(pattern.slice(patternAt));
}

export function matchesAny(patterns: readonly string[], name: string): boolean {
  return patterns.some((pattern) => matchesPattern(pattern, name));
}

/**
 * Matches the name of the topic in which `weir link resync` keeps the former records of a resynced topic. Links never copy such a topic.
 */
const KEPT_NAME = /\.before-resync(-\d+)?$/;

export interface TopicChoice {
  readonly topics: readonly string[];
  readonly excludes: readonly string[];
  readonly tenant?: string | undefined;
}

/** Returns the name that a topic of this cluster has at the link's source. Returns undefined if the topic is outside the link's tenant. */
export function tryGetSourceName({ tenant }: Pick<TopicChoice, "tenant">, storedName: string): string | undefined {
  if (tenant === undefined) return storedName;
  return storedName.startsWith(`${tenant}.`) ? storedName.slice(tenant.length + 1) : undefined;
}

/**
 * Returns whether a link copies the topic. A name that begins with two underscores matches only a pattern that begins with them too. The
 * coordinators' topics never match.
 */
export function isChosen(choice: TopicChoice, storedName: string): boolean {
  const name = tryGetSourceName(choice, storedName);
  if (name === undefined || isInternalTopicName(name) || name === CLUSTER_METADATA_TOPIC) return false;
  if (KEPT_NAME.test(name) || matchesAny(choice.excludes, name)) return false;
  const patterns = choice.topics.length === 0 ? ["*"] : choice.topics;
  return matchesAny(name.startsWith("__") ? patterns.filter((pattern) => pattern.startsWith("__")) : patterns, name);
}
