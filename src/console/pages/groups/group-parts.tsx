/** What the list of groups and the page of one group share. */
import { Badge, Notice, type Tone, topicUrl, UserText } from "../kit/kit.ts";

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

export function StateBadge({ state }: { state: string }) {
  return (
    <Badge dot tone={STATE_TONES[state]}>
      {state}
    </Badge>
  );
}

export function TopicLink({ topic }: { topic: string }) {
  return (
    <a href={topicUrl(topic)}>
      <UserText text={topic} />
    </a>
  );
}

export function IncompleteNotice({ isComplete }: { isComplete: boolean | undefined }) {
  if (isComplete !== false) return null;
  return (
    <Notice tone="warning" title="A broker has not answered">
      Its groups and offsets are missing here. A lag that depends on them is shown as a dash.
    </Notice>
  );
}
