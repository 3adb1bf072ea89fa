/** The field for the key or the value of a record that will be written. */
import { useState } from "preact/hooks";
import { PLAIN_DECODERS } from "../../../../client/records/plain-decoders.ts";
import type { RecordExample, SubjectList } from "../../../api/schemas/subject-schemas.ts";
import { api, Button, ErrorNotice, formatSchemaType, Select, TextArea, TextField, UserText, useAction, useApi } from "../../kit/kit.ts";
import { nameDecoder } from "../decoder-choices.tsx";
import type { PartName } from "../pick-decoder.ts";
import {
  changeEncoding,
  changeFormat,
  type Draft,
  type Encoding,
  type Format,
  indentJson,
  isUnchanged,
  tryDescribeHidden,
} from "./record-draft.ts";

const PLAIN_FORMATS = PLAIN_DECODERS.map((name) => [name, name === "text" ? "text or JSON" : nameDecoder(name)] as const);

export function PartitionField(props: { value: string; max?: number; onChange: (value: string) => void; error: string | undefined }) {
  return <TextField label="Partition" type="number" min={0} placeholder="By key" {...props} />;
}

interface PartEditorProps {
  name: PartName;
  /** The topic to which the record is written. */
  topic: string;
  draft: Draft;
  onChange: (draft: Draft) => void;
  error: string | undefined;
}

export function PartEditor({ name, topic, draft, onChange, error }: PartEditorProps) {
  const { format, text } = draft;
  const isKey = name === "key";
  const choose = (next: Format) => {
    const changed = changeFormat(draft, next);
    onChange(next === "schema" && draft.encoding === undefined ? changeEncoding(changed, { subject: `${topic}-${name}` }) : changed);
  };
  return (
    <div class="messages-editor">
      <Select<Format>
        label={`Kind of ${name}`}
        hideLabel
        value={format}
        onChange={choose}
        options={[["schema", "JSON, by a schema"], ...PLAIN_FORMATS, ["null", isKey ? "null" : "null (tombstone)"]]}
      />
      <TextArea
        label={isKey ? "Key" : "Value"}
        value={format === "null" ? "" : text}
        onChange={(typed) => onChange({ ...draft, text: typed })}
        placeholder={tryDescribeHidden(draft) ?? (format === "null" || (isKey && !isUnchanged(draft)) ? "None" : "")}
        disabled={format === "null"}
        error={error}
        rows={isKey || format === "null" ? Math.min(4, text.slice(0, 1000).split("\n").length) : 8}
        autoFocus={!isKey}
        mono
      />
      {format === "schema" && draft.encoding !== undefined && (
        <SchemaChoice name={name} topic={topic} draft={draft} encoding={draft.encoding} onChange={onChange} />
      )}
    </div>
  );
}

function SchemaChoice({ name, topic, draft, encoding, onChange }: Omit<PartEditorProps, "error"> & { encoding: Encoding }) {
  const { subject, version, id, message, type } = encoding;
  const example = useAction();
  const insertExample = async () => {
    const { json } = await api<RecordExample>(`/subjects/${encodeURIComponent(subject)}/example`, { query: { version, message } });
    onChange({ ...draft, text: indentJson(json) });
  };
  const change = (next: Encoding) => onChange(changeEncoding(draft, next));
  return (
    <>
      {type === undefined && <EncodingFields name={name} topic={topic} value={encoding} onChange={change} />}
      <div class="row">
        <p class="small muted grow">
          {type !== undefined && id !== undefined && `A change is encoded as ${formatSchemaType(type)} by the same schema, id ${id}.`}
          {type !== undefined && id === undefined && (
            <UserText
              text={`Encoded as ${formatSchemaType(type)} by ${version ? `version ${version} of ${subject}` : `${subject}, in the version of the topic's keys`}.`}
            />
          )}
        </p>
        {id === undefined && subject !== "" && draft.text.trim() === "" && (
          <Button small label={`Insert an example ${name}`} busy={example.isBusy} onClick={() => example.run(insertExample)}>
            Insert an example
          </Button>
        )}
        {type !== undefined && (
          <Button small label={`Other schema for the ${name}`} onClick={() => change({ subject: `${topic}-${name}` })}>
            Other schema
          </Button>
        )}
      </div>
      <ErrorNotice error={example.error} />
    </>
  );
}

function EncodingFields({
  name,
  topic,
  value,
  onChange,
}: {
  name: PartName;
  topic: string;
  value: Encoding;
  onChange: (value: Encoding) => void;
}) {
  const [search] = useState(topic);
  const rows = useApi<SubjectList>("/subjects", { query: { search } }).data?.items ?? [];
  const type = rows.find(({ subject }) => subject === value.subject)?.latest?.type ?? "PROTOBUF";
  const field = (field: "subject" | "version" | "message") => ({
    value: value[field] ?? "",
    onChange: (text: string) => onChange({ ...value, [field]: text }),
  });
  return (
    <div class="field-row">
      <TextField label={`Subject of the ${name}`} suggestions={rows.map(({ subject }) => subject)} mono {...field("subject")} />
      <TextField
        label="Its version"
        type="number"
        min={1}
        placeholder={name === "key" ? "As the topic's keys" : "Latest"}
        {...field("version")}
      />
      {(type === "PROTOBUF" || value.message) && (
        <TextField label="Its Protobuf message" placeholder="The first" mono {...field("message")} />
      )}
    </div>
  );
}
