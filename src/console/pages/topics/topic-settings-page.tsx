/** The console's page for the settings of a topic. Values are always handled as text, so that large numbers are never rounded. */

import { useState } from "preact/hooks";
import { findMissingPolicy } from "../../../config/topics/cleanup-policy.ts";
import type {
  ChangedSettings,
  RecordLoss,
  SettingKinds,
  TopicDetail,
  TopicSetting,
  TopicSettings,
} from "../../api/topics/topic-schemas.ts";
import {
  Await,
  api,
  Badge,
  Button,
  Card,
  type Column,
  ConfirmDialog,
  Empty,
  FormDialog,
  formatBytes,
  formatCount,
  formatDuration,
  formatInteger,
  IconButton,
  Notice,
  SearchField,
  Segmented,
  Select,
  Table,
  TextField,
  topicUrl,
  UserText,
  useLoad,
  useQuery,
} from "../kit/kit.ts";
import { useUndo } from "./deleted-topics-page.tsx";
import { useFieldErrors } from "./field-errors.ts";
import { reportDone } from "./notices.tsx";
import { explainValue, showValue } from "./setting-values.ts";
import { TopicFrame } from "./topic-frame.tsx";

const SOURCES: Readonly<Record<string, string>> = {
  topic: "This topic",
  "dynamic broker": "This broker",
  "dynamic default": "All brokers",
  "static broker": "Broker's start",
  default: "Default",
};

const VIEWS = [
  ["effective", "In effect"],
  ["own", "Changed"],
  ["all", "All"],
] as const;

/** Formats a duration or a size in a readable unit, such as "7 d". It is shown beside the exact value. */
function inHumanUnit(name: string, value: string | null): string | undefined {
  if (value === "-1" && name.startsWith("retention.")) return "no limit";
  if (!/^\d{1,14}$/.test(value ?? "")) return undefined;
  if (name.endsWith(".ms")) return formatDuration(Number(value));
  return name.endsWith(".bytes") ? formatBytes(Number(value)) : undefined;
}

function Value({ name, value }: { name: string; value: string | null }) {
  if (value === null) return <span class="muted">Not set</span>;
  const aid = inHumanUnit(name, value);
  return (
    <span class="topics-value">
      <UserText text={value} mono />
      {aid && <span class="muted small nowrap"> {aid}</span>}
    </span>
  );
}

function Documentation({ setting: { documentation, note, hasEffect } }: { setting: TopicSetting }) {
  const withCode = (text: string) => text.split("`").map((part, index) => (index % 2 === 0 ? part : <code>{part}</code>));
  return (
    <div class="topics-documentation small">
      <p class="muted">{withCode(documentation)}</p>
      {note && (
        <p>
          <b>{hasEffect ? "In Weir:" : "No effect:"}</b> {withCode(note)}
        </p>
      )}
    </div>
  );
}

const COLUMNS: readonly Column<TopicSetting>[] = [
  {
    title: "Setting",
    cell: (setting) => (
      <details class="topics-setting">
        <summary>
          <span class="mono nowrap">{setting.name}</span> {!setting.hasEffect && <Badge>No effect</Badge>}
        </summary>
        <Documentation setting={setting} />
      </details>
    ),
  },
  { title: "Value", cell: ({ name, value }) => <Value name={name} value={value} /> },
  {
    title: "Source",
    wide: true,
    cell: ({ source }) =>
      source === "default" ? (
        <span class="muted">{SOURCES[source]}</span>
      ) : (
        <Badge tone={source === "topic" ? "info" : "neutral"}>{SOURCES[source] ?? source}</Badge>
      ),
  },
  {
    title: "Default",
    wide: true,
    cell: (setting) =>
      setting.source === "topic" ? <Value name={setting.name} value={setting.default} /> : <span class="muted">Same</span>,
  },
];

/** What a change of a setting deletes: counts of records, or a sentence about the rows that the topic's Iceberg table loses. */
type Loss = RecordLoss | string;

interface DialogProps {
  /** Whether the topic is internal. */
  isInternal: boolean;
  setting: TopicSetting;
  /** Saves a new value of the setting. Null resets it to the default. */
  save: (value: string | null) => Promise<void>;
  /** Finds out in a dry run what the new value would delete. It resolves to undefined if that is nothing. */
  findLoss: (value: string | null) => Promise<Loss | undefined>;
  onClose: () => void;
}

function EditDialog(props: DialogProps) {
  const { setting, save, findLoss, onClose } = props;
  const { name, type } = setting;
  const [value, setValue] = useState(setting.value ?? (type === "boolean" ? "true" : ""));
  const [loss, setLoss] = useState<Loss>();
  const errors = useFieldErrors();
  const field = { label: "Value", value, onChange: setValue, error: errors.at(`settings.${name}`) };
  const submit = async () => {
    let found: Loss | undefined;
    const isValid = await errors.submit([`settings.${name}`], async () => {
      found = await findLoss(value);
      if (found === undefined) await save(value);
    });
    setLoss(found);
    return isValid && found === undefined;
  };
  if (loss !== undefined) return <LossDialog {...props} value={value} loss={loss} onBack={() => setLoss(undefined)} />;
  return (
    <FormDialog title={`Change ${name}`} submitLabel="Save" onSubmit={submit} onClose={onClose}>
      {type === "boolean" ? (
        <Select {...field} options={["true", "false"]} />
      ) : (
        <TextField {...field} hint={field.error === undefined ? (explainValue(name, value) ?? `Type: ${type}`) : undefined} mono />
      )}
      {setting.default !== null && (
        <p>
          Default: <Value name={name} value={setting.default} />
        </p>
      )}
      <Documentation setting={setting} />
    </FormDialog>
  );
}

function ResetDialog(props: DialogProps) {
  const { setting, save, findLoss, onClose } = props;
  const { name, value, default: fallback } = setting;
  const [loss, setLoss] = useState<Loss>();
  const reset = async () => {
    const found = await findLoss(null);
    if (found === undefined) await save(null);
    setLoss(found);
    return found === undefined;
  };
  if (loss !== undefined) return <LossDialog {...props} value={null} loss={loss} onBack={() => setLoss(undefined)} />;
  return (
    <ConfirmDialog title={`Reset ${name}`} confirmLabel="Reset" onConfirm={reset} onClose={onClose}>
      <p>
        The value changes from <Value name={name} value={value} /> to <Value name={name} value={fallback} />, and then follows the broker's
        default.
      </p>
    </ConfirmDialog>
  );
}

/** Asks for confirmation of a change that deletes data. It opens with the focus on "Close", so that a repeated Enter deletes nothing. */
function LossDialog(props: DialogProps & { value: string | null; loss: Loss; onBack: () => void }) {
  const { setting, value, loss, save, onClose } = props;
  if (typeof loss !== "string") return <RecordLossDialog {...props} loss={loss} />;
  return (
    <ConfirmDialog title={`Change ${setting.name}`} confirmLabel="Delete rows" onConfirm={() => save(value)} onClose={onClose}>
      <p>{loss}</p>
    </ConfirmDialog>
  );
}

function RecordLossDialog(props: DialogProps & { value: string | null; loss: RecordLoss; onBack: () => void }) {
  const { setting, value, save, onBack, onClose } = props;
  const { isCounted, deleted, compacted, total } = props.loss;
  const { undeleteMs } = useUndo();
  const undo = `Under "Deleted topics", they can be restored as a new topic for ${showValue("retention.ms", String(undeleteMs ?? 0))}.`;
  return (
    <FormDialog
      title={`This change ${isCounted && deleted !== "0" ? "deletes" : "can delete"} records`}
      danger
      submitLabel="Change and delete records"
      actions={<Button onClick={onBack}>Back</Button>}
      onSubmit={() => save(value)}
      onClose={onClose}
    >
      <p>
        <span class="mono">{setting.name}</span> changes from <b>{showValue(setting.name, setting.value)}</b> to{" "}
        <b>{showValue(setting.name, value ?? setting.default)}</b>.
      </p>
      {!isCounted && <Notice tone="warning">The records cannot be counted now.</Notice>}
      {deleted !== "0" && (
        <Notice tone="danger">
          Retention deletes about {formatInteger(deleted)} of {formatCount(total, "record")}.{" "}
          {undeleteMs === 0 || props.isInternal ? "This cannot be undone." : undeleteMs && undo}
        </Notice>
      )}
      {deleted !== "0" && (
        <p class="muted">It begins within minutes. A record that was stored together with newer ones stays until those expire too.</p>
      )}
      {compacted !== "0" && (
        <Notice tone="warning">
          Log compaction applies to {formatCount(compacted, "record")}, and keeps only the newest of each key. It deletes records without a
          key.
        </Notice>
      )}
    </FormDialog>
  );
}

/**
 * Loads a topic's settings. The API lists a `weir.` setting only if it is set. The unset ones are added, so that the user can set them
 * here. A setting that the topic's cleanup policy does not use is marked as having no effect.
 */
async function loadSettings(path: string, signal: AbortSignal): Promise<TopicSetting[]> {
  const [{ items }, kinds] = await Promise.all([api<TopicSettings>(path, { signal }), api<SettingKinds>("/topic-settings", { signal })]);
  const unset = kinds.items.filter((kind) => !items.some(({ name }) => name === kind.name));
  const all = [...items, ...unset.map((kind) => ({ ...kind, value: null, source: "default", default: null }))];
  const policy = items.find(({ name }) => name === "cleanup.policy")?.value;
  const applyPolicy = (setting: TopicSetting): TopicSetting => {
    const missing = setting.hasEffect ? findMissingPolicy(setting.name, policy) : undefined;
    return missing === undefined ? setting : { ...setting, hasEffect: false, note: `It needs \`${missing}\` in \`cleanup.policy\`.` };
  };
  return all.map(applyPolicy).sort((left, right) => (left.name < right.name ? -1 : 1));
}

function Settings({ topic }: { topic: TopicDetail }) {
  const path = `${topicUrl(topic.name)}/settings`;
  const settings = useLoad((signal) => loadSettings(path, signal), [path]);
  const [{ search, view }, change] = useQuery({ search: "", view: "effective" });
  const [open, setOpen] = useState<{ setting: TopicSetting; Dialog: typeof EditDialog }>();
  const patch = (name: string, value: string | null, dryRun?: true) =>
    api<ChangedSettings>(path, { method: "PATCH", body: { settings: { [name]: value }, dryRun, acceptDataLoss: true } });
  const save = async (name: string, value: string | null) => {
    const answer = await patch(name, value);
    reportDone(`${value === null ? "Reset" : "Changed"} ${name}`, answer);
    settings.reload();
  };
  const isShown = ({ name, source, hasEffect }: TopicSetting) =>
    name.includes(search.trim().toLowerCase()) && (view === "all" || source === "topic" || (view !== "own" && hasEffect));
  const actions: Column<TopicSetting> = {
    title: "",
    cell: (setting) => (
      <div class="row">
        {setting.source === "topic" && (
          <IconButton icon="refresh" label={`Reset ${setting.name}`} onClick={() => setOpen({ setting, Dialog: ResetDialog })} />
        )}
        <IconButton icon="edit" label={`Change ${setting.name}`} onClick={() => setOpen({ setting, Dialog: EditDialog })} />
      </div>
    ),
  };
  const columns = topic.allowed.changeSettings ? [...COLUMNS, actions] : COLUMNS;
  const empty = (
    <Empty
      icon="search"
      title="No setting matches"
      action={<Button onClick={() => change({ search: "", view: "all" })}>Show all settings</Button>}
    />
  );
  return (
    <>
      <Card flush>
        <div class="toolbar">
          <SearchField label="Search settings" value={search} onChange={(text) => change({ search: text })} />
          <Segmented<string> label="Settings to show" options={VIEWS} value={view} onChange={(next) => change({ view: next })} />
          {!topic.allowed.changeSettings && (
            <span class="muted small">To change them, ask an administrator for ALTER_CONFIGS on this topic.</span>
          )}
        </div>
        <Await loaded={settings}>
          {(items) => <Table label="Settings" columns={columns} rows={items.filter(isShown)} rowKey={(row) => row.name} empty={empty} />}
        </Await>
      </Card>
      {open && (
        <open.Dialog
          isInternal={topic.isInternal}
          setting={open.setting}
          save={(value) => save(open.setting.name, value)}
          findLoss={(value) => patch(open.setting.name, value, true).then(({ loss, tableLoss }) => loss ?? tableLoss)}
          onClose={() => setOpen(undefined)}
        />
      )}
    </>
  );
}

export function TopicSettingsPage({ topic: name = "" }: { topic?: string }) {
  const refusal = (
    <Card>
      <Empty icon="access" title="Not allowed">
        You may not see the settings of this topic. Ask an administrator for DESCRIBE_CONFIGS on it, which the role viewer includes.
      </Empty>
    </Card>
  );
  return <TopicFrame topic={name}>{(topic) => (topic.allowed.describeSettings ? <Settings topic={topic} /> : refusal)}</TopicFrame>;
}
