/** Quotas of users, client ids and addresses, and their defaults. */
import { useState } from "preact/hooks";
import { parseAmount } from "../../../base/units.ts";
import type { Quota, QuotaName } from "../../api/permissions/permission-schemas.ts";
import {
  api,
  type Column,
  ConfirmDialog,
  FormDialog,
  formatByteRate,
  IconButton,
  Select,
  TextField,
  toast,
  toSentence,
  toUserName,
  toVisibleText,
  trimName,
  UserText,
} from "../kit/kit.ts";
import { invalidField, useFieldErrors } from "../topics/field-errors.ts";
import { ListCard, type SectionProps, useRows } from "./list-card.tsx";

type Entity = Quota["entity"];
type Part = keyof Entity;

const PARTS = { user: "User", clientId: "Client id", ip: "Address" } as const;
const KINDS = [
  ["user", "A user"],
  ["clientId", "A client id"],
  ["user,clientId", "A user with a client id"],
  ["ip", "An IP address"],
] as const;

interface Limit {
  readonly name: QuotaName;
  readonly title: string;
  readonly unit: string;
  readonly isWhole: boolean;
  readonly show: (value: number) => string;
}

const LIMITS: readonly Limit[] = [
  { name: "producer_byte_rate", title: "Produce", unit: "bytes a second", isWhole: true, show: formatByteRate },
  { name: "consumer_byte_rate", title: "Fetch", unit: "bytes a second", isWhole: true, show: formatByteRate },
  { name: "request_percentage", title: "Request time", unit: "% of a core", isWhole: false, show: (value) => `${value} %` },
  { name: "controller_mutation_rate", title: "Partition changes", unit: "a second", isWhole: false, show: (value) => `${value}/s` },
  { name: "connection_creation_rate", title: "New connections", unit: "a second", isWhole: true, show: (value) => `${value}/s` },
];

const partsOf = (entity: Entity) => (Object.keys(PARTS) as Part[]).filter((part) => entity[part] !== undefined);

function nameOf(entity: Entity): string {
  const words = (part: Part) => (entity[part] === null ? `the default ${PARTS[part].toLowerCase()}` : entity[part]);
  return toVisibleText(partsOf(entity).map(words).join(" with "));
}

const COLUMNS: readonly Column<Quota>[] = [
  {
    title: "Applies to",
    cell: ({ entity }) =>
      partsOf(entity).map((part) => (
        <div key={part}>
          {entity[part] === null ? (
            `Default for each ${PARTS[part].toLowerCase()}`
          ) : (
            <>
              {PARTS[part]} <UserText mono text={entity[part] ?? ""} />
            </>
          )}
        </div>
      )),
  },
  ...LIMITS.map(({ name, title, show }) => ({
    title,
    numeric: true,
    cell: ({ values }: Quota) => (values[name] === undefined ? <span class="muted">–</span> : show(values[name])),
  })),
];

export function Quotas({ rules }: SectionProps) {
  const rows = useRows<Quota>("/access/quotas");
  const [task, setTask] = useState<{ kind: "set"; quota?: Quota } | { kind: "remove"; quota: Quota }>();
  const onClose = () => setTask(undefined);
  const finish = (done: string) => {
    toast(done);
    rows.loaded.reload();
  };
  const buttons = (quota: Quota) => (
    <>
      <IconButton icon="edit" label={`Change the quota of ${nameOf(quota.entity)}`} onClick={() => setTask({ kind: "set", quota })} />
      <IconButton icon="trash" label={`Remove the quota of ${nameOf(quota.entity)}`} onClick={() => setTask({ kind: "remove", quota })} />
    </>
  );
  return (
    <>
      <ListCard
        things="quotas"
        rows={rows}
        columns={rules.mayChangeQuotas ? [...COLUMNS, { title: "", cell: buttons }] : COLUMNS}
        add={rules.mayChangeQuotas && { label: "Set quota", onClick: () => setTask({ kind: "set" }) }}
      >
        A quota slows down a client that would take too much from the others.
      </ListCard>
      {task?.kind === "set" && <QuotaDialog quota={task.quota} onClose={onClose} onDone={() => finish("Quota set")} />}
      {task?.kind === "remove" && (
        <ConfirmDialog
          title={`Remove the quota of ${nameOf(task.quota.entity)}?`}
          confirmLabel="Remove"
          onConfirm={() => api("/access/quotas/remove", { body: { entity: task.quota.entity } }).then(() => finish("Quota removed"))}
          onClose={onClose}
        >
          <p>The next quota that matches applies then. If there is none, the clients have no limit.</p>
        </ConfirmDialog>
      )}
    </>
  );
}

/** Parses text such as "5 MB" or "5 MB/s" into bytes per second. For invalid text, it returns the error message. */
export function parseByteRate(text: string): number | string {
  const amount = parseAmount(text.replace(/\/s\s*$/, ""), "bytes");
  return "problem" in amount ? amount.problem : Number(amount.value);
}

/** A quota is stored under the user's name, without the "User:" of a principal. An empty field means the default. */
function readName(part: Part, typed: string): string | null {
  if (typed === "") return null;
  const name = part === "user" ? toUserName(trimName(typed)) : trimName(typed);
  if (name === "") throw invalidField(`entity.${part}`, "enter a name, or leave the field empty");
  return name;
}

function QuotaDialog({ quota, onDone, onClose }: { quota: Quota | undefined; onDone: () => void; onClose: () => void }) {
  const [kind, setKind] = useState(quota === undefined ? "user" : partsOf(quota.entity).join());
  const [texts, setTexts] = useState<Readonly<Record<string, string | number>>>(quota?.values ?? {});
  const bind = (name: string) => ({
    value: String(texts[name] ?? ""),
    onChange: (text: string) => setTexts((old) => ({ ...old, [name]: text })),
  });
  const parts = kind.split(",") as Part[];
  const limits = LIMITS.filter(({ name }) => (name === "connection_creation_rate") === (kind === "ip"));
  const given = limits.filter(({ name }) => String(texts[name] ?? "").trim() !== "");
  const read = ({ name, show }: Limit) => (show === formatByteRate ? parseByteRate(String(texts[name])) : Number(texts[name]));
  const explain = (limit: Limit): string => {
    const value = read(limit);
    return typeof value === "number" ? limit.show(value) : toSentence(value);
  };
  const errors = useFieldErrors();
  const submit = () =>
    errors.submit([...limits.map(({ name }) => `values.${name}`), ...parts.map((part) => `entity.${part}`)], async () => {
      const values = given.map((limit) => {
        const value = read(limit);
        if (typeof value === "string") throw invalidField(`values.${limit.name}`, value);
        return [limit.name, value];
      });
      const entity = quota?.entity ?? Object.fromEntries(parts.map((part) => [part, readName(part, String(texts[part] ?? ""))]));
      // The form for a change shows all of the entity's quotas, so there an empty field removes one.
      await api("/access/quotas", { method: "PUT", body: { entity, values: Object.fromEntries(values), keepOthers: quota === undefined } });
      onDone();
    });
  const title = quota === undefined ? "Set a quota" : `Change the quota of ${nameOf(quota.entity)}`;
  return (
    <FormDialog title={title} submitLabel="Save" canSubmit={given.length > 0} onSubmit={submit} onClose={onClose}>
      {quota === undefined && (
        <>
          <Select label="Applies to" options={KINDS} value={kind} onChange={setKind} />
          <div class="field-row">
            {parts.map((part) => (
              <TextField
                key={part}
                label={PARTS[part]}
                hint="Leave it empty to set the default."
                error={errors.at(`entity.${part}`)}
                {...bind(part)}
              />
            ))}
          </div>
        </>
      )}
      {[limits.slice(0, 2), limits.slice(2)].map(
        (pair) =>
          pair[0] && (
            <div key={pair[0].name} class="field-row">
              {pair.map((limit) => {
                const error = errors.at(`values.${limit.name}`);
                const field = { label: `${limit.title} (${limit.unit})`, placeholder: "not set", error, ...bind(limit.name) };
                return limit.show === formatByteRate ? (
                  <TextField key={limit.name} {...field} hint={given.includes(limit) ? explain(limit) : 'Such as "5 MB".'} />
                ) : (
                  <TextField key={limit.name} {...field} type="number" min={limit.isWhole ? 1 : 0} step={limit.isWhole ? 1 : "any"} />
                );
              })}
            </div>
          ),
      )}
      <p class="small muted">Each broker enforces the quota separately.</p>
    </FormDialog>
  );
}
