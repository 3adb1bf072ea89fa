/** Writes one record. The subjects TOPIC-key and TOPIC-value encode it, unless the user chooses otherwise. */
import { useState } from "preact/hooks";
import type { SubjectList } from "../../api/schemas/subject-schemas.ts";
import { FormDialog, Notice, TextArea, TextField, useApi } from "../kit/kit.ts";
import { PartEditor } from "./part-editor.tsx";
import type { PartName } from "./pick-decoder.ts";
import { type Draft, parseHeaders, toRequest } from "./record-draft.ts";
import { useSend } from "./send-draft.ts";

interface ProduceDialogProps {
  topic: string;
  partitions: number;
  onProduced: () => void;
  onClose: () => void;
}

/** The user may type before the subjects are known. */
function useDraft(name: PartName, topic: string, subjects: SubjectList | undefined) {
  const [changes, setChanges] = useState<Partial<Draft>>({});
  const subject = `${topic}-${name}`;
  const latest = subjects?.items.find((row) => row.subject === subject)?.latest;
  const encoding = latest ? { subject, version: `${latest.version}`, type: latest.type } : undefined;
  const draft: Draft = { format: latest ? "schema" : "text", text: "", encoding, ...changes };
  const onChange = (next: Draft) => setChanges(next.text === draft.text ? next : { ...changes, text: next.text });
  return { name, topic, draft, onChange };
}

export function ProduceDialog({ topic, partitions, onProduced, onClose }: ProduceDialogProps) {
  const subjects = useApi<SubjectList>("/subjects", { query: { topic } });
  const key = useDraft("key", topic, subjects.data);
  const value = useDraft("value", topic, subjects.data);
  const [partition, setPartition] = useState("");
  const [headers, setHeaders] = useState("");
  const { send, errorOf } = useSend(["key", "value", "headers", "partition"]);
  const produce = async () =>
    (await send(topic, partition, () => toRequest(key.draft, value.draft, parseHeaders(headers)))) && onProduced();
  const isUnreadable = subjects.error !== undefined || subjects.data?.items.some(({ latest }) => latest === null);
  return (
    <FormDialog title="Produce a record" wide submitLabel="Produce" canSubmit={!subjects.isLoading} onSubmit={produce} onClose={onClose}>
      {isUnreadable && (
        <Notice tone="warning">The topic may have a schema that could not be read. Its consumers may refuse plain text.</Notice>
      )}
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
        <TextField
          label="Partition"
          type="number"
          min={0}
          max={partitions - 1}
          value={partition}
          onChange={setPartition}
          error={errorOf("partition")}
          placeholder="By key"
        />
      </div>
    </FormDialog>
  );
}
