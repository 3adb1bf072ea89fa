/**
 * The page of one cluster link, with tabs for its topics, groups and problems. The API's response for each tab also describes the link
 * itself.
 */
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import type {
  LinkDetail,
  LinkedGroupList,
  LinkedGroupRow,
  LinkedTopicList,
  LinkedTopicRow,
  LinkNote,
  LinkNoteList,
} from "../../api/links/link-schemas.ts";
import {
  Await,
  Badge,
  Button,
  Card,
  type Column,
  Empty,
  formatCount,
  formatInteger,
  groupUrl,
  type List,
  type Loaded,
  linkUrl,
  NameLink,
  PageHeader,
  Pager,
  SearchField,
  Select,
  Table,
  topicUrl,
  UNKNOWN,
  UserText,
  useApi,
  useList,
  useQuery,
} from "../kit/kit.ts";
import { Copied, formatSeconds, isCopy, ProblemText, REFRESH_MS, STATES, StateBadge } from "./link-parts.tsx";
import { LinkStatsRow, Names, Notes, Options, SourceUse } from "./link-summary.tsx";
import { DeleteLinkDialog, FailoverDialog, PromoteDialog } from "./switch-dialogs.tsx";

const CRUMBS = [{ href: "/links", label: "Links" }];

function Actions({ link, onDone }: { link: LinkDetail; onDone: () => void }) {
  const [dialog, setDialog] = useState<"promote" | "failover" | "delete">();
  const shared = { link, onDone, onClose: () => setDialog(undefined) };
  const hasCopies = link.topicStates.some(({ state }) => isCopy(state));
  return (
    <>
      {hasCopies && (
        <Button kind="primary" onClick={() => setDialog("promote")}>
          Promote
        </Button>
      )}
      {hasCopies && <Button onClick={() => setDialog("failover")}>Fail over</Button>}
      <Button icon="trash" onClick={() => setDialog("delete")}>
        Delete
      </Button>
      {dialog === "promote" && <PromoteDialog {...shared} />}
      {dialog === "failover" && <FailoverDialog {...shared} />}
      {dialog === "delete" && <DeleteLinkDialog {...shared} />}
    </>
  );
}

interface LinkFrameProps<Page> {
  name: string;
  loaded: Loaded<Page>;
  children: (page: Page) => ComponentChildren;
}

function LinkFrame<Page extends { link: LinkDetail }>({ name, loaded, children }: LinkFrameProps<Page>) {
  const url = linkUrl(name);
  const link = loaded.data?.link;
  const hasFailed = link === undefined && loaded.error !== undefined;
  const tabs = [
    { href: url, label: "Topics" },
    { href: `${url}/groups`, label: "Groups" },
    { href: `${url}/problems`, label: "Problems" },
  ];
  const content = <Await loaded={loaded}>{children}</Await>;
  return (
    <>
      <PageHeader
        title={name}
        crumbs={CRUMBS}
        badges={link && <StateBadge state={link.state} />}
        actions={link?.mayChange && <Actions link={link} onDone={loaded.reload} />}
        {...(hasFailed ? {} : { tabs })}
      />
      {hasFailed ? <Card>{content}</Card> : content}
    </>
  );
}

interface ListCardProps<Row> {
  noun: string;
  list: List;
  page: { items: Row[]; total: number };
  columns: readonly Column<Row>[];
  rowKey: (row: Row) => string;
  filter?: ComponentChildren;
  /** What is shown if the list is empty although there is no search text. */
  children: ComponentChildren;
}

function ListCard<Row>({ noun, list, page: { items, total }, columns, rowKey, filter, children }: ListCardProps<Row>) {
  const empty =
    total > 0 ? (
      <Empty title="The list ends before this page" />
    ) : list.search === "" ? (
      children
    ) : (
      <Empty icon="search" title={`No ${noun} matches`} />
    );
  const actions = (
    <>
      <SearchField label={`Search ${noun}s`} value={list.search} onChange={list.setSearch} />
      {filter}
    </>
  );
  return (
    <Card flush title={formatCount(total, noun)} actions={actions}>
      <Table label={`The link's ${noun}s`} columns={columns} rows={items} rowKey={rowKey} sorting={list} empty={empty} />
      <Pager paging={list} total={total} />
    </Card>
  );
}

const TOPIC_STATES = ["waiting", "copying", "following", "promoting", "stopped", "conflict", "promoted", "failed-over"] as const;

const TOPIC_COLUMNS: readonly Column<LinkedTopicRow>[] = [
  {
    title: "Topic",
    sort: "name",
    cell: ({ topic, state }) => {
      const name = <UserText text={topic} truncate />;
      return state === "waiting" ? name : <a href={topicUrl(topic)}>{name}</a>;
    },
  },
  {
    title: "State",
    sort: "state",
    cell: ({ state, problem }) => (
      <span class="row">
        <StateBadge state={state} />
        {problem && (
          <span class="muted small">
            <UserText text={problem.code} />
          </span>
        )}
      </span>
    ),
  },
  { title: "Copied", sort: "copiedShare", numeric: true, wide: true, cell: (row) => <Copied share={row.copiedShare} /> },
  { title: "Records left", sort: "lagRecords", numeric: true, wide: true, cell: (row) => formatInteger(row.lagRecords) },
  { title: "Time left", sort: "secondsLeft", numeric: true, wide: true, cell: (row) => formatSeconds(row.secondsLeft || null) },
  { title: "Lag", sort: "lagSeconds", numeric: true, cell: (row) => formatSeconds(row.lagSeconds) },
  {
    title: "Written at source",
    sort: "directWriteAgeSeconds",
    wide: true,
    cell: ({ directWriteAgeSeconds: age }) =>
      age === null ? UNKNOWN : <span class="nowrap">{formatSeconds(Math.ceil(age) || 1)} ago</span>,
  },
];

export function LinkPage({ link: name = "" }: { link?: string }) {
  const list = useList({ sort: "name" });
  const [{ state }, change] = useQuery({ state: "", page: "1" });
  const loaded = useApi<LinkedTopicList>(`${linkUrl(name)}/topics`, { query: { ...list.query, state }, refreshMs: REFRESH_MS });
  const options = [["", "All states"] as const, ...TOPIC_STATES.map((each) => [each, STATES[each][1]] as const)];
  const filter = <Select label="State" hideLabel value={state} options={options} onChange={(to) => change({ state: to, page: "1" })} />;
  return (
    <LinkFrame name={name} loaded={loaded}>
      {({ link, ...page }) => (
        <>
          <Notes link={link} />
          <LinkStatsRow link={link} />
          <div class="columns">
            <SourceUse link={link} />
            <Options link={link} />
          </div>
          <ListCard noun="topic" list={list} page={page} columns={TOPIC_COLUMNS} rowKey={({ topic }) => topic} filter={filter}>
            {state === "" ? (
              <Empty icon="topics" title="No topics to show">
                The link adds a topic when the source has one that it chooses. You see the topics that you may describe.
              </Empty>
            ) : (
              <Empty icon="search" title="No topic has this state" />
            )}
          </ListCard>
        </>
      )}
    </LinkFrame>
  );
}

const GROUP_COLUMNS: readonly Column<LinkedGroupRow>[] = [
  {
    title: "Group",
    sort: "name",
    cell: ({ group }) => <NameLink href={groupUrl(group)} text={group} truncate />,
  },
  { title: "State", sort: "state", cell: ({ state }) => <StateBadge state={state} /> },
  { title: "Topics", wide: true, cell: ({ topics }) => <Names names={topics} /> },
  { title: "Members at source", sort: "membersAtSource", numeric: true, cell: (row) => formatInteger(row.membersAtSource) },
];

export function LinkGroupsPage({ link: name = "" }: { link?: string }) {
  const list = useList({ sort: "membersAtSource", order: "desc" });
  const loaded = useApi<LinkedGroupList>(`${linkUrl(name)}/groups`, { query: list.query, refreshMs: REFRESH_MS });
  return (
    <LinkFrame name={name} loaded={loaded}>
      {(page) => (
        <>
          <Notes link={page.link} />
          <ListCard noun="group" list={list} page={page} columns={GROUP_COLUMNS} rowKey={({ group }) => group}>
            <Empty icon="groups" title="No groups to show">
              The link copies each group of the source that reads one of its topics. You see the groups that you may describe.
            </Empty>
          </ListCard>
        </>
      )}
    </LinkFrame>
  );
}

const NOTE_COLUMNS: readonly Column<LinkNote>[] = [
  {
    title: "Kind",
    cell: ({ severity }) => (severity === "problem" ? <Badge tone="danger">Problem</Badge> : <Badge tone="warning">Warning</Badge>),
  },
  { title: "Cause and remedy", cell: (note) => <ProblemText problem={note} /> },
  { title: "Code", wide: true, cell: ({ code }) => <UserText text={code} mono /> },
];

export function LinkProblemsPage({ link: name = "" }: { link?: string }) {
  const list = useList();
  const loaded = useApi<LinkNoteList>(`${linkUrl(name)}/problems`, { query: list.query, refreshMs: REFRESH_MS });
  return (
    <LinkFrame name={name} loaded={loaded}>
      {(page) => (
        <ListCard noun="problem" list={list} page={page} columns={NOTE_COLUMNS} rowKey={(note) => JSON.stringify(note)}>
          <Empty icon="ok" title="No problems or warnings" />
        </ListCard>
      )}
    </LinkFrame>
  );
}
