/** The console's page for one topic: its findings (detected problems), its stats, its monthly cost, its clients and its partitions. */

import { useState } from "preact/hooks";
import type { History, TopicsEvent } from "../../api/stats/stats-schemas.ts";
import type { PartitionList, PartitionRow, TopicDetail, TopicPrice } from "../../api/topics/topic-schemas.ts";
import { LoadedFindings, useFindings } from "../clients/findings-card.tsx";
import { TopicClients } from "../clients/topic-clients.tsx";
import {
  Await,
  Badge,
  Button,
  Card,
  type Column,
  formatByteRate,
  formatBytes,
  formatCompact,
  formatCount,
  formatDollars,
  formatDuration,
  formatInteger,
  IconButton,
  PagedTable,
  Stat,
  Stats,
  topicUrl,
  useApi,
  useChartRange,
  useList,
  useServerEvent,
} from "../kit/kit.ts";
import { ThroughputChart } from "../overview/history-charts.tsx";
import { countBetween } from "./count-between.ts";
import { MissingStats } from "./notices.tsx";
import { AddPartitionsDialog, DeleteRecordsDialog } from "./topic-dialogs.tsx";
import { TopicFrame } from "./topic-frame.tsx";

const OFFSETS_MS = 5000;
const TOPIC_MS = 30_000;
const HISTORY_MS = 10_000;
const PRICE_MS = 60_000;

function Price({ name }: { name: string }) {
  const { data, error } = useApi<TopicPrice>(`${topicUrl(name)}/price`, { refreshMs: PRICE_MS });
  const basis =
    data &&
    (data.objectBytes === 0 ? "Nothing in the bucket yet" : `Estimated from ${formatDuration(data.measuredSeconds * 1000)} of uptime`);
  const hint = error ? "Not available now" : basis;
  return <Stat label={`${data?.service ?? "Bucket"} for a month`} value={formatDollars(data?.dollarsPerMonth)} hint={hint} />;
}

function TopicStatsRow({ topic }: { topic: TopicDetail }) {
  const event = useServerEvent<TopicsEvent>("topics", { topics: [topic.name] });
  const live = event?.topics.find(({ name }) => name === topic.name) ?? topic;
  return (
    <>
      <MissingStats missing={(event ?? topic).missing} />
      <Stats>
        <Stat label="Size" value={formatBytes(live.storedBytes)} hint={`In ${formatCount(topic.partitions, "partition")}`} />
        <Stat label="Produced" value={formatByteRate(live.producedBytes)} hint={`${formatCompact(live.producedRecords)} records/s`} />
        <Stat label="Consumed" value={formatByteRate(live.fetchedBytes)} hint={`${formatCompact(live.fetchedRecords)} records/s`} />
        {topic.allowed.price && <Price name={topic.name} />}
      </Stats>
    </>
  );
}

function Throughput({ name }: { name: string }) {
  const { range, rangeSwitch } = useChartRange();
  const history = useApi<History>("/cluster/history", { query: { topic: name, range }, refreshMs: HISTORY_MS });
  return (
    <Card title="Throughput" actions={rangeSwitch}>
      <Await loaded={history}>
        {(data) => <ThroughputChart label={`Bytes a second in the last ${range}`} history={data} height={150} />}
      </Await>
    </Card>
  );
}

const spanOf = ({ startOffset, endOffset, gaps }: PartitionRow): bigint | null =>
  startOffset === null || endOffset === null ? null : countBetween(startOffset, endOffset, gaps);

const COLUMNS: readonly Column<PartitionRow>[] = [
  { title: "Partition", cell: (row) => row.partition },
  {
    title: "Leader",
    cell: ({ owner }) => (owner === null ? <Badge tone="danger">Offline</Badge> : <span class="nowrap">Broker {owner}</span>),
  },
  { title: "Start", numeric: true, cell: (row) => formatInteger(row.startOffset) },
  { title: "End", numeric: true, cell: (row) => formatInteger(row.endOffset) },
  { title: "Difference", numeric: true, wide: true, cell: (row) => formatInteger(spanOf(row)) },
];

function Partitions({ topic, onChanged }: { topic: TopicDetail; onChanged: () => void }) {
  const list = useList();
  const query = { skip: list.skip, limit: list.limit };
  const partitions = useApi<PartitionList>(`${topicUrl(topic.name)}/partitions`, { query, refreshMs: OFFSETS_MS });
  const [dialog, setDialog] = useState<"add" | PartitionRow>();
  const onDone = () => {
    partitions.reload();
    onChanged();
  };
  const shared = { topic, onDone, onClose: () => setDialog(undefined) };
  const trim: Column<PartitionRow> = {
    title: "",
    cell: (row) => <IconButton icon="trash" label={`Delete records of partition ${row.partition}`} onClick={() => setDialog(row)} />,
  };
  const isOrdinary = !topic.isInternal && topic.copy === null;
  const columns = topic.allowed.deleteRecords && isOrdinary && topic.cleanupPolicy !== "compact" ? [...COLUMNS, trim] : COLUMNS;
  const add = topic.allowed.addPartitions && isOrdinary && (
    <Button small icon="plus" onClick={() => setDialog("add")}>
      Add partitions
    </Button>
  );
  return (
    <>
      <Card title="Partitions and offsets" actions={add} flush>
        <PagedTable loaded={partitions} list={list} label="Partitions" columns={columns} rowKey={(row) => row.partition} />
      </Card>
      {dialog === "add" ? <AddPartitionsDialog {...shared} /> : dialog && <DeleteRecordsDialog {...shared} row={dialog} />}
    </>
  );
}

export function TopicPage({ topic: name = "" }: { topic?: string }) {
  const findings = useFindings({ topic: name });
  return (
    <TopicFrame topic={name} refreshMs={TOPIC_MS}>
      {(topic, reload) => (
        <>
          <LoadedFindings loaded={findings} />
          <TopicStatsRow topic={topic} />
          <Throughput name={name} />
          <TopicClients topic={name} />
          <Partitions topic={topic} onChanged={reload} />
        </>
      )}
    </TopicFrame>
  );
}
