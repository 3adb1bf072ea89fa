/** The dialogs that change one topic. */

import { useState } from "preact/hooks";
import type { TopicTable } from "../../api/tables/table-schemas.ts";
import type { CreatedFork, NewFork, PartitionList, PartitionRow, PartitionStart, TopicDetail } from "../../api/topics/topic-schemas.ts";
import {
  api,
  Checkbox,
  ConfirmDialog,
  describeZone,
  explainPrefix,
  FormDialog,
  formatCount,
  formatDuration,
  formatInteger,
  formatLocalTime,
  Notice,
  Segmented,
  TextField,
  toast,
  topicUrl,
  toStoredName,
  useApi,
  useLoad,
  useNavigate,
} from "../kit/kit.ts";
import { countBetween } from "./count-between.ts";
import { useUndo } from "./deleted-topics-page.tsx";
import { useFieldErrors } from "./field-errors.ts";
import { reportDone } from "./notices.tsx";

interface Props {
  topic: TopicDetail;
  onClose: () => void;
}

const PARTITIONS_OF_A_REQUEST = 1000;
const MOMENTS = [
  ["now", "As it is now"],
  ["time", "As of a time"],
] as const;

export function ForkDialog({ topic, onClose }: Props) {
  const [name, setName] = useState(`${topic.name}-fork`);
  const [moment, setMoment] = useState<"now" | "time">("now");
  const [time, setTime] = useState(() => formatLocalTime(Date.now()).replace(" ", "T"));
  const errors = useFieldErrors();
  const navigate = useNavigate();
  const fork = () =>
    errors.submit(["name", "atMs"], async () => {
      const body: NewFork = { name: toStoredName(name), atMs: moment === "now" ? undefined : new Date(time).getTime() };
      reportDone(`Forked ${topic.name} as ${body.name}`, await api<CreatedFork>(`${topicUrl(topic.name)}/forks`, { body }));
      navigate(topicUrl(body.name));
    });
  return (
    <FormDialog title={`Fork ${topic.name}`} submitLabel="Fork" onSubmit={fork} onClose={onClose}>
      <p class="muted">
        A fork is a new topic that begins with the records of this one, at the same offsets. Nothing is copied. From then on, each topic has
        its own records.
      </p>
      <TextField
        label="Name of the fork"
        hint={explainPrefix(name)}
        value={name}
        onChange={setName}
        error={errors.at("name")}
        required
        mono
      />
      <div class="row">
        <Segmented label="Where the fork ends" options={MOMENTS} value={moment} onChange={setMoment} />
      </div>
      {moment === "time" && (
        <TextField
          label="Records before"
          type="datetime-local"
          step={1}
          value={time}
          onChange={setTime}
          hint={`${describeZone()} A batch that has a later record is left out whole.`}
          error={errors.at("atMs")}
          required
        />
      )}
    </FormDialog>
  );
}

/** Counts a topic's records from the start and end offsets of its partitions. Returns null if a leader does not respond. */
async function countRecords(topic: string, partitions: number, signal: AbortSignal): Promise<bigint | null> {
  let count = 0n;
  for (let skip = 0; skip < partitions; skip += PARTITIONS_OF_A_REQUEST) {
    const { items } = await api<PartitionList>(`${topicUrl(topic)}/partitions`, {
      query: { skip, limit: PARTITIONS_OF_A_REQUEST },
      signal,
    });
    for (const { startOffset, endOffset, gaps } of items) {
      if (startOffset === null || endOffset === null) return null;
      count += countBetween(startOffset, endOffset, gaps);
    }
  }
  return count;
}

export function DeleteTopicDialog({ topic: { name, partitions, isInternal }, onClose }: Props) {
  const navigate = useNavigate();
  const [isPurged, setPurged] = useState(false);
  const { undeleteMs } = useUndo();
  const isKept = !isInternal && undeleteMs !== 0;
  const undo = isKept && !isPurged ? undeleteMs && `It can be undeleted for ${formatDuration(undeleteMs)}.` : "It cannot be undone.";
  const remove = async () => {
    await api(topicUrl(name), { method: "DELETE", query: { purge: String(isPurged), acceptDataLoss: true } });
    toast(`Deleted topic ${name}`);
    navigate("/topics", true);
  };
  const { data: records } = useLoad((signal) => countRecords(name, partitions, signal), [name]);
  const { table, detail } = useApi<TopicTable>(`${topicUrl(name)}/table`).data ?? {};
  const keeping =
    undeleteMs && !isPurged
      ? "stays if it has rows that the topic has lost. Otherwise it expires with the topic. An undeletion brings it back."
      : "goes with it. All of its rows can be lost for good.";
  const fate = detail?.catalogUri ? "stays in its external catalog." : keeping;
  const contents = typeof records === "bigint" ? formatCount(String(records), "record") : "all records";
  return (
    <ConfirmDialog title={`Delete ${name}`} confirmLabel="Delete topic" typeToConfirm={name} onConfirm={remove} onClose={onClose}>
      <p>
        This deletes {formatCount(partitions, "partition")} with {contents}. {undo} Forks of the topic keep their records.
      </p>
      {table && <Notice tone="warning">{`The table ${table.namespace}.${table.name} ${fate}`}</Notice>}
      {isKept && <Checkbox label="Purge it" value={isPurged} onChange={setPurged} />}
      {isInternal && (
        <Notice tone="warning">The brokers keep the state of groups or transactions in this topic. That state is lost too.</Notice>
      )}
    </ConfirmDialog>
  );
}

export function AddPartitionsDialog({ topic, onClose, onDone }: Props & { onDone: () => void }) {
  const [total, setTotal] = useState(String(topic.partitions + 1));
  const errors = useFieldErrors();
  const grow = () =>
    errors.submit(["total"], async () => {
      await api(`${topicUrl(topic.name)}/partitions`, { body: { total: Number(total) } });
      toast(`${topic.name} has ${formatCount(Number(total), "partition")}`);
      onDone();
    });
  return (
    <FormDialog title="Add partitions" submitLabel="Add" onSubmit={grow} onClose={onClose}>
      <TextField
        label="New total"
        type="number"
        value={total}
        onChange={setTotal}
        hint={`The topic has ${formatCount(topic.partitions, "partition")}.`}
        error={errors.at("total")}
        required
      />
      <Notice tone="warning">Partitions cannot be removed. New records of a key may go to another partition than its old ones.</Notice>
    </FormDialog>
  );
}

function DeletedCount({ row: { startOffset, endOffset, gaps }, offset }: { row: PartitionRow; offset: string }) {
  if (startOffset === null || endOffset === null || !/^\d+$/.test(offset) || BigInt(offset) > BigInt(endOffset)) return null;
  const count = countBetween(startOffset, offset, gaps);
  return (
    <Notice tone="warning">
      This deletes {formatInteger(count)} of {formatCount(String(countBetween(startOffset, endOffset, gaps)), "record")}.
    </Notice>
  );
}

export function DeleteRecordsDialog({ topic, row, onClose, onDone }: Props & { row: PartitionRow; onDone: () => void }) {
  const [before, setBefore] = useState("");
  const errors = useFieldErrors();
  // Thousands separators are accepted, because the list of partitions shows offsets with them. Text such as "1,5" is left as it is.
  const offset = /^\d{1,3}([,\s]\d{3})+$/.test(before.trim()) ? before.replace(/[,\s]/g, "") : before.trim();
  const remove = () =>
    errors.submit(["before"], async () => {
      const path = `${topicUrl(topic.name)}/partitions/${row.partition}/delete-records`;
      const { startOffset } = await api<PartitionStart>(path, { body: { before: offset } });
      toast(`Partition ${row.partition} starts at offset ${formatInteger(startOffset)}`);
      onDone();
    });
  return (
    <ConfirmDialog
      title={`Delete records of partition ${row.partition}`}
      confirmLabel="Delete records"
      onConfirm={remove}
      onClose={onClose}
    >
      <p>All records before the offset are deleted. This cannot be undone.</p>
      <TextField
        label="First offset to keep"
        value={before}
        onChange={setBefore}
        hint={`The partition starts at ${formatInteger(row.startOffset)}. Its end offset, ${formatInteger(row.endOffset)}, deletes all records.`}
        error={errors.at("before")}
        required
        mono
      />
      <DeletedCount row={row} offset={offset} />
    </ConfirmDialog>
  );
}
