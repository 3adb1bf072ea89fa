/**
 * The console's page for one client application: its findings (detected problems), errors, configuration hints, rates and their trends,
 * consumer groups, topics and connections.
 */

import type { ClientError, ClientTopic } from "../../../protocol/report-schemas.ts";
import type { ClientApplication, ClientList } from "../../api/clients/client-schemas.ts";
import {
  Await,
  Card,
  type Column,
  Empty,
  Facts,
  formatAgo,
  formatByteRate,
  formatInteger,
  formatPercent,
  formatRate,
  groupUrl,
  LinkButton,
  NameLink,
  Notice,
  PageHeader,
  QuotingText,
  Stat,
  Stats,
  Table,
  topicUrl,
  toSentence,
  UNKNOWN,
  UserText,
  useApi,
} from "../kit/kit.ts";
import { nameApplication } from "./application-links.tsx";
import { ErrorItem, GapNotices, keyOfError, listProblems, REFRESH_MS, Status, UserName } from "./client-parts.tsx";
import { CreatedTopics } from "./created-topics.tsx";
import { FindingsCard } from "./findings-card.tsx";
import { TrendCard } from "./trend-card.tsx";

const CRUMBS = [{ href: "/clients", label: "Clients" }];

const TOPIC_COLUMNS: readonly Column<ClientTopic>[] = [
  { title: "Topic", cell: ({ name }) => <NameLink href={topicUrl(name)} text={name} truncate /> },
  { title: "Produced", numeric: true, cell: ({ producedBytes }) => formatByteRate(producedBytes) },
  { title: "Consumed", numeric: true, cell: ({ fetchedBytes }) => formatByteRate(fetchedBytes) },
  { title: "Last used", numeric: true, wide: true, cell: ({ lastMs }) => formatAgo(lastMs) },
];

function Errors({ title, description, errors }: { title: string; description: string; errors: readonly ClientError[] }) {
  if (errors.length === 0) return null;
  return (
    <Card flush title={title} description={description}>
      <ul class="clients-findings" aria-label={title}>
        {errors.map((error) => (
          <ErrorItem key={keyOfError(error)} error={error} />
        ))}
      </ul>
    </Card>
  );
}

const renderAll = (texts: readonly string[]) => (texts.length === 0 ? UNKNOWN : <UserText text={texts.join(", ")} />);

function Names({ application: { groups, transactionalIds } }: { application: ClientApplication }) {
  const rows = [
    ...groups.map((name) => ({ kind: "Group", name, url: groupUrl(name) })),
    ...transactionalIds.map((name) => ({ kind: "Transactional id", name, url: undefined })),
  ];
  if (rows.length === 0) return null;
  const columns: readonly Column<(typeof rows)[number]>[] = [
    { title: "Name", cell: ({ name, url }) => (url === undefined ? <UserText text={name} /> : <NameLink href={url} text={name} />) },
    { title: "Kind", cell: ({ kind }) => kind },
  ];
  return (
    <Card flush title="Groups and transactional ids" description="What it has joined, committed for or used in the last hour.">
      <Table label="Groups and transactional ids" columns={columns} rows={rows} rowKey={({ kind, name }) => `${kind} ${name}`} />
    </Card>
  );
}

function Application({ application }: { application: ClientApplication }) {
  const { rates, topics, errors, hints, trend } = application;
  return (
    <>
      <Errors title="Problems" description="The errors of the last hour, the latest first." errors={listProblems(application)} />
      {hints.map(({ name, text }) => (
        <Notice key={name} title="Hint">
          <QuotingText text={toSentence(text)} />
        </Notice>
      ))}
      <CreatedTopics topics={application.createdTopics} />
      <Stats>
        <Stat label="Produced" value={formatByteRate(rates.producedBytes)} hint="In the last minute" />
        <Stat label="Consumed" value={formatByteRate(rates.fetchedBytes)} hint="In the last minute" />
        <Stat label="Requests" value={formatRate(rates.requests)} hint="In the last minute" />
        <Stat label="Throttled" value={formatPercent(application.throttledShare)} hint="Of the last minute" />
        <Stat label="Connections" value={formatInteger(application.connections)} hint="Open now" />
        <Stat label="New producers" value={formatInteger(application.newProducers)} hint="In the last hour" />
      </Stats>
      {trend !== null && (
        <TrendCard
          timesMs={trend.timesMs}
          charts={[
            { label: "Errors", values: trend.errors, isCount: true },
            { label: "Connections", values: trend.connections },
            { label: "New producers", values: trend.newProducers, isCount: true },
            { label: "Produced", values: trend.producedBytes, format: formatByteRate },
            { label: "Consumed", values: trend.fetchedBytes, format: formatByteRate },
            { label: "Requests", values: trend.requests, format: formatRate },
            ...(trend.throttledShare.some(Boolean) ? [{ label: "Throttled", values: trend.throttledShare, format: formatPercent }] : []),
          ]}
        />
      )}
      <Card title="Connections">
        <div class="clients-facts stack">
          <Facts
            items={[
              ["User", <UserName key="user" principal={application.principal} />],
              ["Library", renderAll(application.software)],
              ["Open now", formatInteger(application.connections)],
              ["Addresses", renderAll(application.addresses)],
              ["Listeners", renderAll(application.listeners)],
              ["Zones", renderAll(application.zones)],
              ["First seen", formatAgo(application.firstMs)],
              ["Last seen", formatAgo(application.lastMs)],
            ]}
          />
          {application.givenAddresses && (
            <p>
              It has only asked for metadata. It was given these brokers: <UserText text={application.givenAddresses.join(", ")} mono />
            </p>
          )}
        </div>
      </Card>
      <Names application={application} />
      {topics.length > 0 && (
        <Card flush title="Topics" description="What it has written or read in the last hour.">
          <Table label="Topics" columns={TOPIC_COLUMNS} rows={topics} rowKey={({ name }) => name} />
        </Card>
      )}
      <Errors
        title="Routine and older errors"
        description="Routine errors belong to normal work, and clients handle them."
        errors={errors.filter(({ isProblem }) => !isProblem)}
      />
    </>
  );
}

export function ClientPage({ application: id = "" }: { application?: string }) {
  const loaded = useApi<ClientList>("/clients", { query: { application: id }, refreshMs: REFRESH_MS });
  const application = loaded.data?.items[0];
  return (
    <>
      <PageHeader
        title={application === undefined ? "Application" : nameApplication(application)}
        crumbs={CRUMBS}
        badges={application && <Status application={application} isComplete={loaded.data?.missing.length === 0} />}
      />
      <GapNotices list={loaded.data && { ...loaded.data, forgottenCount: 0 }} />
      <FindingsCard list={loaded.data?.findings} />
      <Await loaded={loaded}>
        {() =>
          application === undefined ? (
            <Card>
              <Empty icon="search" title="No such application" action={<LinkButton href="/clients">Show all applications</LinkButton>}>
                Brokers forget an application when they restart, and some time after its last connection.
              </Empty>
            </Card>
          ) : (
            <Application application={application} />
          )
        }
      </Await>
    </>
  );
}
