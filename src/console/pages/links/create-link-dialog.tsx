/** The dialog that creates a cluster link, after a dry run that shows what will be copied. */
import { useState } from "preact/hooks";
import type { LinkDetail, LinkPlan, NewLink } from "../../api/links/link-schemas.ts";
import {
  api,
  Checkbox,
  type Column,
  ErrorNotice,
  Facts,
  FormDialog,
  formatBytes,
  formatInteger,
  linkUrl,
  Select,
  TextField,
  toast,
  trimName,
  UserText,
  useNavigate,
} from "../kit/kit.ts";
import { formatSeconds, PagedTopics, ProblemNotice, splitPatterns } from "./link-parts.tsx";
import { useDryRun } from "./use-dry-run.tsx";

const ACL_MODES = [
  ["follow", "Keep copying them"],
  ["once", "Copy them once"],
  ["none", "Do not copy them"],
] as const;

const COLUMNS: readonly Column<LinkPlan["topics"][number]>[] = [
  { title: "Topic", cell: ({ topic }) => <UserText text={topic} truncate /> },
  { title: "Partitions", numeric: true, wide: true, cell: (row) => formatInteger(row.partitions) },
  { title: "Records", numeric: true, wide: true, cell: (row) => formatInteger(row.records) },
  { title: "Size", numeric: true, cell: (row) => formatBytes(row.sizeBytes) },
];

function Plan({ plan }: { plan: LinkPlan }) {
  const { topics, estimatedSeconds } = plan;
  const isSized = topics.every(({ sizeBytes }) => sizeBytes !== null);
  const facts = [
    ["Topics", formatInteger(topics.length)],
    ["Size", isSized ? formatBytes(topics.reduce((sum, { sizeBytes }) => sum + (sizeBytes ?? 0), 0)) : "Not known"],
    ["Time to copy", estimatedSeconds === null ? "Not known" : `About ${formatSeconds(Math.max(1, Math.round(estimatedSeconds)))}`],
    ["Groups", formatInteger(plan.groups)],
    ["ACLs", formatInteger(plan.acls)],
    ["Quotas", formatInteger(plan.quotas)],
  ] as const;
  return (
    <>
      <Facts items={facts} />
      {plan.obstacles.map((problem) => (
        <ProblemNotice key={problem.message} tone="danger" problem={problem} />
      ))}
      {plan.warnings.map((problem) => (
        <ProblemNotice key={problem.message} tone="warning" problem={problem} />
      ))}
      {topics.length > 0 && <PagedTopics label="Topics to copy" columns={COLUMNS} rows={topics} />}
    </>
  );
}

export function CreateLinkDialog({ onClose }: { onClose: () => void }) {
  const navigate = useNavigate();
  const [form, setForm] = useState({
    name: "",
    from: "",
    topics: "",
    excludes: "",
    tenant: "",
    forwards: false,
    acls: "follow" as LinkDetail["acls"],
  });
  const bind = <Field extends keyof typeof form>(field: Field) => ({
    value: form[field],
    onChange: (value: (typeof form)[Field]) => setForm((old) => ({ ...old, [field]: value })),
  });
  const [name, from, tenant] = [trimName(form.name), form.from.trim() || undefined, trimName(form.tenant) || undefined];
  const request: NewLink = { ...form, name, from, tenant, topics: splitPatterns(form.topics), excludes: splitPatterns(form.excludes) };
  const { button: check, ...dryRun } = useDryRun<LinkPlan>("/links", { ...request, dryRun: true }, name !== "");
  const create = async () => {
    await api("/links", { body: request });
    toast(`Created the link ${name}`);
    navigate(linkUrl(name));
  };

  const canSubmit = dryRun.answer?.obstacles.length === 0;
  return (
    <FormDialog wide title="Create link" submitLabel="Create" actions={check} canSubmit={canSubmit} onSubmit={create} onClose={onClose}>
      <div class="field-row">
        <TextField label="Name" {...bind("name")} required mono hint="A short name for the source, such as old or east." />
        <TextField
          label="Source"
          {...bind("from")}
          mono
          placeholder="HOST:9092"
          hint="For TLS or SASL, leave it empty, and put NAME.properties into each broker's link.dir."
        />
      </div>
      <div class="field-row">
        <TextField
          label="Topics"
          {...bind("topics")}
          mono
          placeholder="*"
          hint="Names or patterns such as orders.*, also for future topics."
        />
        <TextField label="Except" {...bind("excludes")} mono />
        <Select label="ACLs" {...bind("acls")} options={ACL_MODES} />
      </div>
      <TextField label="Tenant" {...bind("tenant")} mono hint="To move a team into a tenant. All its names get the tenant's prefix." />
      <Checkbox label="Forward writes to the source" {...bind("forwards")} hint="Producers can then move before the promotion." />
      <ErrorNotice error={dryRun.error} />
      {dryRun.answer ? (
        <Plan plan={dryRun.answer} />
      ) : (
        <p class="muted">A dry run comes first. It shows what will move, and changes nothing.</p>
      )}
    </FormDialog>
  );
}
