/** Every change of ACLs goes through this dialog. It shows a dry run, and warns before users take away their own permissions. */

import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { toPrincipal } from "../../../base/text/typed-name.ts";
import type { AclChange, AclRow } from "../../api/permissions/permission-schemas.ts";
import {
  api,
  Checkbox,
  ErrorNotice,
  explainPrefix,
  FormDialog,
  formatCount,
  getTenant,
  Notice,
  TextField,
  toast,
  toStoredName,
  toUserName,
  trimName,
  UserText,
  useApi,
  useLoad,
  warnOfNames,
} from "../kit/kit.ts";

const TYPING_PAUSE_MS = 200;

export const RESOURCES: Readonly<Record<AclRow["resource"], string>> = {
  TOPIC: "Topic",
  GROUP: "Group",
  CLUSTER: "Cluster",
  TRANSACTIONAL_ID: "Transactional id",
  DELEGATION_TOKEN: "Delegation token",
  USER: "User",
};

/** Converts the text that the user has entered to a Kafka principal. A name without "User:" or "Group:" is taken as a user. */
export function readPrincipal(typed: string): string {
  const name = trimName(typed);
  return name.startsWith("Group:") ? name : toPrincipal(toStoredName(toUserName(name)));
}

/**
 * Converts the name of a topic, consumer group or transactional id, as the user has entered it, to that of an ACL. A name that ends in `*`,
 * such as `orders-*`, is a prefix. The wildcard `*` stays unchanged, and the broker interprets it. `toStored` converts any other name.
 */
export function readPattern(typed: string, toStored = toStoredName): { name: string; pattern?: "PREFIXED" } {
  const name = trimName(typed);
  if (name === "*") return { name };
  return name.endsWith("*") ? { name: toStored(name.slice(0, -1)), pattern: "PREFIXED" } : { name: toStored(name) };
}

/** Returns a field's `warning` for names from `readPattern`. */
export function warnOfPatterns(...names: readonly string[]): string | undefined {
  return names.some((name) => name !== "*" && name.includes("*")) ? "A star is a wildcard only at the end." : warnOfNames(...names);
}

export const isWholePrincipal = (typed: string): boolean => !["", "User:", "Group:"].includes(trimName(typed));

export function UserField({ value, onChange }: { value: string; onChange: (value: string) => void }) {
  const users = useApi<{ items: { name: string }[] }>("/access/users", { query: { limit: 1000 } });
  const suggestions = users.data?.items.map(({ name }) => name) ?? [];
  const tenant = getTenant();
  const hint =
    tenant === undefined
      ? "Also the name in a certificate or a token. * stands for all users, and Group:NAME for a group of tokens."
      : `Also a group of tokens, as Group:${tenant}.NAME. ${value.startsWith("Group:") ? "" : explainPrefix(toUserName(trimName(value)))}`;
  return <TextField label="User" required warning={warnOfNames(value)} {...{ value, onChange, suggestions, hint }} />;
}

export function Resource({ acl: { resource, name, pattern } }: { acl: AclRow }) {
  if (resource === "CLUSTER") return <>Cluster</>;
  if (name === "*" && pattern === "LITERAL") return <>All {RESOURCES[resource].toLowerCase()}s</>;
  return (
    <>
      {pattern === "PREFIXED" ? `${RESOURCES[resource]}s that begin with` : RESOURCES[resource]} <UserText mono text={name} />
    </>
  );
}

interface AclChangeDialogProps {
  title: string;
  submitLabel: string;
  path: string;
  /** The body of the request. It is undefined while the form is incomplete. */
  body: object | undefined;
  isRemoval?: boolean;
  onDone: () => void;
  onClose: () => void;
  children?: ComponentChildren;
}

export function AclChangeDialog({ path, body, isRemoval = false, onDone, children, ...dialog }: AclChangeDialogProps) {
  const key = JSON.stringify(body);
  const [acceptedKey, setAcceptedKey] = useState<string>();
  const dryRun = useLoad(
    async (signal) => {
      if (body === undefined) return undefined;
      if (!isRemoval) await new Promise((resolve) => setTimeout(resolve, TYPING_PAUSE_MS));
      return { key, ...(await api<AclChange>(path, { body: { ...body, dryRun: true }, signal })) };
    },
    [key],
  );
  const change = dryRun.error === undefined ? dryRun.data : undefined;
  const isReady =
    change !== undefined && change.key === key && change.acls.length > 0 && (change.ownLoss === "none" || acceptedKey === key);
  const submit = async () => {
    const { acls } = await api<AclChange>(path, { body });
    toast(`${formatCount(acls.length, "ACL")} ${isRemoval ? "removed" : "added"}`);
    onDone();
  };
  return (
    <FormDialog {...dialog} danger={isRemoval} canSubmit={isReady} onSubmit={submit}>
      {children}
      <div class="stack" aria-live="polite">
        <ErrorNotice error={dryRun.error} />
        {change && <Preview acls={change.acls} verb={isRemoval ? "Removes" : "Adds"} />}
        {change && change.ownLoss !== "none" && (
          <Notice
            tone="warning"
            title={change.ownLoss === "control" ? "You will lock yourself out" : "You will lose permissions of your own"}
          >
            {change.ownLoss === "control" && <p>You can no longer change ACLs then. Only another admin or a super user can undo this.</p>}
            <Checkbox label="Give up my access" value={acceptedKey === key} onChange={(isOn) => setAcceptedKey(isOn ? key : undefined)} />
          </Notice>
        )}
      </div>
    </FormDialog>
  );
}

function Preview({ acls, verb }: { acls: readonly AclRow[]; verb: string }) {
  const byPattern = Map.groupBy(acls, ({ resource, pattern, name }) => `${resource} ${pattern} ${name}`);
  return (
    <div class="access-preview">
      <p class="strong">
        {verb} {formatCount(acls.length, "ACL")}
      </p>
      {[...byPattern].map(([key, same]) => (
        <p key={key}>
          <Resource acl={same[0]!} />
          <br />
          <span class="small muted">
            {same[0]!.permission === "DENY" ? "Deny" : "Allow"} {same.map(({ operation }) => operation).join(", ")}
          </span>
        </p>
      ))}
    </div>
  );
}
