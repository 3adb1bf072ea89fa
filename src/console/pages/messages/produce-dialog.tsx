/** Writes one record. */
import { useState } from "preact/hooks";
import type { NewRecord, Produced } from "../../api/records/record-schemas.ts";
import { api, FormDialog, formatInteger, Select, TextArea, TextField, toast } from "../kit/kit.ts";
import { recordsPath } from "./record-urls.ts";

const KINDS = [
  ["text", "Text or JSON"],
  ["base64", "Bytes, as base64"],
  ["null", "Null (tombstone)"],
] as const;

function parseHeaders(text: string): NewRecord["headers"] {
  const lines = text.split("\n").filter((line) => line.trim() !== "");
  return lines.map((line) => {
    const colon = line.indexOf(":");
    if (colon < 0) throw new Error(`the header "${line}" has no colon`);
    return { key: line.slice(0, colon).trim(), value: line.slice(colon + 1).trim() };
  });
}

interface ProduceDialogProps {
  topic: string;
  partitions: number;
  onProduced: () => void;
  onClose: () => void;
}

export function ProduceDialog({ topic, partitions, onProduced, onClose }: ProduceDialogProps) {
  const [key, setKey] = useState("");
  const [partition, setPartition] = useState("");
  const [kind, setKind] = useState<(typeof KINDS)[number][0]>("text");
  const [value, setValue] = useState("");
  const [headers, setHeaders] = useState("");
  const produce = async () => {
    const record: NewRecord = {
      key: key === "" ? null : key,
      ...(kind === "base64" ? { valueBase64: value.replace(/\s/g, "") } : { value: kind === "null" ? null : value }),
      headers: parseHeaders(headers),
    };
    const options = { query: { partition }, rawBody: JSON.stringify(record), headers: { "content-type": "application/x-ndjson" } };
    const [stored] = (await api<Produced>(recordsPath(topic), options)).records;
    toast(`Stored in partition ${stored?.partition} at offset ${formatInteger(stored?.offset)}`);
    onProduced();
  };
  return (
    <FormDialog title="Produce a record" wide submitLabel="Produce" onSubmit={produce} onClose={onClose}>
      <div class="field-row">
        <TextField label="Key" value={key} onChange={setKey} placeholder="None" mono />
        <TextField
          label="Partition"
          type="number"
          min={0}
          max={partitions - 1}
          value={partition}
          onChange={setPartition}
          placeholder="By key"
        />
        <Select label="Kind of value" value={kind} onChange={setKind} options={KINDS} />
      </div>
      <TextArea label="Value" value={value} onChange={setValue} disabled={kind === "null"} rows={8} mono autoFocus />
      <TextArea label="Headers" value={headers} onChange={setHeaders} hint="One on each line, as name: value" rows={2} mono />
    </FormDialog>
  );
}
