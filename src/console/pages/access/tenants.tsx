/** The console's tab for tenants, with their usage, limits and cost. */
import { useState } from "preact/hooks";
import type { CreatedTenant, Tenant, TenantList, TenantRow } from "../../api/tenants/tenant-schemas.ts";
import {
  api,
  Badge,
  Checkbox,
  type Column,
  ConfirmDialog,
  FormDialog,
  formatByteRate,
  formatBytes,
  formatCount,
  formatDollars,
  formatInteger,
  IconButton,
  Notice,
  TextArea,
  TextField,
  toast,
  toSentence,
  trimName,
  UserText,
  warnOfNames,
  withQuery,
} from "../kit/kit.ts";
import { invalidField, useFieldErrors } from "../topics/field-errors.ts";
import { MissingStats } from "../topics/notices.tsx";
import { readPrincipal } from "./acl-change-dialog.tsx";
import { AdoptionPreview } from "./adoption-preview.tsx";
import { ListCard, useRows } from "./list-card.tsx";
import { parseByteRate } from "./quotas.tsx";

/** A tenant's usage, with its limit below it. */
function Use({ used, limit }: { used: string; limit: string | false }) {
  return (
    <>
      <div class="nowrap">{used}</div>
      {limit && <div class="small muted">{limit}</div>}
    </>
  );
}

const rateLimit = (bytes: number | null) => bytes !== null && `limit ${formatByteRate(bytes)}`;

export function Admins({ tenant: { admins } }: { tenant: Tenant }) {
  if (admins.length === 0) return <span class="muted">None</span>;
  return (
    <ul class="access-list">
      {admins.map((admin) => (
        <li key={admin}>
          <UserText text={admin.replace(/^User:/, "")} />
        </li>
      ))}
    </ul>
  );
}

const COLUMNS: readonly Column<TenantRow>[] = [
  {
    title: "Name",
    cell: ({ name, isClosed, topics, users }) => (
      <>
        <div class="row">
          <a href={withQuery("/topics", { search: `${name}.` })}>{name}</a>
          {isClosed && <Badge tone="warning">Closed</Badge>}
        </div>
        <div class="small muted">{`${formatCount(topics, "topic")}, ${formatCount(users, "user")}`}</div>
      </>
    ),
  },
  { title: "Administrators", cell: (tenant) => <Admins tenant={tenant} /> },
  {
    title: "Partitions",
    numeric: true,
    cell: ({ partitions, limits }) => (
      <Use used={formatInteger(partitions)} limit={limits.partitions !== null && `limit ${formatInteger(limits.partitions)}`} />
    ),
  },
  {
    title: "Produced",
    numeric: true,
    cell: (row) => <Use used={formatByteRate(row.producedBytes)} limit={rateLimit(row.limits.produceBytesPerSecond)} />,
  },
  {
    title: "Consumed",
    numeric: true,
    cell: (row) => <Use used={formatByteRate(row.fetchedBytes)} limit={rateLimit(row.limits.fetchBytesPerSecond)} />,
  },
  { title: "Size", numeric: true, cell: (row) => formatBytes(row.storedBytes) },
  { title: "Cost a month", numeric: true, cell: (row) => formatDollars(row.dollarsPerMonth) },
];

type Task = { kind: "edit"; tenant?: Tenant } | { kind: "close" | "delete"; tenant: Tenant };

export function Tenants() {
  const rows = useRows<TenantRow>("/tenants");
  const { mayChange = false, missing = [], total = 0 } = (rows.loaded.data as TenantList | undefined) ?? {};
  const [task, setTask] = useState<Task>();
  const [warnings, setWarnings] = useState<CreatedTenant["warnings"]>([]);
  const onClose = () => setTask(undefined);
  const onDone: DialogProps["onDone"] = (done, newWarnings = []) => {
    toast(done);
    setWarnings(newWarnings);
    rows.loaded.reload();
  };
  const buttons = (tenant: Tenant) => (
    <>
      <IconButton icon="edit" label={`Change ${tenant.name}`} onClick={() => setTask({ kind: "edit", tenant })} />
      <IconButton
        icon={tenant.isClosed ? "play" : "access"}
        label={`${tenant.isClosed ? "Reopen" : "Close"} ${tenant.name}`}
        onClick={() => setTask({ kind: "close", tenant })}
      />
      <IconButton icon="trash" label={`Delete ${tenant.name}`} onClick={() => setTask({ kind: "delete", tenant })} />
    </>
  );
  return (
    <>
      <MissingStats missing={missing} />
      {warnings.map(({ code, message, remedy }) => (
        <Notice key={code} tone="warning">
          <UserText text={`${message} ${remedy}`} />
        </Notice>
      ))}
      <ListCard
        things="tenants"
        rows={rows}
        columns={mayChange ? [...COLUMNS, { title: "", cell: buttons }] : COLUMNS}
        add={mayChange && { label: "Create tenant", onClick: () => setTask({ kind: "edit" }) }}
      >
        A tenant gives a team its own names, administrators, limits and bill.
      </ListCard>
      {total > 0 && <p class="small muted">The limit of a rate holds for each broker. The cost is that of the object store.</p>}
      {task?.kind === "edit" && <TenantDialog tenant={task.tenant} onDone={onDone} onClose={onClose} />}
      {task?.kind === "delete" && <DeleteDialog tenant={task.tenant} onDone={onDone} onClose={onClose} />}
      {task?.kind === "close" && <CloseDialog tenant={task.tenant} onDone={onDone} onClose={onClose} />}
    </>
  );
}

interface DialogProps {
  onDone: (done: string, warnings?: CreatedTenant["warnings"]) => void;
  onClose: () => void;
}

function CloseDialog({ tenant: { name, isClosed }, onDone, onClose }: DialogProps & { tenant: Tenant }) {
  const send = (verb: string, done: string) => api(`/tenants/${name}/${verb}`, { method: "POST" }).then(() => onDone(done));
  return isClosed ? (
    <FormDialog title={`Reopen ${name}?`} submitLabel="Reopen" onSubmit={() => send("reopen", `Reopened ${name}`)} onClose={onClose}>
      <p>Its members can authenticate again, and have their earlier permissions.</p>
    </FormDialog>
  ) : (
    <ConfirmDialog
      title={`Close ${name}?`}
      confirmLabel="Close tenant"
      typeToConfirm={name}
      onConfirm={() => send("close", `Closed ${name}`)}
      onClose={onClose}
    >
      <p>Its members are disconnected, and all its applications stop. Its data stays, and you can reopen it.</p>
    </ConfirmDialog>
  );
}

function DeleteDialog({ tenant: { name }, onDone, onClose }: DialogProps & { tenant: Tenant }) {
  const [releases, setReleases] = useState(false);
  const send = () => api(`/tenants/${name}?releaseName=${releases}`, { method: "DELETE" }).then(() => onDone(`Deleted ${name}`));
  return (
    <ConfirmDialog title={`Delete ${name}?`} confirmLabel="Delete tenant" typeToConfirm={name} onConfirm={send} onClose={onClose}>
      <p>It must have no topics, groups, subjects, users, ACLs, delegation tokens or OAuth clients.</p>
      <p>Its name stays reserved, so that its certificates and tokens are still rejected.</p>
      <Checkbox label="Release the name, because no such certificate or token is left" value={releases} onChange={setReleases} />
    </ConfirmDialog>
  );
}

const splitLines = (text: string): string[] => text.split("\n").flatMap((line) => trimName(line) || []);
const without = (all: readonly string[], removed: readonly string[]): string[] => all.filter((each) => !removed.includes(each));

type LimitName = keyof Tenant["limits"];
const LIMITS: readonly { readonly name: LimitName; readonly label: string; readonly isRate: boolean; readonly hint: string }[] = [
  { name: "partitions", label: "Partitions", isRate: false, hint: "The total for all its topics." },
  { name: "requestPercentage", label: "Request time", isRate: false, hint: "In % of a core, at each broker." },
  { name: "produceBytesPerSecond", label: "Produce (bytes a second)", isRate: true, hint: 'At each broker, such as "5 MB".' },
  { name: "fetchBytesPerSecond", label: "Fetch (bytes a second)", isRate: true, hint: 'At each broker, such as "5 MB".' },
  { name: "connections", label: "Connections", isRate: false, hint: "At each broker." },
];

/**
 * Creates a tenant, or edits `tenant` if it is given. An edit sends only the changes, so that it does not undo those of other operators.
 */
function TenantDialog({ tenant, onDone, onClose }: DialogProps & { tenant: Tenant | undefined }) {
  const [name, setName] = useState(tenant?.name ?? "");
  const [adminLines, setAdminLines] = useState(tenant?.admins.join("\n") ?? "");
  const [groupLines, setGroupLines] = useState(tenant?.groups.join("\n") ?? "");
  const [clientLines, setClientLines] = useState(tenant?.clients.join("\n") ?? "");
  const [texts, setTexts] = useState<Partial<Record<LimitName, string>>>({});
  const [adopt, setAdopt] = useState(false);
  /**
   * A new tenant can adopt existing topics and groups, which may cause conflicts. This is the tenant name for which the user has accepted
   * them.
   */
  const [acceptedName, setAcceptedName] = useState<string>();
  const acceptConflicts = adopt && acceptedName === name;
  const errors = useFieldErrors();
  const typedAdmins = splitLines(adminLines);
  const read = ({ name: limit, isRate }: (typeof LIMITS)[number]) => {
    const text = texts[limit] ?? String(tenant?.limits[limit] ?? "");
    return { text, value: text.trim() === "" ? null : isRate ? parseByteRate(text) : Number(text) };
  };
  const readChangedLimits = () =>
    LIMITS.filter((limit) => limit.name in texts).map((limit) => {
      const { value } = read(limit);
      if (typeof value === "string") throw invalidField(`limits.${limit.name}`, value);
      return [limit.name, value];
    });
  const submit = () =>
    errors.submit([...(tenant ? [] : ["name"]), ...LIMITS.map((limit) => `limits.${limit.name}`)], async () => {
      const [admins, limits] = [typedAdmins.map(readPrincipal), Object.fromEntries(readChangedLimits())];
      const [groups, clients] = [splitLines(groupLines), splitLines(clientLines)];
      if (tenant === undefined) {
        const body = { name: trimName(name), admins, groups, clients, limits, adopt, acceptConflicts };
        onDone(`Created ${name}`, (await api<CreatedTenant>("/tenants", { body })).warnings);
      } else {
        const body = {
          addAdmins: without(admins, tenant.admins),
          removeAdmins: without(tenant.admins, admins),
          addGroups: without(groups, tenant.groups),
          removeGroups: without(tenant.groups, groups),
          addClients: without(clients, tenant.clients),
          removeClients: without(tenant.clients, clients),
          limits,
        };
        await api(`/tenants/${name}`, { method: "PATCH", body });
        onDone(`Changed ${name}`);
      }
    });
  const showLimit = (limit: (typeof LIMITS)[number]) => {
    const { text, value } = read(limit);
    const meaning = typeof value === "string" ? toSentence(value) : `${formatByteRate(value)} at each broker.`;
    return (
      <TextField
        key={limit.name}
        label={limit.label}
        placeholder="no limit"
        {...(limit.isRate ? {} : { type: "number", min: 1 })}
        hint={limit.isRate && value !== null ? meaning : limit.hint}
        error={errors.at(`limits.${limit.name}`)}
        value={text}
        onChange={(typed) => setTexts((old) => ({ ...old, [limit.name]: typed }))}
      />
    );
  };
  const prefix = `${trimName(name) || "NAME"}.`;
  return (
    <FormDialog
      title={tenant ? `Change ${name}` : "Create a tenant"}
      submitLabel={tenant ? "Save" : "Create"}
      onSubmit={submit}
      onClose={onClose}
    >
      {tenant === undefined && (
        <TextField
          label="Name"
          required
          mono
          hint={`Lower-case letters and digits. Its topics, groups and users begin with "${prefix}".`}
          error={errors.at("name")}
          value={name}
          onChange={setName}
        />
      )}
      <TextArea
        label="Administrators"
        rows={2}
        mono
        hint={`One a line: a user such as ${prefix}alice, or a group of tokens as Group:NAME.`}
        warning={warnOfNames(...typedAdmins)}
        value={adminLines}
        onChange={setAdminLines}
      />
      <div class="field-row">
        <TextArea
          label="Groups of single sign-on"
          rows={2}
          mono
          hint="One a line, or PREFIX*. The tenant may grant roles to them."
          value={groupLines}
          onChange={setGroupLines}
        />
        <TextArea
          label="OAuth clients"
          rows={2}
          mono
          hint="One id a line, or PREFIX*. Their service accounts are members."
          value={clientLines}
          onChange={setClientLines}
        />
      </div>
      <div class="field-row">{LIMITS.slice(0, 2).map(showLimit)}</div>
      <div class="field-row">{LIMITS.slice(2, 4).map(showLimit)}</div>
      {LIMITS.slice(4).map(showLimit)}
      {tenant === undefined && <Checkbox label="Adopt topics and groups that have this prefix" value={adopt} onChange={setAdopt} />}
      {adopt && trimName(name) !== "" && (
        <AdoptionPreview
          body={{ name: trimName(name), adopt, limits: { partitions: read(LIMITS[0]!).value } }}
          isAccepted={acceptConflicts}
          onAccept={(isOn) => setAcceptedName(isOn ? name : undefined)}
        />
      )}
    </FormDialog>
  );
}
