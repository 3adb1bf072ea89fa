/** The card of a topic's page that shows who writes to the topic, who reads it, and who gets errors for it. */
import type { ClientApplication, ClientList } from "../../api/clients/client-schemas.ts";
import { Await, Badge, Card, type Column, formatByteRate, formatInteger, LinkButton, Table, useApi, withQuery } from "../kit/kit.ts";
import { ApplicationLink, GapNotices, Library, listProblems, UserName } from "./client-parts.tsx";

const REFRESH_MS = 10_000;
const SHOWN = 10;

function makeColumns(topic: string): readonly Column<ClientApplication>[] {
  const findUse = ({ topics }: ClientApplication) => topics.find(({ name }) => name === topic);
  const renderErrors = (application: ClientApplication) => {
    const count = listProblems(application).reduce((total, error) => total + (error.topic === topic ? error.count : 0), 0);
    return count === 0 ? <span class="muted">0</span> : <Badge tone="danger">{formatInteger(count)}</Badge>;
  };
  return [
    { title: "Client id", cell: (application) => <ApplicationLink application={application} /> },
    { title: "User", wide: true, cell: ({ principal }) => <UserName principal={principal} /> },
    { title: "Library", wide: true, cell: ({ software }) => <Library software={software} /> },
    { title: "Errors", numeric: true, cell: renderErrors },
    { title: "Writes", numeric: true, cell: (application) => formatByteRate(findUse(application)?.producedBytes) },
    { title: "Reads", numeric: true, cell: (application) => formatByteRate(findUse(application)?.fetchedBytes) },
  ];
}

export function TopicClients({ topic }: { topic: string }) {
  const clients = useApi<ClientList>("/clients", { query: { topic, limit: SHOWN }, refreshMs: REFRESH_MS });
  const total = clients.data?.total ?? 0;
  const showAll = total > SHOWN && <LinkButton href={withQuery("/clients", { topic })}>Show all {formatInteger(total)}</LinkButton>;
  const empty = <p class="clients-none muted">No application that you may see has used this topic in the last hour.</p>;
  return (
    <Card
      flush
      title="Clients"
      description="Who has written to this topic, read it or got an error for it in the last hour."
      actions={showAll}
    >
      <div class="clients-table">
        <GapNotices list={clients.data && { ...clients.data, forgottenCount: 0 }} />
        <Await loaded={clients}>
          {({ items }) => <Table label="Clients" columns={makeColumns(topic)} rows={items} rowKey={({ id }) => id} empty={empty} />}
        </Await>
      </div>
    </Card>
  );
}
