/** Resets a group in two steps. The second one commits exactly the offsets that the dry run has shown. */
import { useState } from "preact/hooks";
import type { GroupDetail, GroupReset, GroupResetPlan } from "../../api/groups/group-schemas.ts";
import {
  api,
  Button,
  type Column,
  describeZone,
  FormDialog,
  formatCount,
  formatInteger,
  groupUrl,
  Notice,
  Pager,
  Segmented,
  Select,
  Table,
  TextField,
  toast,
  toStoredName,
  UNKNOWN,
  UserText,
} from "../kit/kit.ts";

type Kind = GroupReset["to"]["kind"];
type Move = GroupResetPlan["partitions"][number];

interface Draft {
  readonly kind: Kind;
  readonly value: string;
  /** Empty: all topics of the group. */
  readonly topics: readonly { readonly name: string; readonly partitions: string }[];
}

const KINDS: readonly (readonly [Kind, string])[] = [
  ["earliest", "The earliest record"],
  ["latest", "The end"],
  ["time", "A time"],
  ["offset", "An offset"],
  ["shift", "The present offset, shifted"],
];
const ROWS_OF_A_PAGE = 10;
/** Keeps a request below 1 MiB, also with the longest names. */
const OFFSETS_OF_A_REQUEST = 3000;

function describeMove({ from, to }: Move): string {
  if (from === null) return UNKNOWN;
  const change = BigInt(to) - BigInt(from);
  return change === 0n ? "None" : change < 0n ? `${formatInteger(-change)} back` : `${formatInteger(change)} ahead`;
}

const COLUMNS: readonly Column<Move>[] = [
  { title: "Topic", cell: ({ topic }) => <UserText text={topic} /> },
  { title: "Partition", numeric: true, cell: ({ partition }) => partition },
  { title: "Before", numeric: true, cell: ({ from }) => formatInteger(from) },
  { title: "After", numeric: true, cell: ({ to }) => <span class="strong">{formatInteger(to)}</span> },
  { title: "Change", numeric: true, wide: true, cell: describeMove },
];

function toRequest({ kind, value, topics }: Draft): GroupReset {
  const targets = {
    earliest: { kind: "earliest" },
    latest: { kind: "latest" },
    time: { kind: "time", timeMs: Math.max(0, new Date(value).getTime()) },
    offset: { kind: "offset", offset: value },
    shift: { kind: "shift", by: value.replace("+", "") },
  } as const;
  const chosen = topics.map(({ name, partitions }) => ({
    name: toStoredName(name.trim()),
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

function TargetFields({ draft: { kind, value }, change }: FieldsProps) {
  const field = { value, required: true, onChange: (text: string) => change({ value: text }) };
  return (
    <div class="field-row">
      <Select label="Continue at" value={kind} options={KINDS} onChange={(chosen) => change({ kind: chosen, value: "" })} />
      {kind === "time" && <TextField {...field} label="Time" type="datetime-local" step={1} hint={describeZone()} />}
      {kind === "offset" && <TextField {...field} label="Offset" pattern="\d{1,19}" mono hint="The next record to read." />}
      {kind === "shift" && <TextField {...field} label="Shift by" pattern="[+\-]?\d{1,19}" mono hint="-100 reads 100 records again." />}
    </div>
  );
}

function TopicFields({ draft: { topics }, change, known }: FieldsProps & { known: readonly string[] }) {
  const add = () =>
    change({ topics: [...topics, { name: known.find((name) => !topics.some((each) => each.name === name)) ?? "", partitions: "" }] });
  const edit = (at: number, fields: Partial<Draft["topics"][number]>) =>
    change({ topics: topics.map((each, index) => (index === at ? { ...each, ...fields } : each)) });
  return (
    <>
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
        {topics.length > 0 && (
          <Button small kind="quiet" icon="plus" onClick={add}>
            Add a topic
          </Button>
        )}
        {topics.length > 1 && (
          <Button small kind="quiet" onClick={() => change({ topics: topics.slice(0, -1) })}>
            Remove the last
          </Button>
        )}
      </div>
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
    </>
  );
}

function Plan({ moves, isShare }: { moves: readonly Move[]; isShare: boolean }) {
  const [skip, setSkip] = useState(0);
  const changed = moves.filter(({ from, to }) => from !== to).length;
  return (
    <>
      <Notice title="This was a dry run, and nothing has changed yet">
        The reset moves {formatInteger(changed)} of {formatCount(moves.length, "partition")}.
        {isShare && " It drops the acknowledgements and delivery counts of all partitions below."}
      </Notice>
      <Table
        label="Offsets before and after"
        columns={COLUMNS}
        rows={moves.slice(skip, skip + ROWS_OF_A_PAGE)}
        rowKey={({ topic, partition }) => `${topic} ${partition}`}
      />
      <Pager paging={{ skip, limit: ROWS_OF_A_PAGE, setSkip }} total={moves.length} />
    </>
  );
}

export function ResetDialog({ detail, onClose, onChanged }: { detail: GroupDetail; onClose: () => void; onChanged: () => void }) {
  const [draft, setDraft] = useState<Draft>({ kind: "earliest", value: "", topics: [] });
  const [moves, setMoves] = useState<readonly Move[]>();
  const path = groupUrl(detail.group);
  const change = (fields: Partial<Draft>) => setDraft({ ...draft, ...fields });
  const plan = async () => {
    setMoves((await api<GroupResetPlan>(`${path}/reset`, { body: toRequest(draft) })).partitions);
    return false;
  };
  const apply = async (planned: readonly Move[]) => {
    const offsets = planned.map(({ topic, partition, to }) => ({ topic, partition, offset: to }));
    for (let at = 0; at < offsets.length; at += OFFSETS_OF_A_REQUEST) {
      await api(`${path}/offsets`, { method: "PUT", body: { offsets: offsets.slice(at, at + OFFSETS_OF_A_REQUEST) } }).catch(
        (error: Error) => {
          throw at === 0
            ? error
            : new Error(
                `only ${formatInteger(at)} of ${formatCount(offsets.length, "partition")} were reset, so apply it again: ${error.message}`,
              );
        },
      );
    }
    toast("The offsets are reset");
    onChanged();
  };
  const dialog = { title: "Reset offsets", wide: true, canSubmit: !detail.members, onClose };
  // Each step is a dialog of its own, which begins with the focus on "Close". So a repeated Enter does not confirm the reset.
  if (moves !== undefined) {
    const back = <Button onClick={() => setMoves(undefined)}>Back</Button>;
    return (
      <FormDialog key="plan" {...dialog} danger submitLabel="Apply the reset" onSubmit={() => apply(moves)} actions={back}>
        <MembersNotice members={detail.members} />
        <Plan moves={moves} isShare={detail.type === "share"} />
      </FormDialog>
    );
  }
  return (
    <FormDialog key="draft" {...dialog} submitLabel="Dry run" onSubmit={plan}>
      <MembersNotice members={detail.members} />
      <TargetFields draft={draft} change={change} />
      <TopicFields draft={draft} change={change} known={detail.topics.map(({ name }) => name)} />
    </FormDialog>
  );
}
