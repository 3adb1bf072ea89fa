/**
 * The components that the pages and dialogs for cluster links have in common. Names come from the source cluster and are untrusted, so they
 * are always rendered through `UserText`.
 */
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import type { LinkedTopicRow, LinkProblem, LinkRow } from "../../api/links/link-schemas.ts";
import { type Column, formatDuration, Meter, Notice, Pager, QuotingText, StatusBadge, Table, type Tone, UNKNOWN } from "../kit/kit.ts";
import "./links.css";

export const REFRESH_MS = 5000;
const DIALOG_ROWS = 8;

export const STATES = {
  waiting: ["neutral", "Waiting"],
  copying: ["info", "Copying"],
  following: ["ok", "Following"],
  promoting: ["info", "Promoting"],
  stopped: ["danger", "Stopped"],
  conflict: ["danger", "Conflict"],
  promoted: ["neutral", "Promoted"],
  "failed-over": ["neutral", "Failed over"],
  problem: ["danger", "Problem"],
  switched: ["neutral", "Switched"],
  moved: ["neutral", "Moved"],
} as const satisfies Record<LinkedTopicRow["state"] | LinkRow["state"] | "moved", readonly [Tone, string]>;

export function StateBadge({ state }: { state: keyof typeof STATES }) {
  return <StatusBadge look={STATES[state]} />;
}

export const isCopy = (state: LinkedTopicRow["state"]): boolean => ["copying", "following", "promoting", "stopped"].includes(state);

export const formatSource = ({ name, from }: LinkRow): string => from ?? `${name}.properties`;
export const formatSeconds = (seconds: number | null): string => formatDuration(seconds === null ? null : seconds * 1000);
/** Formats how much a link has copied, a fraction from 0 to 1, as a percentage. It rounds down, so that only a complete copy shows 100%. */
export const formatShare = (share: number | null): string => (share === null ? UNKNOWN : `${Math.floor(share * 100)}%`);
export const splitPatterns = (text: string): string[] => text.split(/[\s,]+/).filter((pattern) => pattern !== "");

export function Copied({ share }: { share: number | null }) {
  if (share === null) return <>{UNKNOWN}</>;
  return (
    <span class="links-copied">
      <Meter share={share} />
      {formatShare(share)}
    </span>
  );
}

/** Shows a link's problem with its remedy. The message is not capitalized, because it often begins with the name of a topic. */
export function ProblemText({ problem: { message, remedy, topic }, hideTopic }: { problem: LinkProblem; hideTopic?: boolean }) {
  const isNamed = hideTopic || topic === null || message.split(/[\s,:]+/).includes(topic);
  return (
    <div class="links-problem">
      <p>
        <QuotingText text={isNamed ? message : `${topic}: ${message}`} />
      </p>
      {remedy !== null && (
        <p class="small">
          <span class="strong">Remedy: </span>
          <QuotingText text={remedy} />
        </p>
      )}
    </div>
  );
}

export function ProblemNotice({ tone, problem, children }: { tone: Tone; problem: LinkProblem; children?: ComponentChildren }) {
  return (
    <Notice tone={tone}>
      <ProblemText problem={problem} />
      {children}
    </Notice>
  );
}

/** A table of topics that is paginated in the browser. It is for dialogs, whose response has all topics at once. */
export function PagedTopics<Row extends { topic: string }>(props: {
  label: string;
  columns: readonly Column<Row>[];
  rows: readonly Row[];
}) {
  const [skip, setSkip] = useState(0);
  const { rows } = props;
  return (
    <div class="links-results">
      <Table {...props} rows={rows.slice(skip, skip + DIALOG_ROWS)} rowKey={({ topic }) => topic} />
      <Pager paging={{ skip, limit: DIALOG_ROWS, setSkip }} total={rows.length} />
    </div>
  );
}
