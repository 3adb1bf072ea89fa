/** Orders groups by their status, so that thousands of abandoned groups do not hide those that matter. */
import type { KafkaClient } from "../../kafka-client.ts";
import { readKnownFindings } from "../findings/known-findings.ts";

/** A group without members counts as running for this long after a commit. Flink and Spark commit without joining their group. */
const RUNNING_MS = 900_000;

export interface GroupStatus {
  readonly state: string;
  /** The group has errors or a warning. */
  readonly isTroubled: boolean;
  readonly committedAtMs: number | null;
}

export const hasMembers = (state: string): boolean => state !== "Empty" && state !== "Dead";

/** Lower numbers come first: troubled groups, running groups, and then the others from the latest commit to the oldest. */
export function rankGroup({ state, isTroubled, committedAtMs }: GroupStatus, nowMs: number): number {
  const idleMs = hasMembers(state) ? 0 : nowMs - (committedAtMs ?? 0);
  if (idleMs <= RUNNING_MS) return isTroubled ? 0 : 2;
  return isTroubled ? 1 : idleMs;
}

export async function readWarnedGroups(kafka: KafkaClient): Promise<Set<string>> {
  const { findings } = await readKnownFindings(kafka);
  return new Set(findings.flatMap(({ severity, group }) => (severity === "info" ? [] : (group ?? []))));
}
