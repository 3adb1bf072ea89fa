/**
 * The console's "Clients" page. It shows the detected problems and the latest errors of all client applications, followed by a table of the
 * applications.
 */
import { useState } from "preact/hooks";
import type { ClientApplication, ClientList } from "../../api/clients/client-schemas.ts";
import {
  Button,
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
import { ApplicationLink, ErrorItem, FirstOf, GapNotices, Library, REFRESH_MS, Status, UserName } from "./client-parts.tsx";
import { FindingsCard } from "./findings-card.tsx";
import { SilencesCard } from "./silences.tsx";

const renderRate = (bytes: number) => <span class={bytes === 0 ? "muted" : undefined}>{formatByteRate(bytes)}</span>;

const listColumns = (isComplete: boolean): readonly Column<ClientApplication>[] => [
  { title: "Client id", cell: (application) => <ApplicationLink application={application} /> },
  { title: "User", wide: true, cell: ({ principal }) => <UserName principal={principal} /> },
  { title: "Status", cell: (application) => <Status application={application} isComplete={isComplete} /> },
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

/** The number of errors that are shown before "Show more". More would push the table of applications off the screen. */
const FIRST_ERRORS = 3;

function Problems({ errors: { items, total } }: Pick<ClientList, "errors">) {
  const [showsMore, setShowsMore] = useState(false);
  if (total === 0) return null;
  const shown = showsMore ? items : items.slice(0, FIRST_ERRORS);
  return (
    <Card flush title="Problems" description="The latest error of each application. An application's page has all its errors.">
      <ul class="clients-findings" aria-label="Problems">
        {shown.map(({ application, error }) => (
          <ErrorItem key={application.id} application={application} error={error} />
        ))}
      </ul>
      {total > FIRST_ERRORS && (
        <div class="clients-more row">
          <Button small expanded={showsMore} onClick={() => setShowsMore(!showsMore)}>
            {showsMore ? "Show fewer" : "Show more"}
          </Button>
          {total > shown.length && (
            <span class="muted">And {formatCount(total - shown.length, "more application")} with errors. The table lists them first.</span>
          )}
        </div>
      )}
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
  // These filters are in the page header, because they also filter the cards above the table. Inside the table's card, the search field
  // would move while somebody types.
  const filters = (
    <>
      <SearchField label="Search clients" value={list.search} onChange={list.setSearch} />
      <Select label="Show" hideLabel value={show} options={SHOWN} onChange={(value) => change({ show: value, page: "1" })} />
    </>
  );
  return (
    <>
      <PageHeader
        title="Clients"
        description="Which applications use the cluster, what goes wrong for them, and what to change."
        actions={filters}
      />
      <GapNotices list={clients.data} />
      <FindingsCard list={clients.data?.findings} />
      <SilencesCard />
      {clients.data && <Problems errors={clients.data.errors} />}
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
      >
        <div class="clients-table">
          <PagedTable
            loaded={clients}
            list={list}
            label="Applications"
            columns={listColumns(clients.data?.missing.length === 0)}
            rowKey={({ id }) => id}
            empty={empty}
          />
        </div>
      </Card>
    </>
  );
}
