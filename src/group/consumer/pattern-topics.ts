/**
 * Resolves regex subscriptions to topics (KIP-848, RE2's syntax). A pattern is resolved when its first member subscribes to it. All
 * patterns of a group are refreshed together, so that one change causes only one rebalance. That happens when topics were created or
 * deleted, but at most every ten seconds. It also happens after `group.consumer.regex.refresh.interval.ms` without a refresh.
 */

import { isSameList } from "../../base/collections/lists.ts";
import { compilePattern, type InvalidPattern } from "../../base/linear-pattern.ts";
import { toShortName } from "../../protocol/name-prefix.ts";
import type { TenantLookup } from "../../security/tenant-lookup.ts";
import type { ConsumerGroup } from "./consumer-group.ts";
import type { GroupChange, Refusal, ResolvedPattern } from "./consumer-group-types.ts";
import type { PatternMatches } from "./pattern-matches.ts";

/** The shortest interval between two resolutions of a group's patterns. */
const REFRESH_AT_MOST_EVERY_MS = 10_000;

export interface PatternContext extends PatternScope {
  /** The current wall-clock time. */
  readonly nowMs: number;
  readonly patternRefreshIntervalMs: number;
  /** A version number of the cluster's set of topics. It increases when topics are created, deleted or get more partitions. */
  readonly topicsVersion: number;
  readonly patterns: Pick<PatternMatches, "find" | "isReady">;
}

/** The topics that the patterns of one group can match. */
interface PatternScope {
  /** The name prefix of the tenant that the group belongs to, or "" if it has no tenant. */
  readonly namePrefix: string;
  /** Lists the topics that other tenants share with the group's tenant, and that count for this pattern. */
  listSharedTopics(pattern: string): readonly string[];
}

export function findPatternScope(tenants: TenantLookup, groupId: string): PatternScope {
  return {
    namePrefix: tenants.findNamePrefix(groupId),
    listSharedTopics: (pattern) => tenants.listSharedTopics(groupId, pattern),
  };
}

export interface PatternUpdate {
  readonly changes: readonly GroupChange[];
  /** The topics of each subscribed pattern, after the changes. */
  readonly resolved: ReadonlyMap<string, ResolvedPattern>;
  /** True if a pattern matches other topics than before, or if a new pattern matches any topic. */
  readonly haveTopicsChanged: boolean;
}

/**
 * Resolves the group's regex subscriptions that are new or due for a refresh, and drops unused ones. `counts` has the number of subscribers
 * of each pattern, including the change that the current request makes.
 */
export function updatePatterns(
  group: ConsumerGroup,
  counts: ReadonlyMap<string, number>,
  context: PatternContext,
): PatternUpdate | Refusal {
  const known = group.patterns();
  if (counts.size === 0 && known.size === 0) return { changes: [], resolved: known, haveTopicsChanged: false };
  const changes: GroupChange[] = [];
  for (const pattern of known.keys()) if (!counts.has(pattern)) changes.push({ kind: "pattern", pattern, value: undefined });
  // Decide whether to match all regex subscriptions against the topics again now. If that would block the event loop for long, the matching
  // runs in the background, and a later heartbeat applies its result.
  const isAllDue = isRefreshDue(group, context) && context.patterns.isReady(counts.keys(), context.namePrefix);
  const resolved = new Map<string, ResolvedPattern>();
  let haveTopicsChanged = false;
  for (const pattern of counts.keys()) {
    const before = known.get(pattern);
    if (before !== undefined && !isAllDue) {
      resolved.set(pattern, before);
      continue;
    }
    const own = context.patterns.find(pattern, context.namePrefix);
    if ("kind" in own) return refuseInvalid(pattern, own);
    const topics = addShared(own, pattern, context);
    const value = { topics, version: BigInt(context.topicsVersion), timestampMs: context.nowMs };
    resolved.set(pattern, value);
    changes.push({ kind: "pattern", pattern, value });
    if (!isSameList(before?.topics ?? [], topics)) haveTopicsChanged = true;
  }
  return { changes, resolved, haveTopicsChanged };
}

/**
 * Returns `own` plus the matching topics that other tenants share with the group's tenant. The pattern is matched against the name that
 * this tenant's clients see, as a classic consumer would do.
 */
function addShared(own: readonly string[], pattern: string, context: PatternContext): readonly string[] {
  const shared = context.listSharedTopics(pattern);
  const compiled = shared.length === 0 ? undefined : compilePattern(pattern);
  if (compiled === undefined || compiled.kind === "invalid-pattern") return own;
  return [...own, ...shared.filter((name) => compiled.matches(toShortName(context.namePrefix, name)))].sort();
}

function isRefreshDue(group: ConsumerGroup, { nowMs, topicsVersion, patternRefreshIntervalMs }: PatternContext): boolean {
  let oldestVersion = Number.POSITIVE_INFINITY;
  let newestMs = 0;
  for (const { version, timestampMs } of group.patterns().values()) {
    oldestVersion = Math.min(oldestVersion, Number(version));
    newestMs = Math.max(newestMs, timestampMs);
  }
  // If the last refresh has a timestamp in the future, the minimum interval between refreshes is not applied. Such a timestamp comes from a
  // clock that was ahead, either another broker's or this one's before it was set back.
  const isFromAhead = nowMs < newestMs;
  if (nowMs <= newestMs + REFRESH_AT_MOST_EVERY_MS && !isFromAhead) return false;
  return oldestVersion < topicsVersion || nowMs > newestMs + patternRefreshIntervalMs;
}

function refuseInvalid(pattern: string, { reason }: InvalidPattern): Refusal {
  const message = `SubscribedTopicRegex \`${pattern}\` is not a valid regular expression: ${reason}.`;
  return { error: "invalid-regular-expression", message };
}
