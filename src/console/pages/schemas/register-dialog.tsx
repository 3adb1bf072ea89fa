/** Checks and registers a schema, under a new subject or as the next version of one. */
import { useEffect, useRef, useState } from "preact/hooks";
import { decodeTextFile } from "../../../base/text/text-file.ts";
import type { SchemaVersion } from "../../api/schemas/subject-schemas.ts";
import {
  ApiError,
  Button,
  ErrorNotice,
  FormDialog,
  formatBytes,
  Notice,
  SCHEMA_TYPE_NAMES,
  Select,
  TextArea,
  TextField,
  toast,
  trimName,
  UserText,
  useAction,
} from "../kit/kit.ts";
import { askRegistry, subjectPath } from "./registry.ts";

/** The size limit of a request to the registry. */
const MAX_FILE_BYTES = 2 * 1024 ** 2;
const TYPES_OF_FILES: Readonly<Record<string, string>> = { avsc: "AVRO", proto: "PROTOBUF" };
const EXAMPLES: Readonly<Record<string, string>> = {
  AVRO: '{"type": "record", "name": "Order", "fields": [{"name": "id", "type": "long"}]}',
  PROTOBUF: 'syntax = "proto3"; message Order { int64 id = 1; }',
  JSON: '{"type": "object", "properties": {"id": {"type": "integer"}}, "additionalProperties": false}',
};
const REFERENCE_NAMES: Readonly<Record<string, string>> = { AVRO: "shop.Address", PROTOBUF: "address.proto", JSON: "address.json" };

interface Problem {
  readonly version: number;
  readonly direction: string;
  readonly path: string;
  readonly reason: string;
  readonly remedy: string;
}

interface Reference {
  readonly name: string;
  readonly subject: string;
  readonly version: string;
}

/**
 * The result of checking or registering a schema: its compatibility problems, or an error. An empty list of problems means that the
 * registry would accept the schema.
 */
type Outcome = { readonly problems: readonly Problem[] } | { readonly error: Error };

function toOutcome(error: unknown): Outcome {
  const { problems } = (error instanceof ApiError ? error.body : {}) as { problems?: readonly Problem[] };
  return problems?.length ? { problems } : { error: error as Error };
}

function OutcomeView({ outcome }: { outcome: Outcome }) {
  if ("error" in outcome) return <ErrorNotice error={outcome.error} />;
  const [first] = outcome.problems;
  if (first === undefined) return <Notice tone="ok" title="The schema is valid and compatible" />;
  return (
    <Notice tone="danger" title={`The schema is not compatible with version ${first.version}`}>
      <ul class="schemas-problems">
        {outcome.problems.map(({ direction, path, reason, remedy }) => (
          <li>
            <p>
              <span class="strong">
                <UserText text={path} mono />
              </span>{" "}
              <span class="small">({direction})</span>
            </p>
            <p>
              <UserText text={reason} />
            </p>
            <p>
              <span class="strong">To pass: </span>
              <UserText text={remedy} />
            </p>
          </li>
        ))}
      </ul>
    </Notice>
  );
}

function References({ type, value, onChange }: { type: string; value: readonly Reference[]; onChange: (value: Reference[]) => void }) {
  return (
    <>
      {value.map((reference, index) => {
        const field = (name: keyof Reference) => ({
          value: reference[name],
          onChange: (text: string) => onChange(value.with(index, { ...reference, [name]: text })),
        });
        return (
          <fieldset class="schemas-reference" aria-label={`Reference ${index + 1}`}>
            <TextField label="Name in the schema" placeholder={REFERENCE_NAMES[type]} required mono {...field("name")} />
            <TextField label="Its subject" required mono {...field("subject")} />
            <TextField label="Its version" placeholder="Latest" pattern="[1-9][0-9]{0,8}" {...field("version")} />
            <Button kind="quiet" icon="trash" label={`Remove reference ${index + 1}`} onClick={() => onChange(value.toSpliced(index, 1))} />
          </fieldset>
        );
      })}
    </>
  );
}

interface RegisterDialogProps {
  subject: string;
  /** The version to start from when registering a new version. If it is set, the subject cannot be changed. */
  from?: SchemaVersion | undefined;
  onRegistered: (subject: string, version: number) => void;
  onClose: () => void;
}

export function RegisterDialog({ subject: given, from, onRegistered, onClose }: RegisterDialogProps) {
  const references: readonly Reference[] =
    from?.references.map((each) => ({ ...each, version: each.version > 0 ? `${each.version}` : "" })) ?? [];
  const [form, setForm] = useState({ subject: given, type: from?.type ?? "AVRO", text: from?.text ?? "", references });
  const [last, setLast] = useState<{ form: typeof form; outcome: Outcome }>();
  const checking = useAction();
  const [picker, result] = [useRef<HTMLInputElement>(null), useRef<HTMLDivElement>(null)];
  useEffect(() => result.current?.scrollIntoView({ block: "nearest" }), [last]);
  const change = (changes: Partial<typeof form>) => setForm((old) => ({ ...old, ...changes }));
  // Compatibility problems stay visible while the user edits the form. Any other result is hidden as soon as the form changes.
  const isShown = last !== undefined && (last.form === form || ("problems" in last.outcome && last.outcome.problems.length > 0));
  const subject = from === undefined ? trimName(form.subject) : form.subject;
  const isFilled = subject !== "" && form.text.trim() !== "";

  const send = <Answer,>(root: string) =>
    askRegistry<Answer>(`${root}${subjectPath(subject)}/versions`, {
      query: { verbose: true },
      body: {
        schemaType: form.type,
        schema: form.text,
        references: form.references.map((each) => ({ ...each, version: each.version === "" ? -1 : Number(each.version) })),
      },
    });
  const check = () =>
    checking.run(async () => {
      const verdict = async () => ({ problems: (await send<{ problems: Problem[] }>("/compatibility")).problems });
      setLast({ form, outcome: await verdict().catch(toOutcome) });
    });
  const register = async () => {
    try {
      const { id, version } = await send<{ id: number; version: number }>("");
      toast(`The schema is version ${version}, with the id ${id}`);
      onRegistered(subject, version);
      return true;
    } catch (error) {
      setLast({ form, outcome: toOutcome(error) });
      return false;
    }
  };
  const openFile = async (input: HTMLInputElement) => {
    const file = input.files?.[0];
    if (file === undefined) return;
    try {
      if (file.size > MAX_FILE_BYTES) throw new Error(`the file has ${formatBytes(file.size)}, which is too large for a schema`);
      const fail = (problem: string, remedy: string) => new Error(`the file ${problem}; ${remedy}`);
      const text = decodeTextFile(new Uint8Array(await file.arrayBuffer()), fail).replace(/\r+\n?/g, "\n");
      change({ text, type: TYPES_OF_FILES[file.name.split(".").at(-1) ?? ""] ?? form.type });
    } catch (error) {
      setLast({ form, outcome: toOutcome(error) });
    }
    input.value = "";
  };

  return (
    <FormDialog
      title={from === undefined ? "Register a schema" : `New version of ${given}`}
      wide
      submitLabel="Register"
      canSubmit={isFilled}
      onSubmit={register}
      onClose={onClose}
      actions={
        <Button icon="check" busy={checking.isBusy} disabled={!isFilled} onClick={check}>
          Check
        </Button>
      }
    >
      <div class="field-row">
        {from === undefined && (
          <TextField
            label="Subject"
            value={form.subject}
            onChange={(typed) => change({ subject: typed })}
            hint="For the records of a topic: TOPIC-value or TOPIC-key"
            required
            mono
          />
        )}
        <Select<string> label="Type" value={form.type} onChange={(type) => change({ type })} options={SCHEMA_TYPE_NAMES} />
      </div>
      <TextArea
        label="Schema"
        value={form.text}
        onChange={(text) => change({ text })}
        placeholder={EXAMPLES[form.type]}
        rows={13}
        autoFocus={given !== ""}
        mono
      />
      <References type={form.type} value={form.references} onChange={(changed) => change({ references: changed })} />
      <div class="row">
        <input ref={picker} type="file" hidden onChange={(event) => openFile(event.currentTarget)} />
        <Button small icon="code" onClick={() => picker.current?.click()}>
          Open a file
        </Button>
        <Button small icon="plus" onClick={() => change({ references: [...form.references, { name: "", subject: "", version: "" }] })}>
          Add a reference
        </Button>
      </div>
      <div ref={result} class="schemas-outcome" aria-live="polite">
        {isShown && <OutcomeView outcome={last.outcome} />}
      </div>
    </FormDialog>
  );
}
