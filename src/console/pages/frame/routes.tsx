/** The URL of every view. src/console/page-files.ts knows their first segments. */
import { Route, Router } from "preact-iso/router";
import { AccessPage } from "../access/access-page.tsx";
import { BrokersPage } from "../brokers/brokers-page.tsx";
import { GroupPage } from "../groups/group-page.tsx";
import { GroupsPage } from "../groups/groups-page.tsx";
import { Card, Empty, LinkButton, PageHeader } from "../kit/kit.ts";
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
      <Route path="/" component={OverviewPage} />
      <Route path="/topics" component={TopicsPage} />
      {/* No topic has a tilde in its name. */}
      <Route path="/topics/~deleted" component={DeletedTopicsPage} />
      <Route path="/topics/:topic" component={TopicPage} />
      <Route path="/topics/:topic/settings" component={TopicSettingsPage} />
      <Route path="/topics/:topic/messages" component={MessagesPage} />
      <Route path="/schemas" component={SubjectsPage} />
      <Route path="/schemas/:subject" component={SubjectPage} />
      <Route path="/schemas/ids/:id" component={SchemaIdPage} />
      <Route path="/groups" component={GroupsPage} />
      <Route path="/groups/:group" component={GroupPage} />
      <Route path="/brokers" component={BrokersPage} />
      <Route path="/links" component={LinksPage} />
      <Route path="/links/:link" component={LinkPage} />
      <Route path="/links/:link/groups" component={LinkGroupsPage} />
      <Route path="/links/:link/problems" component={LinkProblemsPage} />
      <Route path="/access/:section?" component={AccessPage} />
      <Route path="/login" component={LoginPage} />
      <Route default component={NotFoundPage} />
    </Router>
  );
}
