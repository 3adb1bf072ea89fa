/** Reads stored records page by page. A search goes on until its end, until it is stopped, or until the list is full. */
import { useEffect, useState } from "preact/hooks";
import type { KeySearch, RecordPage, TopicRecord } from "../../api/records/record-schemas.ts";
import { ApiError, api, awaitQuota, type Query } from "../kit/kit.ts";
import { recordsPath } from "./record-urls.ts";

const PAGE_RECORDS = 50;
/** The maximum number of listed records. Once it is reached, the next page replaces the list. */
export const MAX_LISTED = 500;
/** The limits of one search request. They are low, because the page updates the search's progress after each request. */
const SEARCH_BUDGET = { scanMs: 500, scanBytes: 32 * 1024 * 1024 };
/**
 * The limits of one request without a search. It gets more time, because it needs records from every partition, which may take several
 * reads of the bucket.
 */
const LIST_BUDGET = { ...SEARCH_BUDGET, scanMs: 3000 };

const NOTHING = { matches: 0, scannedRecords: 0, scannedBytes: 0, partly: 0, undecoded: 0, unreadable: 0 };

export type Progress = Readonly<typeof NOTHING> & {
  readonly records: readonly TopicRecord[];
  readonly last?: RecordPage;
  /**
   * The partitions that were not read far enough in time. Their records may be missing from the list, or may appear later than their
   * timestamps would place them.
   */
  readonly incomplete?: readonly number[];
  readonly keySearch?: KeySearch | undefined;
};

function addPage(progress: Progress, page: RecordPage): Progress {
  const incomplete = new Set([...(progress.incomplete ?? []), ...(page.incomplete ?? [])]);
  return {
    records: [...(progress.records.length >= MAX_LISTED ? [] : progress.records), ...page.records],
    incomplete: [...incomplete].sort((left, right) => left - right),
    last: page,
    keySearch: progress.keySearch ?? page.keySearch,
    matches: progress.matches + page.records.length,
    scannedRecords: progress.scannedRecords + page.scanned.records,
    scannedBytes: progress.scannedBytes + page.scanned.bytes,
    partly: progress.partly + page.scanned.partly,
    undecoded: progress.undecoded + (page.scanned.undecoded ?? 0) + (page.scanned.undecodable ?? 0),
    unreadable: progress.unreadable + page.skipped.length,
  };
}

export function usePages(topic: string, query: Query) {
  const [progress, setProgress] = useState<Progress>({ ...NOTHING, records: [] });
  const [error, setError] = useState<Error>();
  const [isRunning, setRunning] = useState(true);
  useEffect(() => {
    if (!isRunning) return;
    const ended = new AbortController();
    const { signal } = ended;
    const isSearch = query.filterType !== undefined;
    const run = async () => {
      let cursor = progress.last?.cursor ?? query.cursor;
      for (let limit = isSearch ? MAX_LISTED - (progress.records.length % MAX_LISTED) : PAGE_RECORDS; limit > 0 && !signal.aborted;) {
        const page = await api<RecordPage>(recordsPath(topic), {
          query: { ...query, ...(isSearch ? SEARCH_BUDGET : LIST_BUDGET), cursor, limit },
          signal,
        }).catch(async (thrown: unknown) => {
          if (!isSearch || !cursor || !(thrown instanceof ApiError) || thrown.code !== "quota-exceeded") throw thrown;
          await awaitQuota();
        });
        if (page === undefined || signal.aborted) continue;
        setProgress((old) => addPage(old, page));
        cursor = page.cursor;
        limit = page.remaining === "0" || !isSearch ? 0 : limit - page.records.length;
      }
    };
    setError(undefined);
    run()
      .catch((thrown: Error) => signal.aborted || setError(thrown))
      .finally(() => signal.aborted || setRunning(false));
    return () => ended.abort();
  }, [isRunning]);
  return { ...progress, error, isRunning, setRunning };
}
