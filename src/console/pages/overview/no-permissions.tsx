/** Explains to a user without permissions why they see nothing, and shows the command with which an administrator can grant access. */
import { Card, Command, Empty, Notice, session, UserText } from "../kit/kit.ts";

/** Matches the user names that can go into a shell command without quotes. */
const PLAIN_USER = /^User:(\w[\w.@-]*)$/;

export function NoPermissions() {
  const { principal = null, tenant = null, groups = [], groupsWarning = null, by, singleSignOn } = session.value ?? {};
  const mayHaveGroups = by === "token" || (by === "cookie" && singleSignOn !== null);
  return (
    <Card>
      <Empty icon="access" title="You may not see anything yet">
        <div class="stack">
          {tenant === null ? (
            <p>Your user may describe neither the cluster nor a topic. An administrator can allow it:</p>
          ) : (
            <p>The tenant {tenant} has no topic that your user may describe. One of its administrators can allow it:</p>
          )}
          <Command text={`weir acl grant viewer --user ${PLAIN_USER.exec(principal ?? "")?.[1] ?? "NAME"}`} />
          {groups.length > 0 && (
            <p>
              Your login has these groups, and a role can name one of them instead: <UserText mono text={groups.join(", ")} />
            </p>
          )}
          {groups.length === 0 && mayHaveGroups && <p>Your login has no groups, so roles for groups do not apply.</p>}
          {groupsWarning !== null && <Notice tone="warning">{groupsWarning}</Notice>}
        </div>
      </Empty>
    </Card>
  );
}
