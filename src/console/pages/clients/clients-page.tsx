/** The page "Clients": the applications that use the cluster, and their latest problems. */
import type { ClientApplication, ClientList } from "../../api/clients/client-schemas.ts";
import {
  Card,
  type Column,
  Empty,
  formatByteRate,
  formatCount,
  formatInteger,
  formatRate,
  LinkButton,
  NameLink,
  PagedTable,
  PageHeader,
  SearchField,
  Select,
  topicUrl,
  useApi,
  useList,
  useQuery,
} from "../kit/kit.ts";
import { ApplicationLink, ErrorItem, FirstOf, GapNotices, Library, listProblems, REFRESH_MS, Status, UserName } from "./client-parts.tsx";

const renderRate = (bytes: number) => <span class={bytes === 0 ? "muted" : undefined}>{formatByteRate(bytes)}</span>;

const COLUMNS: readonly Column<ClientApplication>[] = [
  { title: "Client id", cell: (application) => <ApplicationLink application={application} /> },
  { title: "User", wide: true, cell: ({ principal }) => <UserName principal={principal} /> },
  { title: "Status", cell: (application) => <Status application={application} /> },
  { title: "Library", wide: true, cell: ({ software }) => <Library software={software} /> },
  {
    title: "Address",
    wide: true,
    cell: ({ addresses, zones }) => (
      <>
        <FirstOf texts={addresses} />
        {zones.length > 0 && (
          <div class="muted small">
            <FirstOf texts={zones} />
          </div>
        )}
      </>
    ),
  },
  { title: "Connections", numeric: true, wide: true, cell: ({ connections }) => formatInteger(connections) },
  { title: "Produced", numeric: true, wide: true, cell: ({ rates }) => renderRate(rates.producedBytes) },
  { title: "Consumed", numeric: true, wide: true, cell: ({ rates }) => renderRate(rates.fetchedBytes) },
  { title: "Requests", numeric: true, wide: true, cell: ({ rates }) => formatRate(rates.requests) },
];

const SHOWN = [
  ["", "All applications"],
  ["problems", "With problems"],
  ["tools", "Also Weir's tools"],
] as const;

function Problems({ applications }: { applications: readonly ClientApplication[] }) {
  const failing = applications.filter((application) => listProblems(application).length > 0);
  if (failing.length === 0) return null;
  return (
    <Card flush title="Problems" description="The latest error of each application above. An application's page has all its errors.">
      <ul class="clients-findings" aria-label="Problems">
        {failing.map((application) => (
          <ErrorItem key={application.id} application={application} error={listProblems(application)[0]!} />
        ))}
      </ul>
    </Card>
  );
}

export function ClientsPage() {
  const list = useList({ limit: 25 });
  const [{ show, topic }, change] = useQuery({ show: "", topic: "", page: "1" });
  const query = { ...list.query, topic, problems: show === "problems", tools: show === "tools" };
  const clients = useApi<ClientList>("/clients", { query, refreshMs: REFRESH_MS });
  const empty =
    list.search + topic !== "" || show === "problems" ? (
      <Empty icon="search" title="No application matches" action={<LinkButton href="/clients">Show all applications</LinkButton>} />
    ) : (
      <Empty icon="clients" title="No applications to show">
        An application appears when it connects. Without DESCRIBE on the cluster, you see those of your own user, and of the tenants that
        you administer.
      </Empty>
    );
  const filters = (
    <>
      <SearchField label="Search clients" value={list.search} onChange={list.setSearch} />
      <Select label="Show" hideLabel value={show} options={SHOWN} onChange={(value) => change({ show: value, page: "1" })} />
    </>
  );
  return (
    <>
      <PageHeader title="Clients" description="Which applications use the cluster, which errors they get, and what to change." />
      <GapNotices list={clients.data} />
      <Card
        flush
        title={clients.data === undefined ? "All applications" : formatCount(clients.data.total, "application")}
        description={
          topic && (
            <>
              For the topic <NameLink href={topicUrl(topic)} text={topic} />
            </>
          )
        }
        actions={filters}
      >
        <div class="clients-table">
          <PagedTable loaded={clients} list={list} label="Applications" columns={COLUMNS} rowKey={({ id }) => id} empty={empty} />
        </div>
      </Card>
      <Problems applications={clients.data?.items ?? []} />
    </>
  );
}
