/** Orders groups by their status, so that thousands of abandoned groups do not hide those that matter. */
import { ignoreTrouble } from "../../../base/trouble.ts";
import { LAST_COMMITS_CALL } from "../../../protocol/groups/last-commits-call.ts";
import type { KafkaClient } from "../../kafka-client.ts";
import { askBroker } from "../../own-calls.ts";
import { readKnownFindings } from "../findings/known-findings.ts";

/**
 * When groups are sorted by their last offset commit, all commits up to this age count as equally recent. Otherwise the list would keep
 * reordering the groups that have no members but commit regularly.
 */
const RECENT_MS = 60_000;

export interface GroupStatus {
  readonly state: string;
  /** Whether the group's applications have errors, or the brokers have diagnosed a problem with the group. */
  readonly isTroubled: boolean;
  /** Whether the group has lag and makes no progress. */
  readonly isStanding: boolean;
  readonly committedAtMs: number | null;
}

/**
 * Returns a group's sort key, where lower keys come first. The order is:
 * - groups with problems that have members or a recent offset commit;
 * - groups with members that stand still;
 * - other groups with problems;
 * - other groups that stand still;
 * - groups with members;
 * - the rest, from the latest offset commit to the oldest.
 *
 * A recent commit counts as activity, because Flink and Spark commit without joining their group. It ranks below having members, because
 * thousands of groups may have just ended.
 */
export function rankGroup({ state, isTroubled, isStanding, committedAtMs }: GroupStatus, nowMs: number): number {
  const hasMembers = state !== "Empty" && state !== "Dead";
  const idleMs = nowMs - (committedAtMs ?? 0);
  const isActive = hasMembers || idleMs <= RECENT_MS;
  const tiers = [isTroubled && isActive, isStanding && hasMembers, isTroubled, isStanding, hasMembers, isActive];
  return tiers.includes(true) ? tiers.indexOf(true) : idleMs;
}

/**
 * Reads which groups stand still, and when groups without members last committed offsets. Each coordinator reports only its groups with the
 * most recent commits.
 */
export async function readProgress(
  kafka: KafkaClient,
  coordinators: Iterable<number>,
): Promise<{ readonly commits: ReadonlyMap<string, number>; readonly standing: ReadonlySet<string> }> {
  const ask = async (nodeId: number) => askBroker(await kafka.broker(nodeId), LAST_COMMITS_CALL, null);
  const answers = await Promise.all(Array.from(coordinators, (nodeId) => ask(nodeId).catch(ignoreTrouble)));
  return {
    commits: new Map(answers.flatMap((answer) => answer?.groups.map(({ group, committedAtMs }) => [group, committedAtMs] as const) ?? [])),
    standing: new Set(answers.flatMap((answer) => answer?.standing ?? [])),
  };
}

export async function readWarnedGroups(kafka: KafkaClient): Promise<Set<string>> {
  const { findings } = await readKnownFindings(kafka);
  return new Set(findings.flatMap(({ severity, group }) => (severity === "info" ? [] : (group ?? []))));
}
