/** Shows new records as they arrive. If they come too fast for a person to read, the broker skips some. The list keeps only the newest. */

import { useEffect, useRef, useState } from "preact/hooks";
import type { RecordPage, TopicRecord } from "../../api/records/record-schemas.ts";
import { ApiError, Button, Empty, ErrorNotice, followStream, formatCount, formatInteger, type Query, StatusBadge } from "../kit/kit.ts";
import { countBetween } from "../topics/count-between.ts";
import { RecordList } from "./record-list.tsx";
import { recordsPath } from "./record-urls.ts";
import { UncommittedNotice } from "./uncommitted-notice.tsx";

const MAX_LISTED = 200;
/**
 * The number of offsets that a live search may lag in a partition before the broker skips ahead. It is higher than for a plain list,
 * because a search shows few of the records that it reads.
 */
const MAX_SEARCH_LAG = 100_000;

/** No response at all, and what a starting broker or its proxy responds. */
const PASSING_STATUSES = [0, 502, 503, 504];

const STATES = {
  connecting: ["warning", "Connecting"],
  live: ["ok", "Live"],
  paused: ["neutral", "Paused"],
  failed: ["danger", "Stopped"],
} as const;

function useIsHidden(): boolean {
  const [isHidden, setHidden] = useState(document.hidden);
  useEffect(() => {
    const update = () => setHidden(document.hidden);
    document.addEventListener("visibilitychange", update);
    return () => document.removeEventListener("visibilitychange", update);
  }, []);
  return isHidden;
}

/** The live list of records. It does not watch `query`, because the parent remounts it with a new `key` when the query changes. */
export function LiveRecords({ topic, query }: { topic: string; query: Query }) {
  const [seen, setSeen] = useState({ records: [] as readonly TopicRecord[], received: 0, skipped: 0n });
  const [state, setState] = useState<keyof typeof STATES>("connecting");
  const [error, setError] = useState<Error>();
  const [uncommitted, setUncommitted] = useState<RecordPage["uncommitted"]>([]);
  const cursor = useRef<string | undefined>(undefined);
  const isHidden = useIsHidden();
  const isOn = state === "connecting" || state === "live";

  useEffect(() => {
    if (!isOn || isHidden) return;
    const maxLag = query.filterType ? MAX_SEARCH_LAG : MAX_LISTED;
    const keepPause = (next: "live" | "connecting") => setState((old) => (old === "paused" || old === "failed" ? old : next));
    const onLost = (reason?: ApiError) => {
      if (reason === undefined || PASSING_STATUSES.includes(reason.status)) return keepPause("connecting");
      if (reason.status === 410) cursor.current = undefined;
      setError(reason);
      setState("failed");
    };
    const takePage = (page: RecordPage) => {
      cursor.current = page.cursor;
      setUncommitted(page.uncommitted);
      setSeen(({ records, received, skipped }) => ({
        records: [...page.records.toReversed(), ...records].slice(0, MAX_LISTED),
        received: received + page.records.length,
        skipped: page.skipped.reduce((sum, { start, end, gaps }) => sum + countBetween(start, end, gaps), skipped),
      }));
    };
    setError(undefined);
    return followStream(recordsPath(topic), {
      getQuery: () => ({ ...query, from: "end", cursor: cursor.current, limit: MAX_LISTED, maxLag }),
      onEvent(name, json) {
        if (name === "problem") {
          const problem = JSON.parse(json);
          return onLost(new ApiError(problem.status, problem));
        }
        keepPause("live");
        if (name === "message") takePage(JSON.parse(json));
      },
      onLost,
    });
  }, [isOn, isHidden]);

  const { records, received, skipped } = seen;

  return (
    <>
      <div class="toolbar messages-status">
        <span role="status">
          <StatusBadge look={STATES[state]} />
        </span>
        <p class="muted grow">
          <span class="strong">{formatCount(received, "new record")}</span>
          {received > records.length && `, the last ${records.length} listed`}
          {skipped > 0n && `, ${formatInteger(skipped)} skipped to keep up`}
        </p>
        <Button small icon={isOn ? "pause" : "play"} onClick={() => setState(isOn ? "paused" : "connecting")}>
          {isOn ? "Pause" : "Resume"}
        </Button>
      </div>
      <ErrorNotice error={error} />
      {records.length === 0 && uncommitted.length > 0 && <UncommittedNotice topic={topic} ranges={uncommitted} />}
      {records.length > 0 && <RecordList topic={topic} records={records} />}
      {records.length === 0 && error === undefined && (
        <Empty icon="message" title={isOn ? "Waiting for records" : "Paused"}>
          {isOn
            ? `New records appear here as soon as they are ${query.isolation ? "stored" : "committed"}.`
            : "Resume to see what has arrived since."}
        </Empty>
      )}
    </>
  );
}
