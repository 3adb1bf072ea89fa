/** Turns the Iceberg table of a topic on and off, and drops it. */
import { useState } from "preact/hooks";
import type { DroppedTable } from "../../api/tables/table-schemas.ts";
import { Await, api, ConfirmDialog, FormDialog, Segmented, toast, topicUrl, useLoad } from "../kit/kit.ts";

interface Props {
  topic: string;
  onDone: () => void;
  onClose: () => void;
}

const MODES = {
  append: ["Append", "A row for each record."],
  upsert: ["Upsert", "A row for each key, with its last value. A tombstone deletes the row."],
  debezium: ["Debezium", "The rows of the source table, from Debezium's change events."],
} as const;
type Mode = keyof typeof MODES;

const MODE_OPTIONS = Object.entries(MODES).map(([mode, [label]]) => [mode as Mode, label] as const);

const setMode = (topic: string, mode: string) =>
  api(`${topicUrl(topic)}/settings`, { method: "PATCH", body: { settings: { "weir.table": mode } } });

/** The dialog that turns a topic's Iceberg table on. `mode` is the mode of the existing table, if there is one. */
export function TurnOnDialog({ topic, mode: old, onDone, onClose }: Props & { mode: string | undefined }) {
  const [mode, choose] = useState(MODE_OPTIONS.find(([known]) => known === old)?.[0] ?? "append");
  const turnOn = async () => {
    await setMode(topic, mode);
    toast(`Turned on the table of ${topic}`);
    onDone();
  };
  return (
    <FormDialog title={`Turn on the table of ${topic}`} submitLabel="Turn on" onSubmit={turnOn} onClose={onClose}>
      <div class="row">
        <Segmented label="Mode" options={MODE_OPTIONS} value={mode} onChange={choose} />
      </div>
      <p>{MODES[mode][1]}</p>
      <p class="muted">
        {old === undefined ? "The table begins with the records that the topic has now." : "The table continues where it has stopped."} To
        change its mode later, you must drop it.
      </p>
    </FormDialog>
  );
}

export function TurnOffDialog({ topic, onDone, onClose }: Props) {
  const turnOff = async () => {
    await setMode(topic, "off");
    toast(`Turned off the table of ${topic}`);
    onDone();
  };
  return (
    <FormDialog title={`Turn off the table of ${topic}`} submitLabel="Turn off" onSubmit={turnOff} onClose={onClose}>
      <p>The table keeps its rows, and gets no new ones. Retention and log compaction of the topic no longer wait for it.</p>
    </FormDialog>
  );
}

export function DropTableDialog({ topic, name, onDone, onClose }: Props & { name: string }) {
  const path = `${topicUrl(topic)}/table`;
  const preview = useLoad((signal) => api<DroppedTable>(path, { method: "DELETE", query: { dryRun: true }, signal }), [path]);
  const drop = async () => {
    toast(`Dropped ${(await api<DroppedTable>(path, { method: "DELETE", query: { acceptDataLoss: true } })).table}`);
    onDone();
  };
  return (
    <ConfirmDialog title={`Drop the table of ${topic}`} confirmLabel="Drop table" typeToConfirm={name} onConfirm={drop} onClose={onClose}>
      <Await loaded={preview}>{({ summary }) => <p>{summary}</p>}</Await>
    </ConfirmDialog>
  );
}
