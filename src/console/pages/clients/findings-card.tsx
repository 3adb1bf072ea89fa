/**
 * The card that lists findings, which are detected problems that cause no error. It shows those of one application, consumer group or
 * topic, or all of them, in the same style as the Overview page.
 */
import type { FindingList } from "../../api/clients/client-schemas.ts";
import { Card, ErrorText, formatCount, type Loaded, Notice, useApi } from "../kit/kit.ts";
import { AttentionList } from "../overview/attention-list.tsx";
import "./clients.css";

const REFRESH_MS = 10_000;

export function useFindings(query: { group?: string; topic?: string; limit?: number }): Loaded<FindingList> {
  // A consumer group can have the empty string as its id. That parameter is written into the path by hand, because `withQuery` drops
  // parameters with empty values.
  return useApi<FindingList>(query.group === "" ? "/findings?group=" : "/findings", { query, refreshMs: REFRESH_MS });
}

/** Shows the findings, and a notice if some could not be checked. It renders nothing if there is neither. */
export function FindingsCard({ list }: { list: FindingList | undefined }) {
  if (list === undefined) return null;
  const { items, total, unchecked } = list;
  return (
    <>
      {items.length > 0 && (
        <Card flush title="Findings" description="Trouble that causes no error: what the brokers have seen, and what it usually means.">
          <AttentionList label="Findings" items={items} nowMs={Date.now()} hasLinks />
          {total > items.length && (
            <p class="clients-more muted">
              And {formatCount(total - items.length, "more finding")}. The pages of groups and topics show theirs.
            </p>
          )}
        </Card>
      )}
      {unchecked.length > 0 && <Notice title="Some findings may be missing">{unchecked.join(" ")}</Notice>}
    </>
  );
}

/** Shows the findings, or a warning if they could not be loaded. The rest of the page is shown in both cases. */
export function LoadedFindings({ loaded: { data, error } }: { loaded: Loaded<FindingList> }) {
  return (
    <>
      <FindingsCard list={data} />
      {error && (
        <Notice tone="warning" title="The findings could not be loaded">
          <ErrorText error={error} />
        </Notice>
      )}
    </>
  );
}
