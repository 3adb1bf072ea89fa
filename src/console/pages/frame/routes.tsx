/** The URL of every view. The first path segment of each must also be listed in src/config/security/console-url.ts. */
import { Route, Router } from "preact-iso/router";
import { AccessPage } from "../access/access-page.tsx";
import { BrokersPage } from "../brokers/brokers-page.tsx";
import { ClientPage } from "../clients/client-page.tsx";
import { ClientsPage } from "../clients/clients-page.tsx";
import { ConnectorPage } from "../connect/connector-page.tsx";
import { ConnectorsPage } from "../connect/connectors-page.tsx";
import { GroupPage } from "../groups/group-page.tsx";
import { GroupsPage } from "../groups/groups-page.tsx";
import { Card, Empty, LinkButton, PageHeader } from "../kit/kit.ts";
import { PREFIX } from "../kit/prefix.ts";
import { LinkGroupsPage, LinkPage, LinkProblemsPage } from "../links/link-page.tsx";
import { LinksPage } from "../links/links-page.tsx";
import { LoginPage } from "../login/login-page.tsx";
import { MessagesPage } from "../messages/messages-page.tsx";
import { OverviewPage } from "../overview/overview-page.tsx";
import { SchemaIdPage } from "../schemas/schema-id-page.tsx";
import { SubjectPage } from "../schemas/subject-page.tsx";
import { SubjectsPage } from "../schemas/subjects-page.tsx";
import { DeletedTopicsPage } from "../topics/deleted-topics-page.tsx";
import { TopicPage } from "../topics/topic-page.tsx";
import { TopicSettingsPage } from "../topics/topic-settings-page.tsx";
import { TopicTablePage } from "../topics/topic-table-page.tsx";
import { TopicsPage } from "../topics/topics-page.tsx";

function NotFoundPage() {
  return (
    <>
      <PageHeader title="Page not found" />
      <Card>
        <Empty icon="search" title="There is no page at this address" action={<LinkButton href="/">Go to the overview</LinkButton>} />
      </Card>
    </>
  );
}

export function Routes() {
  return (
    <Router>
      <Route path={`${PREFIX}/`} component={OverviewPage} />
      <Route path={`${PREFIX}/topics`} component={TopicsPage} />
      {/* This path cannot clash with the page of a topic, because a topic name cannot contain "~". */}
      <Route path={`${PREFIX}/topics/~deleted`} component={DeletedTopicsPage} />
      <Route path={`${PREFIX}/topics/:topic`} component={TopicPage} />
      <Route path={`${PREFIX}/topics/:topic/settings`} component={TopicSettingsPage} />
      <Route path={`${PREFIX}/topics/:topic/table`} component={TopicTablePage} />
      <Route path={`${PREFIX}/topics/:topic/messages`} component={MessagesPage} />
      <Route path={`${PREFIX}/schemas`} component={SubjectsPage} />
      <Route path={`${PREFIX}/schemas/:subject`} component={SubjectPage} />
      <Route path={`${PREFIX}/schemas/ids/:id`} component={SchemaIdPage} />
      <Route path={`${PREFIX}/groups`} component={GroupsPage} />
      <Route path={`${PREFIX}/groups/:group`} component={GroupPage} />
      <Route path={`${PREFIX}/clients`} component={ClientsPage} />
      <Route path={`${PREFIX}/clients/:application`} component={ClientPage} />
      <Route path={`${PREFIX}/connectors`} component={ConnectorsPage} />
      <Route path={`${PREFIX}/connectors/:connector`} component={ConnectorPage} />
      <Route path={`${PREFIX}/brokers`} component={BrokersPage} />
      <Route path={`${PREFIX}/links`} component={LinksPage} />
      <Route path={`${PREFIX}/links/:link`} component={LinkPage} />
      <Route path={`${PREFIX}/links/:link/groups`} component={LinkGroupsPage} />
      <Route path={`${PREFIX}/links/:link/problems`} component={LinkProblemsPage} />
      <Route path={`${PREFIX}/access/:section?`} component={AccessPage} />
      <Route path={`${PREFIX}/login`} component={LoginPage} />
      <Route default component={NotFoundPage} />
    </Router>
  );
}
