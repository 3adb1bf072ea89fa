/** The notice that records are hidden behind open transactions. It names the oldest of those transactions. */

import type { OpenTransaction, OpenTransactionList } from "../../api/groups/group-schemas.ts";
import type { PartitionRange } from "../../api/records/record-schemas.ts";
import { Button, Command, formatCount, formatDuration, Notice, UserText, useApi } from "../kit/kit.ts";
import { countBetween } from "../topics/count-between.ts";

/**
 * Returns the oldest of the open transactions that hide the offsets in `ranges` from read_committed consumers. Such a transaction begins at
 * the start of a range. Returns undefined if the request fails, and the notice then names no transaction.
 */
function useOldestTransaction(topic: string, ranges: readonly PartitionRange[]): OpenTransaction | undefined {
  const { data } = useApi<OpenTransactionList>("/transactions", { query: { topic, limit: 1000 } });
  return data?.items
    .filter((open) => ranges.some(({ partition, start }) => open.partition === partition && open.firstOffset === start))
    .sort((left, right) => right.ageMs - left.ageMs)[0];
}

interface UncommittedProps {
  topic: string;
  ranges: readonly PartitionRange[];
  /** A title that replaces the default one, which counts the hidden records. */
  title?: string;
  onShow?: () => void;
}

export function UncommittedNotice({ topic, ranges, title, onShow }: UncommittedProps) {
  const open = useOldestTransaction(topic, ranges);
  const count = ranges.reduce((sum, { start, end, gaps }) => sum + countBetween(start, end, gaps), 0n);
  const hangs = open?.state === "hanging";
  const waiting = `${formatCount(`${count}`, "record waits", "records wait")} behind an open transaction`;
  return (
    <Notice tone={hangs ? "warning" : "info"} title={title ?? waiting}>
      <div class="messages-offer">
        <p>
          {open?.transactionalId ? (
            <>
              The transaction <UserText text={open.transactionalId} mono /> has been open for {formatDuration(open.ageMs)}.{" "}
            </>
          ) : (
            open && `It has been open for ${formatDuration(open.ageMs)}. `
          )}
          Consumers with read_committed receive nothing from its first record on, until it ends. {hangs && <UserText text={open.remedy} />}
        </p>
        {onShow && (
          <Button small onClick={onShow}>
            Show uncommitted records
          </Button>
        )}
      </div>
      {hangs && open.command !== null && <Command text={open.command} />}
    </Notice>
  );
}
