/**
 * Lets the user choose the schema subjects with which the Messages page decodes records that have no schema id. The browser remembers the
 * choice for each topic.
 */
import { createContext } from "preact";
import { useState } from "preact/hooks";
import type { SubjectList } from "../../api/schemas/subject-schemas.ts";
import { api, apiUrl, FormDialog, type SetOption, TextField, topicUrl, tryStorage, useApi } from "../kit/kit.ts";

const PARTS = ["value", "key"] as const;
const TITLES = { key: "Key", value: "Value" } as const;
type Part = (typeof PARTS)[number];
/** The chosen subjects, versions and Protobuf messages, under the names of the API's query parameters. */
export type Subjects = Readonly<Partial<Record<`${Part}${"Subject" | "Version" | "Message"}`, string>>>;

export const ChosenSubjects = createContext<Subjects>({});

export function useChosenSubjects(topic: string): [Subjects, (subjects: Subjects) => void] {
  const key = `subjects ${apiUrl(topicUrl(topic))}`;
  const [changed, setChanged] = useState<Readonly<Record<string, Subjects>>>({});
  const choose = (subjects: Subjects) => {
    const text = new URLSearchParams(subjects).toString();
    tryStorage((storage) => (text === "" ? storage.removeItem(key) : storage.setItem(key, text)));
    setChanged({ ...changed, [key]: subjects });
  };
  return [changed[key] ?? Object.fromEntries(new URLSearchParams(tryStorage((storage) => storage.getItem(key)) ?? "")), choose];
}

interface SubjectsProps {
  topic: string;
  subjects: Subjects;
  onChoose: (subjects: Subjects) => void;
  onClose: () => void;
}

function PartFields({ part, draft, onChange }: { part: Part; draft: Subjects; onChange: (draft: Subjects) => void }) {
  const rows = useApi<SubjectList>("/subjects", { query: { search: draft[`${part}Subject`] ?? "" } }).data?.items ?? [];
  const field = (name: keyof Subjects) => ({ value: draft[name] ?? "", onChange: (text: string) => onChange({ ...draft, [name]: text }) });
  return (
    <>
      <TextField
        label={`${TITLES[part]} subject`}
        suggestions={rows.map(({ subject }) => subject)}
        placeholder="None"
        mono
        {...field(`${part}Subject`)}
      />
      {draft[`${part}Subject`] && (
        <div class="field-row">
          <TextField label={`${TITLES[part]} version`} type="number" min={1} placeholder="Latest" {...field(`${part}Version`)} />
          <TextField label={`${TITLES[part]} message`} placeholder="For Protobuf" mono {...field(`${part}Message`)} />
        </div>
      )}
    </>
  );
}

export function SubjectsDialog({ topic, subjects, onChoose, onClose }: SubjectsProps) {
  const [draft, setDraft] = useState(subjects);
  const apply = async () => {
    const isUsed = (name: string) => PARTS.some((part) => name.startsWith(part) && draft[`${part}Subject`]);
    const chosen = Object.fromEntries(Object.entries(draft).filter(([name, text]) => text !== "" && isUsed(name)));
    // The chosen subjects are validated by reading one record with them. The broker rejects that read if a subject or a Protobuf message
    // cannot be used.
    await api(`${topicUrl(topic)}/records`, { query: { ...chosen, decode: true, from: "end", limit: 1 } });
    onChoose(chosen);
  };
  return (
    <FormDialog title="Decode by a subject" submitLabel="Decode" onSubmit={apply} onClose={onClose}>
      <p>For records without a schema id, such as plain Protobuf or Avro. Avro needs the version that wrote them.</p>
      {PARTS.map((part) => (
        <PartFields key={part} part={part} draft={draft} onChange={setDraft} />
      ))}
    </FormDialog>
  );
}

export function listChosenSubjects(subjects: Subjects, choose: (subjects: Subjects) => void): SetOption[] {
  return PARTS.filter((part) => subjects[`${part}Subject`]).map((part) => {
    const [version, message] = [subjects[`${part}Version`], subjects[`${part}Message`]];
    const schema = `${subjects[`${part}Subject`]}${version ? `, version ${version}` : ""}${message ? `, message ${message}` : ""}`;
    return {
      text: `${TITLES[part]}s without an id: ${schema}`,
      clear: () => choose(Object.fromEntries(Object.entries(subjects).filter(([name]) => !name.startsWith(part)))),
    };
  });
}
