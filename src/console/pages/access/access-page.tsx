/** The page "Access": users, roles, ACLs, quotas and tenants, and the rules that are in force. */

import type { AccessRules } from "../../api/permissions/permission-schemas.ts";
import type { Session } from "../../api/session/session-schemas.ts";
import { Await, Card, Command, Empty, Notice, PageHeader, StatusBadge, session, useApi } from "../kit/kit.ts";
import { Acls } from "./acls.tsx";
import { Quotas } from "./quotas.tsx";
import { Roles } from "./roles.tsx";
import { Tenants } from "./tenants.tsx";
import { Users } from "./users.tsx";
import "./access.css";

const maySeeRights = ({ allowed, administers }: Session): boolean => allowed.describeCluster || administers.length > 0;

const SECTIONS = [
  { name: "users", label: "Users", View: Users, needsAcls: false, mayOpen: maySeeRights },
  { name: "roles", label: "Roles", View: Roles, needsAcls: true, mayOpen: maySeeRights },
  { name: "acls", label: "ACLs", View: Acls, needsAcls: true, mayOpen: maySeeRights },
  { name: "quotas", label: "Quotas", View: Quotas, needsAcls: false, mayOpen: ({ allowed }: Session) => allowed.listQuotas },
  {
    name: "tenants",
    label: "Tenants",
    View: Tenants,
    needsAcls: false,
    mayOpen: (user: Session) => user.tenant === null && maySeeRights(user),
  },
];

/** Lists the tabs of this page that the user may open. */
export const listAccessSections = (user: Session | undefined) => SECTIONS.filter(({ mayOpen }) => user !== undefined && mayOpen(user));

const STATES = {
  off: ["neutral", "ACLs are off"],
  "log-only": ["warning", "ACLs only log"],
  enforced: ["ok", "ACLs are enforced"],
} as const;

export function AccessPage(props: { section?: string }) {
  const sections = listAccessSections(session.value);
  const section = props.section ?? sections[0]?.name ?? "users";
  const loaded = useApi<AccessRules>("/access");
  const current = SECTIONS.find(({ name }) => name === section);
  const state = loaded.data && STATES[loaded.data.acls];
  return (
    <>
      <PageHeader
        title="Access"
        description="Users, their permissions and their quotas."
        badges={state && <StatusBadge look={state} />}
        tabs={sections.map(({ name, label }) => ({ href: `/access/${name}`, label, isCurrent: name === section }))}
      />
      <Await loaded={loaded}>
        {(rules) => {
          if (current === undefined) return <Empty icon="search" title="There is no page at this address" />;
          if (current.needsAcls && rules.acls === "off") return <WithoutAcls rules={rules} />;
          return (
            <>
              {current.needsAcls && <Exceptions rules={rules} />}
              <current.View rules={rules} onPermissionsChange={loaded.reload} />
            </>
          );
        }}
      </Await>
    </>
  );
}

function Exceptions({ rules }: { rules: AccessRules }) {
  return (
    <>
      {rules.acls === "log-only" && (
        <Notice tone="warning" title="Nothing is denied">
          With <code>authorizer.log.only</code>, the log has <code>acl.would-refuse</code> for each request that ACLs would deny.
        </Notice>
      )}
      {rules.isAllowedWithoutAcl && (
        <Notice title="A resource without ACLs is open to everybody">
          Its first ACL closes it for everybody else. The setting is <code>allow.everyone.if.no.acl.found</code>.
        </Notice>
      )}
    </>
  );
}

function WithoutAcls({ rules }: { rules: AccessRules }) {
  return (
    <Card
      title="Everybody may do everything"
      description={`This broker has no authorizer. Whoever ${rules.hasLogins ? "has authenticated" : "reaches a listener"} can read, write and delete all topics and groups.`}
    >
      <ol class="access-steps">
        <li>
          <a href="/access/users">Create a user</a> for yourself, for example <code>admin</code>.
        </li>
        {!rules.hasLogins && (
          <li>
            Give the brokers a listener with authentication, such as <code>SASL_SSL</code>. Without it, a client is{" "}
            <code>User:ANONYMOUS</code>.
          </li>
        )}
        <li>
          Restart each broker with these settings. Nothing is denied yet.
          <Command text="authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer" />
          <Command text="super.users=User:admin" />
          <Command text="authorizer.log.only=true" />
        </li>
        <li>
          Grant roles here until the log has no new <code>acl.would-refuse</code> lines.
        </li>
        <li>
          Restart each broker without <code>authorizer.log.only</code>.
        </li>
      </ol>
    </Card>
  );
}
