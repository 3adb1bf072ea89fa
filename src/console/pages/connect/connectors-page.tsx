/** The page "Connectors". */
import type { ConnectorList, ConnectorRow } from "../../api/connect/connect-schemas.ts";
import { LagTime } from "../groups/group-parts.tsx";
import {
  Card,
  type Column,
  connectorUrl,
  Empty,
  formatInteger,
  NameLink,
  PagedTable,
  PageHeader,
  SearchField,
  UNKNOWN,
  UserText,
  useApi,
  useList,
} from "../kit/kit.ts";
import { ConnectorBadges, REFRESH_MS, TYPE_NAMES } from "./connector-parts.tsx";

const COLUMNS: readonly Column<ConnectorRow>[] = [
  {
    title: "Connector",
    cell: ({ name }) => <NameLink href={connectorUrl(name)} text={name} truncate />,
  },
  { title: "State", cell: (row) => <ConnectorBadges connector={row} /> },
  { title: "Type", wide: true, cell: ({ type }) => TYPE_NAMES[type] },
  { title: "Class", wide: true, cell: (row) => <UserText text={row.class?.split(".").at(-1) ?? UNKNOWN} truncate /> },
  { title: "Running tasks", numeric: true, wide: true, cell: (row) => `${row.runningTasks} of ${row.taskCount}` },
  { title: "Lag", numeric: true, cell: ({ lag }) => formatInteger(lag) },
  { title: "Lag in time", numeric: true, wide: true, cell: ({ lagMs }) => <LagTime lagMs={lagMs} /> },
];

export function ConnectorsPage() {
  const list = useList();
  const connectors = useApi<ConnectorList>("/connectors", { query: list.query, refreshMs: REFRESH_MS });
  const empty = <Empty icon="connectors" title={list.search === "" ? "Kafka Connect has no connectors" : "No connector matches"} />;
  return (
    <>
      <PageHeader title="Connectors" description="The connectors of Kafka Connect. Those with a failure come first." />
      <Card flush actions={<SearchField label="Search connectors" value={list.search} onChange={list.setSearch} />}>
        <PagedTable
          loaded={connectors}
          list={list}
          label="Connectors"
          columns={COLUMNS}
          rowKey={({ name }) => name}
          empty={connectors.data?.total === 0 ? empty : undefined}
        />
      </Card>
    </>
  );
}
