/**
 * The dialog that produces one record. The schemas of the subjects TOPIC-key and TOPIC-value encode it, unless the user chooses otherwise.
 */
import { useState } from "preact/hooks";
import type { RecordPage } from "../../../api/records/record-schemas.ts";
import type { SubjectList } from "../../../api/schemas/subject-schemas.ts";
import { api, FormDialog, TextArea, useApi, useLoad } from "../../kit/kit.ts";
import { useColumns } from "../decoder-choices.tsx";
import { type Column, hasFixedSize, type PartName } from "../pick-decoder.ts";
import { recordsPath } from "../record-urls.ts";
import { PartEditor, PartitionField } from "./part-editor.tsx";
import { type Draft, parseHeaders, toRequest } from "./record-draft.ts";
import { RefusalNotice } from "./refusal.tsx";
import { useSend } from "./send-draft.ts";

interface ProduceDialogProps {
  topic: string;
  partitions: number;
  mayRead: boolean;
  onProduced: () => void;
  onClose: () => void;
}

const SAMPLE = { order: "newest", limit: 20, cut: true, decode: true };

/**
 * Returns the default format of a new key or value without a schema. It is a number type or UUID if the topic's records are shown as that,
 * and otherwise text.
 */
function findPlainFormat({ choice, usual }: Column): Draft["format"] {
  const shown = choice === "auto" ? usual : choice;
  return shown !== undefined && hasFixedSize(shown) ? shown : "text";
}

/**
 * Holds the key or value that the user is typing. Only the user's edits are stored, and not the defaults. The default format depends on the
 * topic's subjects and records, which may not be loaded yet.
 */
function useDraft(name: PartName, topic: string, subjects: SubjectList | undefined, column: Column) {
  const [changes, setChanges] = useState<Partial<Draft>>({});
  const subject = `${topic}-${name}`;
  const latest = subjects?.items.find((row) => row.subject === subject)?.latest;
  // A key names no version, so that the broker takes that of the topic's keys. The latest one would give an existing key other bytes.
  const encoding = latest ? { subject, ...(name === "value" && { version: `${latest.version}` }), type: latest.type } : undefined;
  const draft: Draft = { format: latest ? "schema" : findPlainFormat(column), text: "", encoding, ...changes };
  const onChange = (next: Draft) => setChanges(next.text === draft.text ? next : { ...changes, text: next.text });
  // Raw bytes are meant if the user has left the schema of the topic.
  const isRaw = encoding !== undefined && draft.format !== "schema" && draft.format !== "null";
  return { name, topic, draft, onChange, isRaw };
}

export function ProduceDialog({ topic, partitions, mayRead, onProduced, onClose }: ProduceDialogProps) {
  const subjects = useApi<SubjectList>("/subjects", { query: { topic } });
  const newest = useLoad(
    async (signal) => (mayRead ? (await api<RecordPage>(recordsPath(topic), { query: SAMPLE, signal })).records : []),
    [],
  );
  const columns = useColumns(newest.data ?? []);
  const key = useDraft("key", topic, subjects.data, columns.key);
  const value = useDraft("value", topic, subjects.data, columns.value);
  const [partition, setPartition] = useState("");
  const [headers, setHeaders] = useState("");
  const { send, refusal, errorOf } = useSend(["key", "value", "headers", "partition"]);
  const isRaw = key.isRaw || value.isRaw;
  const produce = async () =>
    (await send(topic, { partition, schema: !isRaw }, () => toRequest(key.draft, value.draft, parseHeaders(headers)))) && onProduced();
  return (
    <FormDialog
      title="Produce a record"
      wide
      submitLabel={refusal.isAllowable ? "Produce anyway" : "Produce"}
      canSubmit={!subjects.isLoading && !newest.isLoading}
      onSubmit={produce}
      onClose={onClose}
    >
      <PartEditor {...key} error={errorOf("key")} />
      <PartEditor {...value} error={errorOf("value")} />
      <div class="messages-pair">
        <TextArea
          label="Headers"
          value={headers}
          onChange={setHeaders}
          hint="One on each line, as name: value"
          error={errorOf("headers")}
          rows={2}
          mono
        />
        <PartitionField max={partitions - 1} value={partition} onChange={setPartition} error={errorOf("partition")} />
      </div>
      <RefusalNotice refusal={refusal} />
    </FormDialog>
  );
}
