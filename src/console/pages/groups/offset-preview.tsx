/**
 * The two-step dialog for changing a group's offsets. The first step is a form. The second shows a dry run, and applies exactly the offsets
 * that it shows.
 */
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import type { GroupOffsets, GroupResetPlan } from "../../api/groups/change-schemas.ts";
import { api, Button, type Column, FormDialog, formatCount, formatInteger, groupUrl, Notice, Pager, Table, UserText } from "../kit/kit.ts";

type Move = GroupResetPlan["partitions"][number];

const ROWS_OF_A_PAGE = 10;
/**
 * The maximum JSON characters of the offsets in one request. That stays below the body limit of 1 MiB, even with three bytes for each
 * character.
 */
const CHARACTERS_OF_A_REQUEST = 300_000;

function describeMove({ from, to }: Move): string {
  if (to === null) return "Deleted";
  if (from === null) return "New";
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

function Plan({ group, plan: { partitions: moves, outOfRange, warnings, type } }: { group: string; plan: GroupResetPlan }) {
  const [skip, setSkip] = useState(0);
  const changed = moves.filter(({ from, to }) => from !== to).length;
  const lacking = `the offset is out of range in ${formatCount(outOfRange, "partition")}, so the start or the end is used`;
  const notes = outOfRange === 0 ? warnings : [...warnings, lacking];
  return (
    <>
      <Notice title="This was a dry run, and nothing has changed yet">
        The offsets of <UserText text={group} mono /> change in {formatInteger(changed)} of {formatCount(moves.length, "partition")}.
        {type === "share" &&
          moves.some(({ from }) => from !== null) &&
          " The acknowledgements and delivery counts of all partitions below are dropped."}
      </Notice>
      {notes.length > 0 && (
        <Notice tone="warning" title="Before you apply it">
          {notes.map((note) => (
            <p key={note}>
              <UserText text={`${note.charAt(0).toUpperCase()}${note.slice(1)}.`} />
            </p>
          ))}
        </Notice>
      )}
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

/**
 * Commits the offsets of a dry run, in several requests if necessary. The broker rejects a request if the group's offsets have changed
 * since the dry run. Committing the same plan again does no harm.
 */
export async function commitPlan(group: string, { type, partitions }: GroupResetPlan): Promise<void> {
  const requests: GroupOffsets["offsets"][] = [];
  let room = 0;
  for (const { from, to, ...each } of partitions) {
    const entry = { ...each, offset: to!, expected: from };
    room -= JSON.stringify(entry).length;
    if (room < 0) {
      requests.push([]);
      room = CHARACTERS_OF_A_REQUEST;
    }
    requests.at(-1)!.push(entry);
  }
  let done = 0;
  for (const offsets of requests) {
    const body = { type: type === "share" ? "share" : "consumer", offsets };
    await api(`${groupUrl(group)}/offsets`, { method: "PUT", body }).catch((error: Error) => {
      if (done === 0) throw error;
      throw new Error(
        `only ${formatInteger(done)} of ${formatCount(partitions.length, "partition")} were changed, so apply it again: ${error.message}`,
      );
    });
    done += offsets.length;
  }
}

interface PreviewDialogProps {
  title: string;
  /** The group whose offsets change. */
  group: string;
  applyLabel: string;
  canSubmit?: boolean;
  /** A notice that is shown both with the form and with the dry run. */
  notice?: ComponentChildren;
  children: ComponentChildren;
  onPlan: () => Promise<GroupResetPlan>;
  onApply: (plan: GroupResetPlan) => Promise<void>;
  onClose: () => void;
}

export function PreviewDialog({ group, applyLabel, notice, children, onPlan, onApply, ...dialog }: PreviewDialogProps) {
  const [plan, setPlan] = useState<GroupResetPlan>();
  const makePlan = async () => {
    setPlan(await onPlan());
    return false;
  };
  // The form and the preview have different `key` props, so the preview opens as a new dialog with the focus on "Close". Pressing Enter
  // twice in the form therefore does not confirm the change.
  if (plan !== undefined) {
    const back = <Button onClick={() => setPlan(undefined)}>Back</Button>;
    const danger = plan.partitions.some(({ from }) => from !== null);
    return (
      <FormDialog key="plan" {...dialog} wide danger={danger} submitLabel={applyLabel} onSubmit={() => onApply(plan)} actions={back}>
        {notice}
        <Plan group={group} plan={plan} />
      </FormDialog>
    );
  }
  return (
    <FormDialog key="draft" {...dialog} wide submitLabel="Dry run" onSubmit={makePlan}>
      {notice}
      {children}
    </FormDialog>
  );
}
