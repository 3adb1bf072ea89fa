/** The dialogs that reset, create, copy and delete the offsets of a group. */
import { useState } from "preact/hooks";
import type { GroupReset, GroupResetPlan } from "../../api/groups/change-schemas.ts";
import type { GroupDetail } from "../../api/groups/group-schemas.ts";
import {
  api,
  Button,
  describeZone,
  explainPrefix,
  formatCount,
  groupUrl,
  Notice,
  Segmented,
  Select,
  TextField,
  toast,
  toStoredName,
  useNavigate,
  warnOfNames,
} from "../kit/kit.ts";
import { commitPlan, PreviewDialog } from "./offset-preview.tsx";

type Kind = GroupReset["to"]["kind"];

interface Draft {
  readonly kind: Kind;
  readonly value: string;
  /** The topics to change. An empty list means all topics of the group. */
  readonly topics: readonly { readonly name: string; readonly partitions: string }[];
}

const KINDS: readonly (readonly [Kind, string])[] = [
  ["earliest", "The earliest record"],
  ["latest", "The end"],
  ["time", "A time"],
  ["offset", "An offset"],
  ["shift", "The present offset, shifted"],
];
const TYPES = [
  ["consumer", "Consumer"],
  ["share", "Share"],
] as const;

function toRequest({ kind, value, topics }: Draft): GroupReset {
  const targets = {
    earliest: { kind: "earliest" },
    latest: { kind: "latest" },
    time: { kind: "time", timeMs: Math.max(0, new Date(value).getTime()) },
    offset: { kind: "offset", offset: value },
    shift: { kind: "shift", by: value.replace("+", "") },
  } as const;
  const chosen = topics.map(({ name, partitions }) => ({
    name: toStoredName(name),
    partitions: partitions.match(/\d+/g)?.map(Number),
  }));
  return { to: targets[kind], topics: chosen.length === 0 ? undefined : chosen, dryRun: true };
}

export function MembersNotice({ members }: Pick<GroupDetail, "members">) {
  if (!members) return null;
  return (
    <Notice tone="warning" title={`The group has ${formatCount(members, "active member")}`}>
      A group with members cannot be reset or deleted. Stop its consumers first.
    </Notice>
  );
}

interface FieldsProps {
  draft: Draft;
  change: (fields: Partial<Draft>) => void;
}

function useDraft(topics: Draft["topics"] = []): FieldsProps {
  const [draft, setDraft] = useState<Draft>({ kind: "earliest", value: "", topics });
  return { draft, change: (fields) => setDraft({ ...draft, ...fields }) };
}

function TargetFields({ draft: { kind, value }, change, isNew }: FieldsProps & { isNew?: boolean }) {
  const kinds = KINDS.filter(([each]) => !isNew || each !== "shift");
  const field = { value, required: true, onChange: (text: string) => change({ value: text }) };
  return (
    <div class="field-row">
      <Select
        label={isNew ? "Start at" : "Continue at"}
        value={kind}
        options={kinds}
        onChange={(chosen) => change({ kind: chosen, value: "" })}
      />
      {kind === "time" && <TextField {...field} label="Time" type="datetime-local" step={1} hint={describeZone()} />}
      {kind === "offset" && <TextField {...field} label="Offset" pattern="\d{1,19}" mono hint="The next record to read." />}
      {kind === "shift" && <TextField {...field} label="Shift by" pattern="[+\-]?\d{1,19}" mono hint="-100 reads 100 records again." />}
    </div>
  );
}

/**
 * The form fields that choose the topics and partitions whose offsets change. `detail` is undefined for a new consumer group, which has no
 * topics yet, so the user must name them.
 */
function TopicFields({ draft: { topics }, change, detail }: FieldsProps & { detail?: GroupDetail }) {
  const known = detail?.topics.map(({ name }) => name) ?? [];
  const add = () =>
    change({ topics: [...topics, { name: known.find((name) => !topics.some((each) => each.name === name)) ?? "", partitions: "" }] });
  const edit = (at: number, fields: Partial<Draft["topics"][number]>) =>
    change({ topics: topics.map((each, index) => (index === at ? { ...each, ...fields } : each)) });
  return (
    <>
      {detail && (
        <div class="row">
          <Segmented
            label="Topics"
            value={topics.length === 0 ? "all" : "some"}
            options={[
              ["all", "All topics"],
              ["some", "Some topics"],
            ]}
            onChange={(scope) => (scope === "all" ? change({ topics: [] }) : add())}
          />
        </div>
      )}
      {topics.map(({ name, partitions }, index) => (
        <div class="field-row" key={index}>
          <TextField label="Topic" value={name} required suggestions={known} onChange={(text) => edit(index, { name: text })} />
          <TextField
            label="Partitions"
            value={partitions}
            placeholder="All, or such as 0, 2"
            pattern=" *\d{1,9}([, ]+\d{1,9})* *"
            onChange={(text) => edit(index, { partitions: text })}
          />
        </div>
      ))}
      {topics.length > 0 && (
        <div class="row">
          <Button small kind="quiet" icon="plus" onClick={add}>
            Add a topic
          </Button>
          {topics.length > 1 && (
            <Button small kind="quiet" onClick={() => change({ topics: topics.slice(0, -1) })}>
              Remove the last
            </Button>
          )}
        </div>
      )}
    </>
  );
}

interface DialogProps {
  detail: GroupDetail;
  onClose: () => void;
  onChanged: () => void;
}

export function ResetDialog({ detail, onClose, onChanged }: DialogProps) {
  const fields = useDraft();
  const apply = async (plan: GroupResetPlan) => {
    await commitPlan(detail.group, plan);
    toast("The offsets are reset");
    onChanged();
  };
  return (
    <PreviewDialog
      title="Reset offsets"
      group={detail.group}
      applyLabel="Apply the reset"
      canSubmit={!detail.members}
      notice={<MembersNotice members={detail.members} />}
      onPlan={() => api(`${groupUrl(detail.group)}/reset`, { body: toRequest(fields.draft) })}
      onApply={apply}
      onClose={onClose}
    >
      <TargetFields {...fields} />
      <TopicFields {...fields} detail={detail} />
    </PreviewDialog>
  );
}

/**
 * The hook for dialogs that commit offsets to a group that the user names. Returns the name, its input field, and `apply`, which commits
 * the offsets and opens the group's page.
 */
function useTarget(label: string, done: string) {
  const [typed, setTyped] = useState("");
  const navigate = useNavigate();
  const group = toStoredName(typed);
  const apply = async (plan: GroupResetPlan) => {
    await commitPlan(group, plan);
    toast(done);
    navigate(groupUrl(group));
  };
  const field = (
    <TextField label={label} value={typed} required hint={explainPrefix(typed)} warning={warnOfNames(typed)} onChange={setTyped} />
  );
  return { group, field, apply };
}

export function CreateGroupDialog({ onClose }: Pick<DialogProps, "onClose">) {
  const fields = useDraft([{ name: "", partitions: "" }]);
  const { group, field, apply } = useTarget("Group id", "The group is created");
  const [type, setType] = useState<"consumer" | "share">("consumer");
  const plan = () => api<GroupResetPlan>("/groups", { body: { group, type, ...toRequest(fields.draft) } });
  return (
    <PreviewDialog title="Create a group" group={group} applyLabel="Create the group" onPlan={plan} onApply={apply} onClose={onClose}>
      <div class="field-row">
        {field}
        <Select label="Type" value={type} options={TYPES} onChange={setType} />
      </div>
      <TargetFields {...fields} isNew />
      <TopicFields {...fields} />
    </PreviewDialog>
  );
}

export function CopyDialog({ detail, onClose }: Omit<DialogProps, "onChanged">) {
  const fields = useDraft();
  const { group: target, field, apply } = useTarget("Target group", "The offsets are copied");
  const [type, setType] = useState<"" | "consumer" | "share">("");
  const plan = () =>
    api<GroupResetPlan>(`${groupUrl(detail.group)}/copy`, {
      body: { target, type: type || undefined, topics: toRequest(fields.draft).topics },
    });
  return (
    <PreviewDialog title="Copy offsets" group={target} applyLabel="Copy the offsets" onPlan={plan} onApply={apply} onClose={onClose}>
      <p>The target is a new group, or one without members. It continues where this group is now.</p>
      <div class="field-row">
        {field}
        <Select label="Type of a new group" value={type} options={[["", "The same"], ...TYPES]} onChange={setType} />
      </div>
      <TopicFields {...fields} detail={detail} />
    </PreviewDialog>
  );
}

export function DeleteOffsetsDialog({ detail, onClose, onChanged }: DialogProps) {
  const names = detail.topics.map(({ name }) => name);
  const [topic, setTopic] = useState(names[0] ?? "");
  const request = (fields: object) => api<GroupResetPlan>(`${groupUrl(detail.group)}/delete-offsets`, { body: { topic, ...fields } });
  const apply = async ({ partitions }: GroupResetPlan) => {
    await request({ expected: partitions.map(({ partition, from }) => ({ partition, offset: from })), dryRun: false });
    toast("The offsets are deleted");
    onChanged();
  };
  return (
    <PreviewDialog
      title="Delete offsets"
      group={detail.group}
      applyLabel="Delete the offsets"
      onPlan={() => request({})}
      onApply={apply}
      onClose={onClose}
    >
      <p>
        The group loses its position in one topic, which keeps its records. If the group reads it again,{" "}
        <code>{detail.type === "share" ? "share.auto.offset.reset" : "auto.offset.reset"}</code> decides where it starts.
      </p>
      <Select label="Topic" value={topic} options={names} onChange={setTopic} />
    </PreviewDialog>
  );
}
