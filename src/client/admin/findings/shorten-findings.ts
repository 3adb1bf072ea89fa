/** Shortens a list of findings. It keeps a few for each code, and adds one finding that says how many more there are. */
import type { Attention } from "../attention.ts";
import { showCount } from "./finding-words.ts";

/** The number of findings of each code that the console's Overview shows. */
export const OVERVIEW_FINDINGS = 3;

const LOOK_AT_LAG = "Look at the groups with the greatest lag in time.";
const LOOK_AT_CLIENTS = "Run: weir cluster clients --problems";

/**
 * Maps the code of each kind of finding to two texts for the summary "And 12 more of these ...": the name of that kind, and how to see the
 * rest. Findings are listed in this order.
 */
const CODES: Readonly<Record<string, readonly [what: string, remedy: string]>> = {
  "transaction-old": ["old open transactions", "Run: weir transaction list"],
  "group-stuck": ["groups whose offsets stand still", LOOK_AT_CLIENTS],
  "group-rebalancing": ["groups that keep rebalancing", LOOK_AT_CLIENTS],
  "group-offsets-expired": ["groups whose offsets have expired", "Look for group.offsets-expired in the brokers' logs."],
  "group-records-deleted": ["losses of unread records", LOOK_AT_LAG],
  "group-partitions-unassigned": ["groups with partitions that nobody reads", LOOK_AT_CLIENTS],
  "group-commits-too-low": ["groups with a lasting lag of 1", LOOK_AT_CLIENTS],
  "group-not-committing": ["groups that do not commit", LOOK_AT_CLIENTS],
  "group-began-at-end": ["groups that began at the end", LOOK_AT_CLIENTS],
  "topic-old-timestamps": ["topics whose records expire at once", LOOK_AT_CLIENTS],
  "topic-uneven": ["topics with one busy partition", LOOK_AT_CLIENTS],
  "client-old-password": ["clients with an old password", LOOK_AT_CLIENTS],
  "client-only-metadata": ["clients that only ask for metadata", LOOK_AT_CLIENTS],
};

/** Returns the key of `CODES` under which a finding is counted. Hanging transactions are counted together with old open transactions. */
const toListedCode = ({ code }: Attention): string => (code === "transaction-hanging" ? "transaction-old" : code);

/**
 * Keeps at most `shown` findings of each code, and adds a summary that counts the rest. `omitted` maps a code to the number of findings
 * that the brokers have already left out, which the summary counts too. Findings whose code is not in `CODES` are all kept.
 */
export function shortenFindings<Found extends Attention>(
  findings: readonly Found[],
  shown = OVERVIEW_FINDINGS,
  omitted: ReadonlyMap<string, number> = new Map(),
): (Found | Attention)[] {
  const byCode = Map.groupBy(findings, toListedCode);
  const listed = Object.entries(CODES).flatMap(([code, [what, remedy]]): (Found | Attention)[] => {
    const all = byCode.get(code) ?? [];
    const sorted = all.toSorted((left, right) => Number(left.severity === "info") - Number(right.severity === "info"));
    const kept = sorted.slice(0, shown);
    const more = all.length - kept.length + (omitted.get(code) ?? 0);
    if (more === 0) return kept;
    const message = `And ${showCount(more)} more of these ${what}.`;
    // The summary gets the severity of the most severe finding that it stands for. If all omitted findings were dropped by the brokers,
    // their severities are unknown. The summary then gets the severity of the last finding shown. That is an upper bound, because brokers
    // send the most severe findings first.
    const { severity = "info" } = sorted[shown] ?? kept.at(-1) ?? {};
    return [...kept, { severity, code: `${code}-more`, message, remedy, broker: null }];
  });
  return [...listed, ...findings.filter((each) => !Object.hasOwn(CODES, toListedCode(each)))];
}
