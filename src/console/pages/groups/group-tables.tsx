/** The partitions and the members of one group. */
import { useState } from "preact/hooks";
import type {
  GroupDetail,
  GroupMember,
  GroupMemberList,
  GroupPartition,
  GroupPartitionList,
  OpenTransaction,
} from "../../api/groups/group-schemas.ts";
import { applicationUrl } from "../clients/application-links.tsx";
import {
  Card,
  type Column,
  Empty,
  formatAgo,
  formatCount,
  formatInteger,
  formatRanges,
  groupUrl,
  NameLink,
  PagedTable,
  SearchField,
  UNKNOWN,
  UserText,
  useApi,
  useList,
} from "../kit/kit.ts";
import { LagTime, REFRESH_MS, TopicLink } from "./group-parts.tsx";
import { HeldBy, TransactionDialog } from "./lag-causes.tsx";

const SHOWN_TOPICS = 20;

function listPartitionColumns(isShare: boolean, onShow: (open: OpenTransaction) => void): readonly Column<GroupPartition>[] {
  const reader: Column<GroupPartition> = isShare
    ? { title: "Members", numeric: true, wide: true, cell: ({ members }) => members }
    : { title: "Client", wide: true, cell: ({ owner }) => (owner === null ? UNKNOWN : <UserText text={owner.client} truncate />) };
  const lastCommit: Column<GroupPartition> = { title: "Last commit", wide: true, cell: ({ committedAtMs }) => formatAgo(committedAtMs) };
  return [
    { title: "Topic", sort: "partition", cell: ({ topic }) => <TopicLink topic={topic} /> },
    reader,
    { title: "Partition", numeric: true, cell: ({ partition }) => partition },
    { title: isShare ? "Start" : "Committed", numeric: true, wide: true, cell: ({ offset }) => formatInteger(offset) },
    { title: "End", numeric: true, wide: true, cell: ({ end }) => formatInteger(end) },
    {
      title: "Lag",
      sort: "lag",
      numeric: true,
      cell: ({ lag }) => <span class={(lag ?? "0") === "0" ? "muted" : "strong"}>{formatInteger(lag)}</span>,
    },
    { title: "Lag in time", sort: "lagMs", numeric: true, wide: true, cell: ({ lagMs }) => <LagTime lagMs={lagMs} /> },
    { title: "Waits at", cell: (row) => <HeldBy row={row} onShow={onShow} /> },
    ...(isShare ? [] : [lastCommit]),
  ];
}

export function PartitionsCard({ detail: { group, type, topics } }: { detail: GroupDetail }) {
  const partitions = topics.reduce((sum, topic) => sum + topic.partitions, 0);
  const [shown, show] = useState<OpenTransaction>();
  const list = useList({ sort: "partition" });
  const loaded = useApi<GroupPartitionList>(`${groupUrl(group)}/partitions`, { query: list.query, refreshMs: REFRESH_MS });
  const empty = list.search ? (
    <Empty icon="search" title="No topic matches" />
  ) : (
    <Empty icon="topics" title="No offsets to show">
      The group has no offsets in a topic that you may describe.
    </Empty>
  );
  return (
    <Card
      flush
      title="Partitions"
      description={partitions > 0 && `${formatCount(partitions, "partition")} in ${formatCount(topics.length, "topic")}`}
      actions={<SearchField label="Search topics" value={list.search} onChange={list.setSearch} />}
    >
      <PagedTable
        loaded={loaded}
        list={list}
        label="Partitions"
        columns={listPartitionColumns(type === "share", show)}
        rowKey={({ topic, partition }) => `${topic} ${partition}`}
        empty={empty}
      />
      {shown && <TransactionDialog open={shown} onClose={() => show(undefined)} />}
    </Card>
  );
}

function Assignment({ parts }: { parts: GroupMember["assigned"] | null | undefined }) {
  if (!parts?.length) return <span class="muted">None</span>;
  return (
    <>
      {parts.slice(0, SHOWN_TOPICS).map(({ name, partitions }) => (
        <div key={name}>
          <UserText text={name} /> <span class="muted">{formatRanges(partitions, "–")}</span>
        </div>
      ))}
      {parts.length > SHOWN_TOPICS && <div class="muted">and {formatInteger(parts.length - SHOWN_TOPICS)} more</div>}
    </>
  );
}

function Subscribed({ subscribed, pattern }: GroupMember) {
  if (subscribed === null) return <span class="muted">{UNKNOWN}</span>;
  const names = [...(pattern === null ? [] : [`Pattern ${pattern}`]), ...subscribed];
  return <Assignment parts={names.map((name) => ({ name, partitions: [] }))} />;
}

function Identity({ client, member, instance, application }: GroupMember) {
  return (
    <>
      <div class="strong">
        {application === null ? (
          <UserText text={client} truncate />
        ) : (
          <NameLink href={applicationUrl(application)} text={client} truncate />
        )}
      </div>
      <div class="muted small">
        <UserText text={instance === null ? member : `${member} (instance ${instance})`} mono truncate />
      </div>
    </>
  );
}

function listMemberColumns(type: GroupDetail["type"]): readonly Column<GroupMember>[] {
  const columns: Column<GroupMember>[] = [
    { title: "Client and member", cell: (member) => <Identity {...member} /> },
    { title: "Host", wide: true, cell: ({ host }) => <UserText text={host.replace(/^\//, "")} /> },
    ...(type === "streams" ? [] : [{ title: "Subscribes to", cell: (member: GroupMember) => <Subscribed {...member} /> }]),
    { title: "Assigned partitions", cell: ({ assigned }) => <Assignment parts={assigned} /> },
  ];
  if (type === "consumer" || type === "streams")
    columns.push({ title: "Target", wide: true, cell: ({ target }) => <Assignment parts={target} /> });
  if (type === "streams") {
    columns.push(
      { title: "Active tasks", wide: true, cell: ({ tasks }) => <Assignment parts={tasks?.active} /> },
      { title: "Standby tasks", wide: true, cell: ({ tasks }) => <Assignment parts={tasks?.standby} /> },
    );
  }
  if (type !== "classic") columns.push({ title: "Epoch", numeric: true, wide: true, cell: ({ epoch }) => formatInteger(epoch) });
  return columns;
}

export function MembersCard({ detail: { group, type, members } }: { detail: GroupDetail }) {
  const list = useList();
  const loaded = useApi<GroupMemberList>(`${groupUrl(group)}/members`, { query: list.query, refreshMs: REFRESH_MS });
  const empty =
    members === null ? (
      <Empty icon="access" title="The members cannot be shown">
        They read a topic that you may not describe, or their assignments are malformed.
      </Empty>
    ) : (
      <Empty icon="groups" title={list.search ? "No member matches" : "No members"}>
        {!list.search && "Nobody reads for this group now, so it can be reset or deleted."}
      </Empty>
    );
  return (
    <Card flush title="Members" actions={<SearchField label="Search members" value={list.search} onChange={list.setSearch} />}>
      <PagedTable
        loaded={loaded}
        list={list}
        label="Members"
        columns={listMemberColumns(type)}
        rowKey={({ member }) => member}
        empty={empty}
      />
    </Card>
  );
}
