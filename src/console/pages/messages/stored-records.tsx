/** Lists a topic's existing records page by page, as opposed to the live view. For a search, it also shows the progress. */
import type { ComponentChildren } from "preact";
import { Button, Empty, ErrorNotice, ErrorState, formatCount, IconButton, Loading, Meter, type Query } from "../kit/kit.ts";
import { RecordList } from "./record-list.tsx";
import type { Search } from "./search-bar.tsx";
import { GapNotices, KeyNotice, NoMatch, OrderNotice } from "./search-notices.tsx";
import { UncommittedNotice } from "./uncommitted-notice.tsx";
import { MAX_LISTED, type Progress, usePages } from "./use-pages.ts";

interface StoredRecordsProps {
  topic: string;
  partitions: number;
  /**
   * The query for the HTTP API. It never changes for one instance of this component, because the parent remounts the component with a new
   * `key` for each query.
   */
  query: Query;
  onRefresh: () => void;
  /** Changes the search parameters or the cursor in the page's URL. */
  onChange: (changes: Partial<Search & { cursor: string }>) => void;
  /** The button that is shown if the topic has no records, such as "Produce a record". */
  firstStep: ComponentChildren;
}

export function StoredRecords({ topic, partitions, query, onRefresh, onChange, firstStep }: StoredRecordsProps) {
  const pages = usePages(topic, query);
  const { records, last, keySearch, matches, scannedRecords, error, isRunning, setRunning } = pages;
  if (last === undefined) return error === undefined ? <Loading /> : <ErrorState error={error} onRetry={() => setRunning(true)} />;
  const isSearch = query.filterType !== undefined;
  const isAtEnd = last.remaining === "0";
  const isFull = records.length >= MAX_LISTED;
  const share = scannedRecords / (scannedRecords + Number(last.remaining));
  const percent = `${Math.floor(100 * share)}\u00a0%`;
  const state = isRunning ? `${percent} done` : `${isFull ? "paused" : "stopped"} at ${percent}`;
  const hasExactKey = query.filterType === "text" && matches > 1 && records.some(({ key }) => key?.data === query.filter);
  const showUncommitted = () => onChange({ uncommitted: "1" });
  const more = () => (isFull && !isSearch ? onChange({ cursor: last.cursor }) : setRunning(true));
  const moreLabel = isSearch ? "Show the next matches" : query.order === "newest" ? "Load older records" : "Load newer records";
  return (
    <>
      <div class="toolbar messages-status">
        <p class={isSearch && (!isAtEnd || hasExactKey) ? "muted grow messages-searching" : "muted grow"} role="status">
          <span class="strong">{isSearch ? formatCount(matches, "match", "matches") : formatCount(records.length, "record")}</span>
          {isSearch && ` in ${formatCount(scannedRecords, "record")}, `}
          {isSearch && (isAtEnd ? "searched to the end" : state)}
          {matches > records.length && `, the last ${records.length} listed`}
          {!isSearch && !isAtEnd && `, ${formatCount(last.remaining, "more offset")}`}
        </p>
        {hasExactKey && (
          <Button small onClick={() => onChange({ by: "key" })}>
            Only this exact key
          </Button>
        )}
        {isSearch && !isAtEnd && (
          <>
            <Meter share={share} />
            <Button small icon={isRunning ? "pause" : "play"} onClick={() => setRunning(!isRunning)}>
              {isRunning ? "Stop" : "Continue"}
            </Button>
          </>
        )}
        <IconButton icon="refresh" label="Refresh" onClick={onRefresh} />
      </div>
      {keySearch && <KeyNotice keySearch={keySearch} count={partitions} onSearchAll={() => onChange({ everywhere: "1" })} />}
      {last.uncommitted.length > 0 && <UncommittedNotice topic={topic} ranges={last.uncommitted} onShow={showUncommitted} />}
      <OrderNotice progress={pages} query={query} />
      <GapNotices {...pages} />
      <ErrorNotice error={error} />
      {records.length > 0 && <RecordList topic={topic} records={records} />}
      {records.length === 0 && isSearch && <NoMatch progress={pages} query={query} />}
      {records.length === 0 && !isSearch && isAtEnd && (
        <NoRecords progress={pages} query={query} onShow={showUncommitted} firstStep={firstStep} />
      )}
      {!isAtEnd && (!isSearch || isFull) && (
        <div class="row messages-more">
          <Button busy={isRunning} onClick={more}>
            {moreLabel}
          </Button>
        </div>
      )}
    </>
  );
}

interface NoRecordsProps extends Pick<StoredRecordsProps, "query" | "firstStep"> {
  progress: Progress;
  onShow: () => void;
}

function NoRecords({ progress: { last, scannedBytes }, query, onShow, firstStep }: NoRecordsProps) {
  if (last?.uncommitted.length) return <Empty icon="message" title="No committed records yet" />;
  if (scannedBytes > 0 && query.isolation === undefined) {
    return (
      <Empty icon="message" title="No committed records" action={<Button onClick={onShow}>Show uncommitted records</Button>}>
        Records of aborted transactions are hidden.
      </Empty>
    );
  }
  const isWhole = query.order === "newest" && !query.partitions && !query.cursor;
  return (
    <Empty icon="message" title={isWhole ? "This topic has no records" : "No records from here on"} action={isWhole && firstStep}>
      {isWhole ? "Produce one here, or with any Kafka client." : "Choose an earlier start or another partition."}
    </Empty>
  );
}
