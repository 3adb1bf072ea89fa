/** The console's tab for users with a SCRAM password. */
import { useState } from "preact/hooks";
import type { UserRow } from "../../api/permissions/permission-schemas.ts";
import {
  api,
  Badge,
  Button,
  type Column,
  ConfirmDialog,
  explainPrefix,
  FormDialog,
  IconButton,
  Notice,
  TextField,
  toast,
  toStoredName,
  toUserName,
  toVisibleText,
  trimName,
  UserText,
  warnOfNames,
  withQuery,
} from "../kit/kit.ts";
import { ListCard, type SectionProps, useRows } from "./list-card.tsx";
import { GrantDialog } from "./roles.tsx";

type Task = { kind: "create" } | { kind: "password" | "delete" | "grant"; name: string };

export function Users({ rules, onPermissionsChange }: SectionProps) {
  const rows = useRows<UserRow>("/access/users", onPermissionsChange);
  const [task, setTask] = useState<Task>();
  const onClose = () => setTask(undefined);
  const isOwn = (name: string) => `User:${name}` === rules.principal;
  const send = async (path: string, body: object, done: string) => {
    await api(`/access/users${path}`, { body });
    toast(done);
    rows.loaded.reload();
  };

  const showRoles = (user: UserRow) => (
    <span class="row">
      <RolesOf user={user} />
      {rules.mayChangeRights && !user.isSuperUser && (
        <Button
          kind="quiet"
          small
          icon="plus"
          label={`Grant a role to ${toVisibleText(user.name)}`}
          onClick={() => setTask({ kind: "grant", name: user.name })}
        >
          Grant
        </Button>
      )}
    </span>
  );
  const columns: Column<UserRow>[] = [
    {
      title: "Name",
      cell: ({ name }) => (
        <span class="strong access-name">
          <UserText text={name} /> {isOwn(name) && <Badge tone="info">you</Badge>}
        </span>
      ),
    },
    { title: "Roles", cell: (user) => (rules.acls === "off" ? <span class="muted">May do everything</span> : showRoles(user)) },
    {
      title: "Mechanisms",
      wide: true,
      cell: ({ credentials }) => <span class="muted">{credentials.map(({ mechanism }) => mechanism).join(", ")}</span>,
    },
  ];
  const buttons = ({ name }: UserRow) => (
    <>
      <IconButton icon="edit" label={`Change the password of ${toVisibleText(name)}`} onClick={() => setTask({ kind: "password", name })} />
      <IconButton icon="trash" label={`Delete ${toVisibleText(name)}`} onClick={() => setTask({ kind: "delete", name })} />
    </>
  );
  return (
    <>
      {!rules.hasLogins && (
        <Notice title="No Kafka listener of this broker requires a password">
          Clients can authenticate as these users once a listener has <code>SASL_SSL</code> or <code>SASL_PLAINTEXT</code>.
        </Notice>
      )}
      <ListCard
        things="users"
        rows={rows}
        columns={rules.mayChangeRights ? [...columns, { title: "", cell: buttons }] : columns}
        add={rules.mayChangeRights && { label: "Create user", onClick: () => setTask({ kind: "create" }) }}
      >
        A user has a name and a password, for Kafka clients and for this console.
      </ListCard>
      {task?.kind === "create" && <PasswordDialog onClose={onClose} onSubmit={(body) => send("", body, "User created")} />}
      {task?.kind === "grant" && <GrantDialog roles={rules.roles} grantee={task.name} onDone={rows.reload} onClose={onClose} />}
      {task?.kind === "password" && (
        <PasswordDialog
          user={task.name}
          isOwn={isOwn(task.name)}
          onClose={onClose}
          onSubmit={(body) => send("/password", body, "Password changed")}
        />
      )}
      {task?.kind === "delete" && (
        <ConfirmDialog
          title={`Delete ${task.name}?`}
          confirmLabel="Delete user"
          {...(isOwn(task.name) ? { typeToConfirm: task.name } : {})}
          onConfirm={() => send("/remove", { name: task.name }, "User deleted")}
          onClose={onClose}
        >
          <p>The user's connections and delegation tokens end. ACLs and quotas stay, and apply to a new user of this name.</p>
          {isOwn(task.name) && (
            <Notice tone="warning" title="You will lock yourself out">
              This is the user that you are logged in as.
            </Notice>
          )}
        </ConfirmDialog>
      )}
    </>
  );
}

function RolesOf({ user: { name, roles, isSuperUser } }: { user: UserRow }) {
  if (roles.length === 0 && !isSuperUser) return <span class="muted">None</span>;
  return (
    <span class="row">
      {isSuperUser && <Badge tone="warning">super user</Badge>}
      {roles.map((role) => (
        <a key={role} href={withQuery("/access/roles", { search: `User:${name}` })}>
          <Badge>{role}</Badge>
        </a>
      ))}
    </span>
  );
}

interface PasswordDialogProps {
  /** The user whose password is changed. If it is undefined, the dialog creates a new user. */
  user?: string;
  isOwn?: boolean;
  onSubmit: (body: { name: string; password: string }) => unknown;
  onClose: () => void;
}

function PasswordDialog({ user, isOwn, onSubmit, onClose }: PasswordDialogProps) {
  const [name, setName] = useState("");
  const typedName = toUserName(trimName(name));
  const [password, setPassword] = useState("");
  const [repeated, setRepeated] = useState("");
  const isDifferent = repeated !== "" && repeated !== password;
  const secret = { type: "password", autoComplete: "new-password", required: true } as const;
  return (
    <FormDialog
      title={user === undefined ? "Create a user" : `Change the password of ${user}`}
      submitLabel={user === undefined ? "Create" : "Change password"}
      canSubmit={!isDifferent}
      onSubmit={() => onSubmit({ name: user ?? toStoredName(typedName), password })}
      onClose={onClose}
    >
      {user === undefined && (
        <TextField label="Name" hint={explainPrefix(typedName)} required warning={warnOfNames(name)} value={name} onChange={setName} />
      )}
      <TextField {...secret} label="Password" hint="Choose a long one. It cannot be shown later." value={password} onChange={setPassword} />
      <TextField
        {...secret}
        label="Repeat the password"
        error={isDifferent ? "The passwords differ." : undefined}
        value={repeated}
        onChange={setRepeated}
      />
      {user !== undefined && (
        <p>Running clients fail at their next connection, until they have the new password. The Clients page lists them.</p>
      )}
      {isOwn && <Notice tone="warning">This is your own password. You will have to log in again.</Notice>}
    </FormDialog>
  );
}
