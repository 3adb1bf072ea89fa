/** The console's tab that lists, adds and removes single ACLs. */
import { useState } from "preact/hooks";
import type { AclRow } from "../../api/permissions/permission-schemas.ts";
import {
  Badge,
  type Column,
  explainPrefix,
  Facts,
  IconButton,
  isMember,
  SearchField,
  Select,
  TextField,
  toVisibleText,
  UserText,
  useQuery,
} from "../kit/kit.ts";
import {
  AclChangeDialog,
  isWholePrincipal,
  RESOURCES,
  Resource,
  readPattern,
  readPrincipal,
  UserField,
  warnOfPatterns,
} from "./acl-change-dialog.tsx";
import { ListCard, type SectionProps, useRows } from "./list-card.tsx";

/** The ACL operations that have a meaning for each type of resource. */
const OPERATIONS: Readonly<Record<AclRow["resource"], readonly AclRow["operation"][]>> = {
  TOPIC: ["READ", "WRITE", "CREATE", "DELETE", "ALTER", "DESCRIBE", "DESCRIBE_CONFIGS", "ALTER_CONFIGS", "ALL"],
  GROUP: ["READ", "DELETE", "DESCRIBE", "DESCRIBE_CONFIGS", "ALTER_CONFIGS", "ALL"],
  CLUSTER: ["DESCRIBE", "CREATE", "ALTER", "DESCRIBE_CONFIGS", "ALTER_CONFIGS", "CLUSTER_ACTION", "IDEMPOTENT_WRITE", "ALL"],
  TRANSACTIONAL_ID: ["WRITE", "DESCRIBE", "TWO_PHASE_COMMIT", "ALL"],
  DELEGATION_TOKEN: ["DESCRIBE", "ALL"],
  USER: ["CREATE_TOKENS", "DESCRIBE_TOKENS", "ALL"],
};
const RESOURCE_OPTIONS = Object.entries(RESOURCES) as [AclRow["resource"], string][];
const listResources = () => RESOURCE_OPTIONS.filter(([type]) => !isMember() || !["CLUSTER", "DELEGATION_TOKEN"].includes(type));
const PERMISSIONS = [
  ["ALLOW", "Allow"],
  ["DENY", "Deny"],
] as const;
const PATTERNS = [
  ["LITERAL", "Exact name"],
  ["PREFIXED", "Prefix"],
] as const;

const showHost = (host: string) => (host === "*" ? <span class="muted">Any</span> : <UserText mono text={host} />);

const COLUMNS: readonly Column<AclRow>[] = [
  { title: "Principal", cell: ({ principal }) => <UserText text={principal} /> },
  {
    title: "Permission",
    cell: ({ permission, operation }) => (
      <>
        <Badge tone={permission === "DENY" ? "danger" : "ok"}>{permission === "DENY" ? "Deny" : "Allow"}</Badge> {operation}
      </>
    ),
  },
  { title: "Resource", cell: (acl) => <Resource acl={acl} /> },
  { title: "Host", wide: true, cell: ({ host }) => showHost(host) },
];

export function Acls({ rules, onPermissionsChange }: SectionProps) {
  const [{ resource, name, permission }, change] = useQuery({ resource: "", name: "", permission: "", page: "1" });
  const rows = useRows<AclRow>("/access/acls", onPermissionsChange, { resource, name, permission });
  const [task, setTask] = useState<AclRow | "add">();
  const ends = { onClose: () => setTask(undefined), onDone: rows.reload };
  const filter = (field: string) => (value: string) => change({ [field]: value, page: "1" });
  const remove = (acl: AclRow) => {
    const label = toVisibleText(`Remove ${acl.permission} ${acl.operation} on ${acl.resource} ${acl.name} for ${acl.principal}`);
    return <IconButton icon="trash" label={label} onClick={() => setTask(acl)} />;
  };
  const filters = (
    <>
      <SearchField label="Applies to the name" value={name} onChange={filter("name")} />
      <Select
        hideLabel
        label="Type of resource"
        options={[["", "All resources"], ...listResources()]}
        value={resource}
        onChange={filter("resource")}
      />
      <Select
        hideLabel
        label="Allow or deny"
        options={[["", "Allow and deny"], ...PERMISSIONS]}
        value={permission}
        onChange={filter("permission")}
      />
    </>
  );
  return (
    <>
      <ListCard
        things="ACLs"
        rows={rows}
        filters={filters}
        columns={rules.mayChangeRights ? [...COLUMNS, { title: "", cell: remove }] : COLUMNS}
        add={rules.mayChangeRights && { label: "Add ACL", onClick: () => setTask("add") }}
      >
        An ACL allows or denies one operation. For most users <a href="/access/roles">a role</a> is enough.
      </ListCard>
      {task === "add" && <AddDialog {...ends} />}
      {typeof task === "object" && (
        <AclChangeDialog title="Remove this ACL?" submitLabel="Remove" isRemoval path="/access/acls/remove" body={task} {...ends}>
          <Facts
            items={[
              ["Principal", <UserText key="principal" text={task.principal} />],
              ["Host", showHost(task.host)],
            ]}
          />
        </AclChangeDialog>
      )}
    </>
  );
}

const NEW_ACL: AclRow = {
  principal: "",
  permission: "ALLOW",
  operation: "READ",
  resource: "TOPIC",
  pattern: "LITERAL",
  name: "",
  host: "",
};

function AddDialog(ends: { onDone: () => void; onClose: () => void }) {
  const [acl, setAcl] = useState(NEW_ACL);
  const bind = <Field extends keyof AclRow>(field: Field) => ({
    value: acl[field],
    onChange: (value: AclRow[Field]) => setAcl((old) => ({ ...old, [field]: value })),
  });
  const isCluster = acl.resource === "CLUSTER";
  const operations = OPERATIONS[acl.resource];
  const operation = operations.includes(acl.operation) ? acl.operation : operations[0]!;
  const typed = readPattern(acl.name, acl.resource === "USER" && isWholePrincipal(acl.name) ? readPrincipal : undefined);
  const pattern = isCluster ? { name: "kafka-cluster", pattern: "LITERAL" } : typed;
  const whole = { ...acl, operation, principal: readPrincipal(acl.principal), host: acl.host.trim() || "*", ...pattern };
  const body = isWholePrincipal(acl.principal) && whole.name !== "" ? whole : undefined;
  return (
    <AclChangeDialog title="Add an ACL" submitLabel="Add" path="/access/acls" body={body} {...ends}>
      <UserField {...bind("principal")} />
      <div class="field-row">
        <Select label="Permission" options={PERMISSIONS} {...bind("permission")} />
        <Select label="Resource" options={listResources()} {...bind("resource")} />
        <Select label="Operation" options={operations} {...bind("operation")} value={operation} />
      </div>
      {!isCluster && (
        <div class="field-row">
          <TextField
            label="Name"
            required
            mono
            hint={typed.name === acl.name ? `* stands for all. ${explainPrefix("") ?? ""}`.trim() : `Stored as ${typed.name}`}
            warning={warnOfPatterns(typed.name)}
            {...bind("name")}
          />
          <Select
            label="Match"
            options={PATTERNS}
            {...bind("pattern")}
            value={typed.pattern ?? acl.pattern}
            disabled={"pattern" in typed}
          />
        </div>
      )}
      <TextField label="Host" mono placeholder="any" hint="An IP address, or a network such as 10.0.0.0/8." {...bind("host")} />
    </AclChangeDialog>
  );
}
