/** The page "Groups": all groups with their members and lag. */
import { useState } from "preact/hooks";
import type { Finding } from "../../api/clients/client-schemas.ts";
import type { GroupList, GroupRow } from "../../api/groups/group-schemas.ts";
import { FindingsBadge } from "../clients/client-parts.tsx";
import { useFindings } from "../clients/findings-card.tsx";
import {
  Button,
  Card,
  type Column,
  Empty,
  formatAgo,
  formatCount,
  formatInteger,
  groupUrl,
  LinkButton,
  PagedTable,
  PageHeader,
  SearchField,
  Select,
  UNKNOWN,
  UserText,
  useApi,
  useList,
  useQuery,
} from "../kit/kit.ts";
import { ErrorsBadge, IncompleteNotice, LagTime, REFRESH_MS, STATE_TONES, StateBadge, TopicLink, TYPE_NAMES } from "./group-parts.tsx";
import { CreateGroupDialog } from "./offset-dialogs.tsx";

const SHOWN_TOPICS = 2;
const MOST_FINDINGS = 1000;

function Topics({ topics, topicCount }: GroupRow) {
  if (topicCount === 0) return <span class="muted">{UNKNOWN}</span>;
  return (
    <span class="row">
      {topics.slice(0, SHOWN_TOPICS).map((topic) => (
        <TopicLink key={topic} topic={topic} />
      ))}
      {topicCount > SHOWN_TOPICS && <span class="muted">and {formatInteger(topicCount - SHOWN_TOPICS)} more</span>}
    </span>
  );
}

const listColumns = (findings: readonly Finding[]): readonly Column<GroupRow>[] => [
  {
    title: "Group",
    sort: "name",
    cell: ({ group, errorCount }) => (
      <span class="row">
        <a class="strong clients-name" href={groupUrl(group)}>
          <UserText text={group} truncate />
        </a>
        <ErrorsBadge count={errorCount} />
        <FindingsBadge findings={findings.filter((finding) => finding.group === group)} />
      </span>
    ),
  },
  { title: "Type", sort: "type", wide: true, cell: ({ type }) => TYPE_NAMES[type] },
  {
    title: "State",
    sort: "status",
    wide: true,
    cell: ({ group, state, errorCount }) => (
      <StateBadge
        state={state}
        isWell={errorCount === 0 && !findings.some((finding) => finding.group === group && finding.severity !== "info")}
      />
    ),
  },
  { title: "Topics", wide: true, cell: (row) => <Topics {...row} /> },
  { title: "Members", sort: "members", numeric: true, wide: true, cell: ({ members }) => formatInteger(members) },
  {
    title: "Lag",
    sort: "lag",
    numeric: true,
    cell: ({ lag }) => <span class={lag === "0" ? "muted" : undefined}>{formatInteger(lag)}</span>,
  },
  { title: "Lag in time", sort: "lagMs", numeric: true, cell: ({ lagMs }) => <LagTime lagMs={lagMs} /> },
  { title: "Last commit", sort: "committedAtMs", numeric: true, wide: true, cell: ({ committedAtMs }) => formatAgo(committedAtMs) },
];

export function GroupsPage() {
  const list = useList({ sort: "status" });
  const [{ type, state, topic }, change] = useQuery({ type: "", state: "", topic: "", page: "1" });
  const groups = useApi<GroupList>("/groups", { query: { ...list.query, type, state, topic }, refreshMs: REFRESH_MS });
  const columns = listColumns(useFindings({ limit: MOST_FINDINGS }).data?.items ?? []);
  const [isCreating, setCreating] = useState(false);
  const create = groups.data?.allowed.create && (
    <Button icon="plus" onClick={() => setCreating(true)}>
      Create group
    </Button>
  );
  const isFiltered = list.search + type + state + topic !== "";
  const empty = isFiltered ? (
    <Empty icon="search" title="No group matches" action={<LinkButton href="/groups">Show all groups</LinkButton>} />
  ) : (
    <Empty icon="groups" title="No groups to show">
      A group appears when a consumer joins it or commits an offset. You see the groups that you may describe.
    </Empty>
  );
  const filters = (
    <>
      <SearchField label="Search groups" value={list.search} onChange={list.setSearch} />
      <SearchField label="Exact name of a topic" value={topic} onChange={(text) => change({ topic: text.trim(), page: "1" })} />
      <Select
        label="Type"
        hideLabel
        value={type}
        options={[["", "All types"], ...Object.entries(TYPE_NAMES)]}
        onChange={(value) => change({ type: value, page: "1" })}
      />
      <Select
        label="State"
        hideLabel
        value={state}
        options={[["", "All states"], ...Object.keys(STATE_TONES)]}
        onChange={(value) => change({ state: value, page: "1" })}
      />
    </>
  );
  return (
    <>
      <PageHeader
        title="Groups"
        description="Who reads which topics, and how far behind they are. Troubled and stuck groups come first."
        actions={create}
      />
      {isCreating && <CreateGroupDialog onClose={() => setCreating(false)} />}
      <IncompleteNotice isComplete={groups.data?.isComplete} />
      <Card
        flush
        description={
          topic && (
            <>
              For the topic <TopicLink topic={topic} />
            </>
          )
        }
        title={groups.data === undefined ? "All groups" : formatCount(groups.data.total, "group")}
        actions={filters}
      >
        <PagedTable loaded={groups} list={list} label="Groups" columns={columns} rowKey={({ group }) => group} empty={empty} />
      </Card>
    </>
  );
}
