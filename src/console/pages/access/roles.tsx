/** The console's tab that lists, grants and revokes roles. A role is a named set of ACLs. */
import { useState } from "preact/hooks";
import type { AccessRules, RoleEdit, RoleRow } from "../../api/permissions/permission-schemas.ts";
import {
  Badge,
  type Column,
  explainPrefix,
  IconButton,
  isMember,
  Select,
  TextArea,
  toSentence,
  toVisibleText,
  UserText,
  withQuery,
} from "../kit/kit.ts";
import {
  AclChangeDialog,
  isWholePrincipal,
  RESOURCES,
  readPattern,
  readPrincipal,
  UserField,
  warnOfPatterns,
} from "./acl-change-dialog.tsx";
import { ListCard, type SectionProps, useRows } from "./list-card.tsx";

const NAMES_SHOWN = 5;

function Names({ names }: { names: readonly string[] }) {
  if (names.length === 0) return <span class="muted">–</span>;
  return (
    <ul class="access-list">
      {names.slice(0, NAMES_SHOWN).map((name) => (
        <li key={name}>{name === "*" ? "All" : <UserText mono text={name} />}</li>
      ))}
      {names.length > NAMES_SHOWN && <li class="muted">and {names.length - NAMES_SHOWN} more</li>}
    </ul>
  );
}

const COLUMNS: readonly Column<RoleRow>[] = [
  {
    title: "Principal",
    cell: ({ principal }) => (
      <a href={withQuery("/access/acls", { search: principal })}>
        <UserText text={principal} />
      </a>
    ),
  },
  { title: "Role", cell: ({ role }) => (role === null ? <span class="muted">Other ACLs</span> : <Badge>{role}</Badge>) },
  { title: "Topics", cell: ({ topics }) => <Names names={topics} /> },
  { title: "Groups", wide: true, cell: ({ groups }) => <Names names={groups} /> },
  { title: "Transactional ids", wide: true, cell: ({ transactionalIds }) => <Names names={transactionalIds} /> },
];

export function Roles({ rules, onPermissionsChange }: SectionProps) {
  const rows = useRows<RoleRow>("/access/roles", onPermissionsChange);
  const [task, setTask] = useState<RoleRow | "grant">();
  const ends = { onClose: () => setTask(undefined), onDone: rows.reload };
  const revoke = (row: RoleRow) =>
    row.role && <IconButton icon="trash" label={`Revoke ${row.role} from ${toVisibleText(row.principal)}`} onClick={() => setTask(row)} />;
  return (
    <>
      <ListCard
        things="roles"
        rows={rows}
        columns={rules.mayChangeRights ? [...COLUMNS, { title: "", cell: revoke }] : COLUMNS}
        add={rules.mayChangeRights && { label: "Grant role", onClick: () => setTask("grant") }}
      >
        A role stands for the ACLs that one kind of user needs, such as a producer or a consumer.
      </ListCard>
      {task === "grant" && <GrantDialog roles={rules.roles} {...ends} />}
      {typeof task === "object" && (
        <AclChangeDialog
          title={`Revoke ${task.role} from ${task.principal}?`}
          submitLabel="Revoke"
          isRemoval
          path="/access/roles/revoke"
          body={{ role: task.role, principal: task.principal }}
          {...ends}
        >
          <p>ACLs that another role of this user needs are kept.</p>
        </AclChangeDialog>
      )}
    </>
  );
}

/** Parses one resource name from each line. */
function parseNames(text: string) {
  return text
    .split("\n")
    .map((line) => readPattern(line))
    .filter(({ name }) => name !== "");
}

interface GrantDialogProps {
  roles: AccessRules["roles"];
  /** The user who gets the role. If it is undefined, the dialog asks for one. */
  grantee?: string;
  onDone: () => void;
  onClose: () => void;
}

export function GrantDialog({ roles, grantee, ...ends }: GrantDialogProps) {
  const [user, setUser] = useState("");
  const title = grantee === undefined ? "Grant a role" : `Grant a role to ${grantee}`;
  const [role, setRole] = useState<RoleEdit["role"]>("viewer");
  const [texts, setTexts] = useState<Readonly<Record<string, string>>>({});
  const { summary, takes, needs } = roles.find(({ name }) => name === role)!;
  const scope = takes.flatMap((resource) => parseNames(texts[resource] ?? "").map((each) => ({ resource, ...each })));
  const isComplete =
    (grantee !== undefined || isWholePrincipal(user)) && needs.every((needed) => scope.some(({ resource }) => resource === needed));
  const body = isComplete ? { role, principal: grantee === undefined ? readPrincipal(user) : `User:${grantee}`, scope } : undefined;
  return (
    <AclChangeDialog title={title} submitLabel="Grant" path="/access/roles/grant" body={body} {...ends}>
      {grantee === undefined && <UserField value={user} onChange={setUser} />}
      <Select label="Role" options={roles.map(({ name }) => name)} hint={toSentence(summary)} value={role} onChange={setRole} />
      {takes.length > 0 && (
        <>
          <div class="field-row">
            {takes.map((resource) => (
              <TextArea
                key={resource}
                label={`${RESOURCES[resource]}s`}
                rows={2}
                mono
                required={needs.includes(resource)}
                placeholder={needs.includes(resource) ? "required" : "optional"}
                warning={warnOfPatterns(...parseNames(texts[resource] ?? "").map(({ name }) => name))}
                value={texts[resource] ?? ""}
                onChange={(text) => setTexts((old) => ({ ...old, [resource]: text }))}
              />
            ))}
          </div>
          <p class="small muted">
            One name a line. <code>orders-*</code> is a prefix, and <code>*</code> stands for all.
            {needs.length === 0 && ` Without any name, the role is for the whole ${isMember() ? "tenant" : "cluster"}.`} {explainPrefix("")}
          </p>
        </>
      )}
    </AclChangeDialog>
  );
}
