/** The first page: health, what needs attention, and the traffic of the last hour. */
import type { ClusterOverview } from "../../api/cluster/cluster-schemas.ts";
import {
  Await,
  Badge,
  Card,
  type Column,
  Command,
  Empty,
  Facts,
  formatByteRate,
  formatBytes,
  formatCompact,
  formatCount,
  formatDuration,
  formatInteger,
  formatPercent,
  formatRate,
  getTenant,
  isAllowed,
  isMember,
  LinkButton,
  LiveBadge,
  NameLink,
  PageHeader,
  Stat,
  Stats,
  session,
  Table,
  topicUrl,
  UNKNOWN,
  UserText,
  useApi,
  useServerEvent,
} from "../kit/kit.ts";
import { EventsCard } from "./events-card.tsx";
import { HealthWithConnectors } from "./failed-connectors.tsx";
import { Health } from "./health.tsx";
import { HistoryCharts } from "./history-charts.tsx";
import { NoPermissions } from "./no-permissions.tsx";
import { TenantFacts } from "./tenant-facts.tsx";
import "./overview.css";

const TOPIC_COLUMNS: readonly Column<ClusterOverview["busiestTopics"][number]>[] = [
  {
    title: "Topic",
    cell: ({ name }) => <NameLink href={topicUrl(name)} text={name} truncate />,
  },
  { title: "Produced", numeric: true, cell: (topic) => formatByteRate(topic.producedBytes) },
  { title: "Consumed", numeric: true, cell: (topic) => formatByteRate(topic.fetchedBytes) },
  { title: "Records", numeric: true, wide: true, cell: (topic) => formatRate(topic.producedRecords) },
];

function Totals({ cluster: { totals, latency, counts } }: { cluster: ClusterOverview }) {
  const records = (rate: number | undefined) => rate !== undefined && `${formatCompact(rate)} records/s`;
  return (
    <Stats>
      <Stat label="Produced" value={formatByteRate(totals?.producedBytes)} hint={records(totals?.producedRecords)} />
      <Stat label="Consumed" value={formatByteRate(totals?.fetchedBytes)} hint={records(totals?.fetchedRecords)} />
      {!isMember() && (
        <Stat
          label="Produce latency, p99"
          value={formatDuration(latency?.p99Ms)}
          hint={latency && `Median ${formatDuration(latency.p50Ms)}`}
        />
      )}
      <Stat
        label="Stored"
        value={formatBytes(totals?.storedBytes)}
        hint={counts.topics !== null && `In ${formatCount(counts.topics, "topic")}`}
      />
    </Stats>
  );
}

function BusiestTopics({ topics }: { topics: ClusterOverview["busiestTopics"] }) {
  const all = (
    <LinkButton small href="/topics">
      All topics
    </LinkButton>
  );
  const empty = (
    <Empty icon="topics" title="All topics are quiet">
      A topic appears here while it is written or read.
    </Empty>
  );
  return (
    <Card flush title="Busiest topics" actions={all}>
      <Table label="Busiest topics" columns={TOPIC_COLUMNS} rows={topics} rowKey={({ name }) => name} empty={empty} />
    </Card>
  );
}

function ClusterFacts({ cluster: { counts, wal, version, commit, clusterId } }: { cluster: ClusterOverview }) {
  const partitions = (
    <span class="row">
      {formatInteger(counts.partitions)}
      {(counts.offlinePartitions ?? 0) > 0 && <Badge tone="danger">{formatInteger(counts.offlinePartitions)} offline</Badge>}
    </span>
  );
  const all = (
    <LinkButton small href="/brokers">
      All brokers
    </LinkButton>
  );
  return (
    <Card title="Cluster" actions={all}>
      <div class="overview-facts">
        <Facts
          items={[
            ["Serving brokers", counts.brokers === null ? UNKNOWN : `${formatInteger(counts.servingBrokers)} of ${counts.brokers}`],
            ["Connections", formatInteger(counts.connections)],
            ["Topics", formatInteger(counts.topics)],
            ["Partitions", partitions],
            ["Fullest WAL", wal ? `${formatPercent(wal.usedBytes / wal.capacityBytes)} of ${formatBytes(wal.capacityBytes)}` : UNKNOWN],
            ["Version", `${version} (${commit})`],
            ["Cluster id", clusterId ? <UserText text={clusterId} mono /> : UNKNOWN],
          ]}
        />
      </div>
    </Card>
  );
}

function Welcome({ tenant }: { tenant?: string }) {
  if (!isAllowed("createTopics"))
    return (
      <Card>
        <Empty icon="topics" title="No topics to show" />
      </Card>
    );
  const create = (
    <LinkButton kind="primary" icon="plus" href="/topics?create=1">
      Create a topic
    </LinkButton>
  );
  return (
    <Card>
      <Empty icon="topics" title="Welcome to Weir" action={create}>
        <div class="stack">
          <p>
            {tenant === undefined ? "This cluster" : `The tenant ${tenant}`} has no topics yet. Create one here, or send a first record with
            any Kafka client. Its traffic then appears on this page.
          </p>
          <Command text={`echo hello | weir produce ${tenant === undefined ? "" : `${tenant}.`}greetings`} />
        </div>
      </Empty>
    </Card>
  );
}

function Content({ cluster }: { cluster: ClusterOverview }) {
  const tenant = getTenant();
  const facts = tenant === undefined ? <ClusterFacts cluster={cluster} /> : <TenantFacts name={tenant} />;
  if (cluster.totals === null) {
    const [administered] = session.value?.administers ?? [];
    return (
      <>
        {administered === undefined ? <NoPermissions /> : <Welcome tenant={administered} />}
        {tenant !== undefined && facts}
      </>
    );
  }
  return (
    <>
      {session.value?.showsConnectors ? <HealthWithConnectors cluster={cluster} /> : <Health cluster={cluster} />}
      {cluster.counts.topics === 0 ? (
        <>
          <Welcome />
          {facts}
        </>
      ) : (
        <>
          <Totals cluster={cluster} />
          <HistoryCharts />
          <div class="columns">
            <BusiestTopics topics={cluster.busiestTopics} />
            {facts}
          </div>
        </>
      )}
      <EventsCard cluster={cluster} />
    </>
  );
}

export function OverviewPage() {
  // The overview comes from a stream of server-sent events. It is also loaded once with an ordinary request, because the browser cannot
  // read the error of a rejected event stream.
  const first = useApi<ClusterOverview>("/cluster");
  const live = useServerEvent<ClusterOverview>("cluster");
  return (
    <>
      <PageHeader title="Overview" actions={<LiveBadge />} />
      <Await loaded={live === undefined ? first : { ...first, data: live, error: undefined }}>
        {(cluster) => <Content cluster={cluster} />}
      </Await>
    </>
  );
}
