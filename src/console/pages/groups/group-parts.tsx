/** What the list of groups and the page of one group share. */
import { showElapsed } from "../../../base/text/elapsed.ts";
import { Badge, formatCount, NameLink, Notice, StatusBadge, type Tone, topicUrl, UNKNOWN } from "../kit/kit.ts";

export const REFRESH_MS = 5000;

export const TYPE_NAMES = { classic: "Classic", consumer: "Consumer", share: "Share", streams: "Streams" } as const;

export const STATE_TONES: Readonly<Record<string, Tone>> = {
  Stable: "ok",
  Empty: "neutral",
  PreparingRebalance: "info",
  CompletingRebalance: "info",
  Assigning: "info",
  Reconciling: "info",
  NotReady: "warning",
};

/** Formats a lag in whole units, as the `weir` commands do: "45 s", "12 min". */
export function formatLagTime(ms: number | null): string {
  if (ms === null) return UNKNOWN;
  return ms > 0 && ms < 1000 ? "< 1 s" : showElapsed(ms);
}

export function LagTime({ lagMs }: { lagMs: number | null }) {
  return <span class={lagMs ? "nowrap" : "muted"}>{formatLagTime(lagMs)}</span>;
}

/**
 * Shows a consumer group's state as a badge. A stable group is green only if `isWell` is true, which means that the group is known to have
 * no errors and no other problems.
 */
export function StateBadge({ state, isWell }: { state: string; isWell: boolean }) {
  const tone = STATE_TONES[state] ?? "neutral";
  return <StatusBadge look={[tone === "ok" && !isWell ? "neutral" : tone, state]} />;
}

/** A badge with the number of errors. It renders nothing if the count is 0 or unknown. */
export function ErrorsBadge({ count }: { count: number | null | undefined }) {
  return count ? <Badge tone="danger">{formatCount(count, "error")}</Badge> : null;
}

export function TopicLink({ topic }: { topic: string }) {
  return <NameLink href={topicUrl(topic)} text={topic} />;
}

export function IncompleteNotice({ isComplete }: { isComplete: boolean | undefined }) {
  if (isComplete !== false) return null;
  return (
    <Notice tone="warning" title="A broker did not respond">
      Its groups and offsets are missing here. A lag that depends on them is shown as a dash.
    </Notice>
  );
}
