/** The page "Topics". */
import { includesCompact } from "../../../config/topics/cleanup-policy.ts";
import type { TopicList, TopicRow } from "../../api/topics/topic-schemas.ts";
import {
  Badge,
  Button,
  Card,
  Checkbox,
  type Column,
  Empty,
  formatByteRate,
  formatBytes,
  formatCount,
  formatInteger,
  isAllowed,
  isMember,
  LinkButton,
  type List,
  NameLink,
  PagedTable,
  PageHeader,
  SearchField,
  topicUrl,
  UNKNOWN,
  useApi,
  useList,
  useQuery,
} from "../kit/kit.ts";
import { CreateTopicDialog } from "./create-topic-dialog.tsx";
import { MissingStats } from "./notices.tsx";
import "./topics.css";

const REFRESH_MS = 5000;

/** Formats a size or a rate. Zero is greyed out, so that busy topics stand out. */
const stat = (value: number, format: (value: number) => string) => <span class={value === 0 ? "muted" : undefined}>{format(value)}</span>;

/** Shows a topic's number of records, which is computed from offsets. A compacted topic gets "≤", because log compaction leaves gaps. */
function Records({ records, cleanupPolicy }: TopicRow) {
  if (records === null || records === "0") return <span class="muted">{formatInteger(records)}</span>;
  return <span class="nowrap">{`${includesCompact(cleanupPolicy) ? "≤ " : ""}${formatInteger(records)}`}</span>;
}

const COLUMNS: readonly Column<TopicRow>[] = [
  {
    title: "Name",
    sort: "name",
    cell: ({ name, isInternal }) => (
      <div class="row">
        <NameLink href={topicUrl(name)} text={name} truncate />
        {isInternal && <Badge>Internal</Badge>}
      </div>
    ),
  },
  { title: "Cleanup", cell: ({ cleanupPolicy }) => cleanupPolicy ?? <span class="muted">{UNKNOWN}</span> },
  { title: "Partitions", sort: "partitions", numeric: true, wide: true, cell: (row) => formatInteger(row.partitions) },
  { title: "Records", sort: "records", numeric: true, cell: (row) => <Records {...row} /> },
  { title: "Size", sort: "storedBytes", numeric: true, cell: (row) => stat(row.storedBytes, formatBytes) },
  { title: "Produced", sort: "producedBytes", numeric: true, wide: true, cell: (row) => stat(row.producedBytes, formatByteRate) },
  { title: "Consumed", sort: "fetchedBytes", numeric: true, wide: true, cell: (row) => stat(row.fetchedBytes, formatByteRate) },
];

function NoTopics({ list, total, onCreate }: { list: List; total: number; onCreate: () => void }) {
  if (total > 0) return <Empty icon="topics" title="The list ends before this page" />;
  if (list.search !== "") {
    return (
      <Empty
        icon="search"
        title="No topic has this in its name"
        action={<Button onClick={() => list.setSearch("")}>Clear the search</Button>}
      />
    );
  }
  return (
    <Empty
      icon="topics"
      title="No topics to show"
      action={isAllowed("createTopics") && <Button onClick={onCreate}>Create the first topic</Button>}
    >
      A topic is a named log of records. This list has the topics that you may describe.
    </Empty>
  );
}

export function TopicsPage() {
  const list = useList({ sort: "name" });
  const [{ internal, create: isCreating }, change] = useQuery({ internal: "false", page: "1", create: "" });
  const topics = useApi<TopicList>("/topics", { query: { ...list.query, internal }, refreshMs: REFRESH_MS });
  const create = () => change({ create: "1" });
  return (
    <>
      <PageHeader
        title="Topics"
        actions={
          <>
            <LinkButton href="/topics/~deleted">Deleted topics</LinkButton>
            {isAllowed("createTopics") && (
              <Button kind="primary" icon="plus" onClick={create}>
                Create topic
              </Button>
            )}
          </>
        }
      />
      <Card flush>
        <div class="toolbar">
          <SearchField label="Search topics" value={list.search} onChange={list.setSearch} />
          {!isMember() && (
            <Checkbox label="Internal topics" value={internal === "true"} onChange={(is) => change({ internal: String(is), page: "1" })} />
          )}
          <span class="muted topics-count" role="status">
            {topics.data && formatCount(topics.data.total, "topic")}
          </span>
        </div>
        <MissingStats missing={topics.data?.missing ?? []} />
        <PagedTable
          loaded={topics}
          list={list}
          label="Topics"
          columns={COLUMNS}
          rowKey={(row) => row.name}
          empty={<NoTopics list={list} total={topics.data?.total ?? 0} onCreate={create} />}
        />
      </Card>
      {isCreating !== "" && isAllowed("createTopics") && <CreateTopicDialog onClose={() => change({ create: "" })} />}
    </>
  );
}
