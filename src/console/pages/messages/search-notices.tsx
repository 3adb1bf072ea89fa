/**
 * Notices about records that a list or a search has not read. Without them, the user would wrongly conclude that the list shows the newest
 * records, or that no record matches.
 */
import type { KeySearch } from "../../api/records/record-schemas.ts";
import { Button, Empty, formatCount, Notice, type Query } from "../kit/kit.ts";
import type { Progress } from "./use-pages.ts";

const CLIENTS = { murmur2: "Java", crc32: "librdkafka", fnv1a: "Sarama" } as const;
const WHY_ALL = {
  "few-keys": "the topic has too few keys to tell its partitioner",
  "other-placement": "some records are not where a default partitioner would put them now",
  schema: "its keys have a schema",
} as const;

const namePartitions = (partitions: readonly number[]): string =>
  `${partitions.length === 1 ? "partition" : "partitions"} ${new Intl.ListFormat("en").format(partitions.map(String))}`;

export function KeyNotice({ keySearch, count, onSearchAll }: { keySearch: KeySearch; count: number; onSearchAll: () => void }) {
  const { partitions, partitioner, whyAll } = keySearch;
  if (partitions === undefined || partitioner === undefined)
    return <Notice tone="neutral">This search reads all partitions, because {WHY_ALL[whyAll ?? "few-keys"]}.</Notice>;
  if (partitions.length === count) return null;
  return (
    <Notice tone="neutral">
      <div class="messages-offer">
        <p>
          This search reads only {namePartitions(partitions)}, where the default partitioner of {CLIENTS[partitioner]} puts this key.
        </p>
        <Button small onClick={onSearchAll}>
          Search all {count} partitions
        </Button>
      </div>
    </Notice>
  );
}

const NAMED_PARTITIONS = 8;

export function OrderNotice({ progress: { incomplete = [], last }, query }: { progress: Progress; query: Query }) {
  if (incomplete.length === 0) return null;
  const which = incomplete.length > NAMED_PARTITIONS ? formatCount(incomplete.length, "partition") : namePartitions(incomplete);
  if (last?.remaining === "0") return <Notice tone="neutral">The list may be out of order, because reading {which} took longer.</Notice>;
  return (
    <Notice tone="warning" title="This list may be incomplete">
      Reading {which} took too long, so {query.order === "newest" ? "newer" : "older"} records than these may be missing. They are added at
      the end when the list goes on.
    </Notice>
  );
}

export function GapNotices({ partly, undecoded, unreadable }: Progress) {
  return (
    <>
      {partly > 0 && (
        <Notice tone="warning">
          The pattern saw only the start of {formatCount(partly, "long record")}. A search for plain text reads all of a record.
        </Notice>
      )}
      {undecoded > 0 && (
        <Notice tone="warning">
          The search saw only the bytes of {formatCount(undecoded, "record")} that it could not decode by a schema. Clear the search, and
          open such a record to see why.
        </Notice>
      )}
      {unreadable > 0 && (
        <Notice tone="warning">Skipped {formatCount(unreadable, "batch", "batches")}: damaged, or too large to decode.</Notice>
      )}
    </>
  );
}

export function NoMatch({ progress: { last, keySearch }, query }: { progress: Progress; query: Query }) {
  if (last?.remaining !== "0") return <Empty icon="search" title="No match so far" />;
  const partitions = query.partitions ? [Number(query.partitions)] : keySearch?.partitions;
  const scope = [
    last.uncommitted.length > 0 ? "No committed record matches" : "No record matches",
    partitions && `in ${namePartitions(partitions)}`,
    (query.offset || query.time || query.cursor) && "from here on",
  ];
  return (
    <Empty icon="search" title={scope.filter(Boolean).join(" ")}>
      {keySearch?.partitions && "A producer may have put this key into another partition."}
      {query.filterType === "field" &&
        "The path begins at the top of the record. Protobuf leaves out fields that have their default value."}
    </Empty>
  );
}
