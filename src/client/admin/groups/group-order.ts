/** Orders groups by their status, so that thousands of abandoned groups do not hide those that matter. */
import { ignoreTrouble } from "../../../base/trouble.ts";
import { LAST_COMMITS_CALL } from "../../../protocol/lag/lag-report.ts";
import type { KafkaClient } from "../../kafka-client.ts";
import { askBroker } from "../../own-calls.ts";
import { readKnownFindings } from "../findings/known-findings.ts";

/** The commits of this time count as equally recent, so that the rows of groups that commit without members keep their places. */
const RECENT_MS = 60_000;

export interface GroupStatus {
  readonly state: string;
  /** The group has errors or a warning. */
  readonly isTroubled: boolean;
  readonly committedAtMs: number | null;
}

/**
 * Lower numbers come first: troubled groups that run, other troubled groups, groups with members, and then the others from the latest
 * commit to the oldest. Flink and Spark commit without joining their group. Thousands of groups may have just ended, so a recent commit counts less than a member.
 */
export function rankGroup({ state, isTroubled, committedAtMs }: GroupStatus, nowMs: number): number {
  if (state !== "Empty" && state !== "Dead") return isTroubled ? 0 : 2;
  const idleMs = nowMs - (committedAtMs ?? 0);
  if (idleMs <= RECENT_MS) return isTroubled ? 0 : 3;
  return isTroubled ? 1 : idleMs;
}

/** Returns the times of the last commits by group. It has only groups without members, and of each coordinator only the latest. */
export async function readLastCommits(kafka: KafkaClient, coordinators: Iterable<number>): Promise<Map<string, number>> {
  const ask = async (nodeId: number) => askBroker(await kafka.broker(nodeId), LAST_COMMITS_CALL, null);
  const answers = await Promise.all(Array.from(coordinators, (nodeId) => ask(nodeId).catch(ignoreTrouble)));
  return new Map(answers.flatMap((answer) => answer?.groups.map(({ group, committedAtMs }) => [group, committedAtMs] as const) ?? []));
}

export async function readWarnedGroups(kafka: KafkaClient): Promise<Set<string>> {
  const { findings } = await readKnownFindings(kafka);
  return new Set(findings.flatMap(({ severity, group }) => (severity === "info" ? [] : (group ?? []))));
}
