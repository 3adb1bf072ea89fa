/**
 * What the brokers have seen of a group in the last hour: errors, subscriptions, offset commits that went backwards, and replaced members.
 */
import type { ComponentChildren } from "preact";
import type { GroupSubscription } from "../../../client/admin/result-schemas.ts";
import type { GroupFacts } from "../../api/groups/fact-schemas.ts";
import { ErrorItem, keyOfError } from "../clients/client-parts.tsx";
import { CreatedTopics } from "../clients/created-topics.tsx";
import { TrendCard } from "../clients/trend-card.tsx";
import { Badge, Card, type Column, formatAgo, formatCount, formatInteger, formatTime, Notice, Table, UserText } from "../kit/kit.ts";
import { TopicLink } from "./group-parts.tsx";

const SHOWN_PROBLEMS = 3;
const SHOWN_TOPICS = 100;

export const listUnread = ({ subscriptions }: GroupFacts): string[] => subscriptions?.flatMap(({ problem }) => problem ?? []) ?? [];

/** Shows a group's errors, its subscribed partitions that nobody reads, and automatically created topics. It is empty if there are none. */
export function GroupProblems({ facts }: { facts: GroupFacts }) {
  const { errors, errorCount } = facts;
  const unread = listUnread(facts);
  return (
    <>
      {errors.length > 0 && (
        <Card flush title="Errors" description={`${formatCount(errorCount ?? 0, "error")} in the last hour. The latest come first.`}>
          <ul class="clients-findings" aria-label="Errors">
            {errors.map(({ application, error }) => (
              <ErrorItem key={application.id + keyOfError(error)} application={application} error={error} />
            ))}
          </ul>
        </Card>
      )}
      {unread.length > 0 && (
        <Notice tone="warning" title="Subscriptions and assignments differ">
          {unread.slice(0, SHOWN_PROBLEMS).map((problem) => (
            <div key={problem}>
              <UserText text={problem} />
            </div>
          ))}
          {unread.length > SHOWN_PROBLEMS && <div>The tab Members has {formatCount(unread.length - SHOWN_PROBLEMS, "more topic")}.</div>}
        </Notice>
      )}
      <CreatedTopics topics={facts.createdTopics} />
    </>
  );
}

const SUBSCRIPTION_COLUMNS: readonly Column<GroupSubscription>[] = [
  { title: "Topic", cell: ({ topic, partitions }) => (partitions === 0 ? <UserText text={topic} /> : <TopicLink topic={topic} />) },
  { title: "Subscribers", numeric: true, cell: ({ subscribers }) => formatInteger(subscribers) },
  {
    title: "Partitions with a subscriber",
    numeric: true,
    cell: ({ partitions, assigned, problem }) => {
      const text = partitions === 0 ? "No such topic" : `${formatInteger(assigned)} of ${formatInteger(partitions)}`;
      return problem === null ? text : <Badge tone="warning">{text}</Badge>;
    },
  },
  { title: "Assigned to other members", numeric: true, wide: true, cell: ({ misassigned }) => formatInteger(misassigned) },
];

export function SubscriptionsCard({ facts: { subscriptions } }: { facts: GroupFacts }) {
  if (!subscriptions?.length) return null;
  const cut = subscriptions.length > SHOWN_TOPICS ? ` These are ${SHOWN_TOPICS} of ${formatInteger(subscriptions.length)} topics.` : "";
  return (
    <Card flush title="Subscriptions" description={`What the members subscribe to, and what they are assigned.${cut}`}>
      <Table
        label="Subscriptions"
        columns={SUBSCRIPTION_COLUMNS}
        rows={subscriptions.slice(0, SHOWN_TOPICS)}
        rowKey={({ topic }) => topic}
      />
    </Card>
  );
}

interface RecentProps<Event> {
  title: string;
  description: string;
  column: string;
  recent: { readonly count: number; readonly latest: readonly Event[] } | null;
  show: (event: Event) => ComponentChildren;
}

function RecentCard<Event extends { readonly atMs: number }>({ title, description, column, recent, show }: RecentProps<Event>) {
  if (!recent?.count) return null;
  const rows = recent.latest.map((event, index) => ({ event, index }));
  const columns: readonly Column<(typeof rows)[number]>[] = [
    {
      title: "Time",
      cell: ({ event: { atMs } }) => (
        <time class="nowrap" title={formatTime(atMs)}>
          {formatAgo(atMs)}
        </time>
      ),
    },
    { title: column, cell: ({ event }) => show(event) },
  ];
  return (
    <Card flush title={title} description={`${formatInteger(recent.count)} in the last hour. ${description}`}>
      <Table label={title} columns={columns} rows={rows} rowKey={({ index }) => index} empty={null} />
    </Card>
  );
}

export function GroupActivity({ facts: { trend, rewinds, replacements } }: { facts: GroupFacts }) {
  return (
    <>
      <TrendCard
        timesMs={trend.timesMs}
        charts={[
          { label: "Members", values: trend.members },
          { label: "Connections of its applications", values: trend.connections },
          { label: "Errors", values: trend.errors, isCount: true },
          ...(rewinds?.count ? [{ label: "Commits that went backwards", values: trend.rewinds, isCount: true }] : []),
          ...(replacements?.count ? [{ label: "Replaced members", values: trend.replacements, isCount: true }] : []),
        ]}
      />
      <RecentCard
        title="Commits that went backwards"
        description="A consumer that starts from such a commit reads records again."
        column="Commit"
        recent={rewinds}
        show={({ message }) => <UserText text={message} />}
      />
      <RecentCard
        title="Replaced members"
        description="A process has joined with the group.instance.id of a member. A restart does that once."
        column="Instance id"
        recent={replacements}
        show={({ instance }) => <UserText text={instance} mono />}
      />
    </>
  );
}
