/** The page for a topic's Iceberg table: its state, its columns, and sample code that reads it. */
import { useState } from "preact/hooks";
import type { TableRow, TopicTable } from "../../api/tables/table-schemas.ts";
import type { TopicDetail } from "../../api/topics/topic-schemas.ts";
import {
  Await,
  Button,
  Card,
  type Column,
  CopyButton,
  Empty,
  Facts,
  formatAgo,
  formatBytes,
  formatCount,
  formatDuration,
  formatInteger,
  Notice,
  QuotingText,
  Segmented,
  Stat,
  Stats,
  StatusBadge,
  Table,
  toBrowserUrl,
  topicUrl,
  toSentence,
  UNKNOWN,
  UserText,
  useApi,
} from "../kit/kit.ts";
import { DropTableDialog, TurnOffDialog, TurnOnDialog } from "./table-dialogs.tsx";
import { TopicFrame } from "./topic-frame.tsx";

type Detail = NonNullable<TopicTable["detail"]>;
type Readers = NonNullable<TopicTable["readers"]>;
type DialogName = "on" | "off" | "drop";

const REFRESH_MS = 3000;
const GAPS_SHOWN = 5;

const STATES = {
  starting: ["info", "Starting"],
  current: ["ok", "Current"],
  behind: ["warning", "Behind"],
  waiting: ["warning", "Waiting"],
  stopped: ["danger", "Stopped"],
  off: ["neutral", "Off"],
  unknown: ["neutral", "Unknown"],
} as const;

const READERS = [
  ["duckdb", "DuckDB"],
  ["pyiceberg", "PyIceberg"],
  ["spark", "Spark"],
] as const;

const COLUMNS: readonly Column<Detail["columns"][number]>[] = [
  { title: "Name", cell: ({ name }) => <UserText text={name} mono /> },
  { title: "Type", cell: ({ type }) => <UserText text={type} mono /> },
];

function Notices({ table: { problem, gaps, state }, detail }: { table: TableRow; detail: Detail | null }) {
  const lastError = detail?.lastError;
  return (
    <>
      {problem && (
        <Notice tone={state === "stopped" ? "danger" : "warning"}>
          <p class="strong">
            <UserText text={toSentence(problem.message)} />
          </p>
          {problem.remedy && <QuotingText text={toSentence(problem.remedy)} />}
        </Notice>
      )}
      {gaps.length > 0 && (
        <Notice tone="warning" title="The topic has deleted or compacted records before the table had them">
          {gaps.slice(0, GAPS_SHOWN).map(({ partition, from, to }) => (
            <p key={`${partition} ${from}`}>
              Partition {partition}: offsets {formatInteger(from)} to {formatInteger(BigInt(to) - 1n)}
            </p>
          ))}
          {gaps.length > GAPS_SHOWN && <p>And {formatCount(gaps.length - GAPS_SHOWN, "more gap")}.</p>}
        </Notice>
      )}
      {detail?.warnings.map((warning) => (
        <Notice key={warning} tone="warning">
          <UserText text={warning} />
        </Notice>
      ))}
      {lastError && (
        <Notice title="The newest error row">
          <UserText text={toSentence(lastError)} /> The column <code>_kafka_value</code> has the record.
        </Notice>
      )}
    </>
  );
}

function TableStatsRow({ table }: { table: TableRow }) {
  const { lagOffsets, lagMs, files } = table;
  const waiting = lagOffsets === "0" ? "It has all uploaded records" : lagMs !== null && `Offsets, waiting for ${formatDuration(lagMs)}`;
  return (
    <Stats>
      <Stat label="Rows" value={formatInteger(table.rows)} />
      <Stat label="Lag" value={formatInteger(lagOffsets)} hint={waiting} />
      <Stat label="Error rows" value={formatInteger(table.errorRows)} />
      <Stat label="Size" value={formatBytes(table.bytes)} hint={files !== null && `In ${formatCount(files, "file")}`} />
    </Stats>
  );
}

function Lines({ readers }: { readers: Readers }) {
  const [reader, setReader] = useState<keyof Readers>("duckdb");
  const text = readers[reader];
  const secrets = [...new Set(text.match(/\b(?:USER|PASSWORD|TOKEN|CLIENT_ID|SECRET|ACCESS_KEY|SECRET_KEY)(?=['":])/g))];
  return (
    <Card title="Read it" actions={<Segmented label="Reader" options={READERS} value={reader} onChange={setReader} />}>
      <div class="stack">
        <div class="command topics-lines">
          <code>{text}</code>
          <CopyButton text={text} label="Copy the lines" />
        </div>
        {secrets.length > 0 && <p class="muted small">Replace {secrets.join(", ")} with your own.</p>}
      </div>
    </Card>
  );
}

function Place({ label, uri }: { label: string; uri: string }) {
  return (
    <div>
      <p class="muted small">{label}</p>
      <UserText text={uri} mono />
    </div>
  );
}

function Summary(props: { topic: TopicDetail; table: TableRow; detail: Detail | null; open: (dialog: DialogName) => void }) {
  const { topic, table, detail, open } = props;

  const isOff = table.state === "off";
  const actions = (
    <>
      {topic.allowed.changeSettings && (
        <Button small icon={isOff ? "play" : "pause"} onClick={() => open(isOff ? "on" : "off")}>
          {isOff ? "Turn on" : "Turn off"}
        </Button>
      )}
      {topic.allowed.delete && (
        <Button small icon="trash" onClick={() => open("drop")}>
          Drop table
        </Button>
      )}
    </>
  );

  return (
    <Card title={<UserText text={`${table.namespace}.${table.name}`} />} actions={actions}>
      <div class="stack">
        <Facts
          items={[
            ["State", <StatusBadge key="state" look={STATES[table.state]} />],
            ["Mode", table.mode],
            ["Last commit", formatAgo(table.committedAtMs)],
            ["Committer", table.committer === null ? UNKNOWN : `Broker ${table.committer}`],
          ]}
        />
        {detail?.catalogUri && <Place label="Catalog" uri={detail.catalogUri} />}
        {detail?.location && <Place label="Location" uri={detail.location} />}
      </div>
    </Card>
  );
}

function NoTable({ topic, onTurnOn }: { topic: TopicDetail; onTurnOn: () => void }) {
  const { changeSettings, read } = topic.allowed;
  const lacking = changeSettings && read ? null : "To turn it on, you need the permissions to read the topic and to change its settings.";
  const refusal = topic.isInternal ? "An internal topic cannot have one." : lacking;
  const action = refusal === null && (
    <Button kind="primary" onClick={onTurnOn}>
      Turn on the table
    </Button>
  );
  return (
    <Card>
      <Empty icon="topics" title="This topic has no table" action={action}>
        An Iceberg table has the topic's records as rows, for SQL in DuckDB, Spark and other engines. {refusal}
      </Empty>
    </Card>
  );
}

function TableView({ topic }: { topic: TopicDetail }) {
  const loaded = useApi<TopicTable>(`${topicUrl(topic.name)}/table`, { query: { consoleUrl: toBrowserUrl("") }, refreshMs: REFRESH_MS });
  const [dialog, setDialog] = useState<DialogName>();
  const shared = { topic: topic.name, onDone: loaded.reload, onClose: () => setDialog(undefined) };
  return (
    <Await loaded={loaded}>
      {({ table, detail, readers }) => (
        <>
          {table === null ? (
            <NoTable topic={topic} onTurnOn={() => setDialog("on")} />
          ) : (
            <>
              <Notices table={table} detail={detail} />
              <TableStatsRow table={table} />
              <Summary topic={topic} table={table} detail={detail} open={setDialog} />
            </>
          )}
          {readers && topic.allowed.read && <Lines readers={readers} />}
          {detail && detail.columns.length > 0 && (
            <Card title="Columns" flush>
              <Table label="Columns" columns={COLUMNS} rows={detail.columns} rowKey={({ name }) => name} />
            </Card>
          )}
          {dialog === "on" && <TurnOnDialog {...shared} mode={table?.mode} />}
          {dialog === "off" && <TurnOffDialog {...shared} />}
          {dialog === "drop" && table && <DropTableDialog {...shared} name={table.name} />}
        </>
      )}
    </Await>
  );
}

export function TopicTablePage({ topic: name = "" }: { topic?: string }) {
  return <TopicFrame topic={name}>{(topic) => <TableView topic={topic} />}</TopicFrame>;
}
