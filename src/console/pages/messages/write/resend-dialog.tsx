/**
 * The dialog "Edit and resend", which appends a copy of a record to any topic. It fetches the record again, because the record list
 * truncates long records.
 */
import { useState } from "preact/hooks";
import { isTopicName } from "../../../../config/topics/topic-names.ts";
import type { TopicRecord } from "../../../api/records/record-schemas.ts";
import type { TopicDetail } from "../../../api/topics/topic-schemas.ts";
import {
  ApiError,
  Await,
  api,
  Checkbox,
  Dialog,
  FormDialog,
  formatCount,
  Notice,
  TextArea,
  TextField,
  topicUrl,
  toVisibleText,
  UserText,
  useApi,
  useLoad,
} from "../../kit/kit.ts";
import { isErrorHeader, type Origin, tryGuessOriginalTopic, tryReadOrigin } from "../dead-letter-origin.ts";
import { type Columns, nameDecoder } from "../decoder-choices.tsx";
import { type Column, type Part, type PartName, pickDecoder, tryGetPart } from "../pick-decoder.ts";
import { EVEN_UNCOMMITTED, recordPath, recordUrl } from "../record-urls.ts";
import { PartEditor, PartitionField } from "./part-editor.tsx";
import {
  DraftError,
  type HeaderDraft,
  isEncodedBySchema,
  isUnchanged,
  openDraft,
  parseHeaders,
  toRequest,
  tryDescribeHidden,
} from "./record-draft.ts";
import { RefusalNotice } from "./refusal.tsx";
import { useSend } from "./send-draft.ts";

const TITLE = "Edit and resend";

interface ResendProps {
  topic: string;
  record: TopicRecord;
  columns: Columns;
  /** Called with the topic that has stored the copy. */
  onSent: (topic: string) => void;
  onClose: () => void;
}

/** The default topic and partition for the resent record. */
interface Proposal {
  readonly topic: string;
  readonly partition: string | undefined;
  readonly reason?: string;
  readonly origin?: Origin;
}

async function propose(topic: string, { headers, partition }: TopicRecord): Promise<Proposal> {
  const tenant = topic.includes(".") ? (await api<TopicDetail>(topicUrl(topic))).tenant : null;
  const prefix = tenant === null ? "" : `${tenant}.`;
  const origin = tryReadOrigin(headers, prefix);
  if (origin !== undefined) return { ...origin, origin, reason: `The original topic, by the headers of ${origin.writer}.` };
  const guess = tryGuessOriginalTopic(topic, prefix);
  if (guess !== undefined && (await isKnown(guess)))
    return { topic: guess, partition: undefined, reason: `Probably the original topic, by the name ${topic}.` };
  return { topic, partition: `${partition}` };
}

async function isKnown(topic: string): Promise<boolean> {
  try {
    await api(topicUrl(topic));
    return true;
  } catch (error) {
    if (error instanceof ApiError && [403, 404].includes(error.status)) return false;
    throw error;
  }
}

export function ResendDialog(props: ResendProps) {
  const loaded = useLoad(async (signal) => {
    const record = await api<TopicRecord>(recordPath(props.topic, props.record), { query: { ...EVEN_UNCOMMITTED, decode: true }, signal });
    return { record, proposal: await propose(props.topic, record) };
  }, []);
  if (loaded.data !== undefined) return <ResendForm {...props} {...loaded.data} />;
  return (
    <Dialog title={TITLE} wide onClose={props.onClose}>
      <Await loaded={loaded}>{() => null}</Await>
    </Dialog>
  );
}

type OldHeader = HeaderDraft & { readonly isKept: boolean };

const open = (part: Part | undefined, column: Column, subject?: string) =>
  openDraft(part, part ? pickDecoder(part, column) : "text", subject);

function ResendForm({ topic, record, columns, proposal, onSent, onClose }: ResendProps & { proposal: Proposal }) {
  const openPart = (name: PartName) => () => open(tryGetPart(record, name), columns[name], `${topic}-${name}`);
  const [key, setKey] = useState(openPart("key"));
  const [value, setValue] = useState(openPart("value"));
  const [headers, setHeaders] = useState((): readonly OldHeader[] =>
    record.headers.map(({ key: name, keyBase64: nameBase64, value: bytes }) => ({
      name,
      nameBase64,
      value: open(bytes === null ? undefined : { bytes }, columns.headers),
      isKept: proposal.reason === undefined || !isErrorHeader(name),
    })),
  );
  const [newHeaders, setNewHeaders] = useState("");
  const [target, setTarget] = useState(proposal.topic);
  const [typedPartition, setPartition] = useState<string>();
  const isProposed = target === proposal.topic;
  const partition = typedPartition ?? (isProposed && isUnchanged(key) ? (proposal.partition ?? "") : "");
  const topics = useApi<{ items: { name: string }[] }>("/topics", { query: { search: target, limit: 10 } }).data?.items ?? [];
  // A serializer can put the schema id into a record header. That header is dropped if the key or value is encoded again, because the new
  // bytes begin with the schema id. A consumer that also found an id in a header would read that prefix as data.
  const outdated = Object.entries({ key, value }).flatMap(([name, draft]) => (isEncodedBySchema(draft) ? [`__${name}_schema_id`] : []));
  const { send, refusal, errorOf } = useSend(["topic", "partition", "key", "value", "headers"]);
  // Without an edit of plain data, the topic's schemas must not change any byte.
  const schema = [key, value].some((draft) => !isUnchanged(draft) && draft.format === "text");
  const resend = async () => {
    const isSent = await send(target, { partition, schema }, () => {
      if (!isTopicName(target))
        throw new DraftError("topic", "the name of a topic has only letters, digits, dots, hyphens and underscores");
      const kept = headers.filter(({ name, isKept }) => isKept && !outdated.includes(name));
      return toRequest(key, value, [...kept, ...parseHeaders(newHeaders)]);
    });
    if (isSent) onSent(target);
    return isSent;
  };
  const { origin } = proposal;
  const isShareLetter = origin?.writer === "a share group";
  const hasNoCopy = isShareLetter && record.key === null && record.value === null;
  return (
    <FormDialog
      title={TITLE}
      wide
      submitLabel={refusal.isAllowable ? "Send anyway" : "Send"}
      canSubmit={!(hasNoCopy && isUnchanged(value))}
      onSubmit={resend}
      onClose={onClose}
    >
      <p class="muted">This appends a new record, with the present time. What you do not edit keeps every byte.</p>
      {isShareLetter && <ShareLetterNotice origin={origin} hasNoCopy={hasNoCopy} />}
      <div class="messages-pair">
        <TextField
          label="Topic"
          value={target}
          onChange={(text) => setTarget(text.trim())}
          suggestions={topics.map(({ name }) => name)}
          hint={isProposed && proposal.reason}
          error={errorOf("topic")}
          required
          mono
        />
        <PartitionField value={partition} onChange={setPartition} error={errorOf("partition")} />
      </div>
      <PartEditor name="key" topic={target} draft={key} onChange={setKey} error={errorOf("key")} />
      <PartEditor name="value" topic={target} draft={value} onChange={setValue} error={errorOf("value")} />
      <OldHeaders headers={headers} outdated={outdated} isDeadLetter={proposal.reason !== undefined} onChange={setHeaders} />
      <TextArea
        label="New headers"
        value={newHeaders}
        onChange={setNewHeaders}
        placeholder="One on each line, as name: value"
        error={errorOf("headers")}
        rows={1}
        mono
      />
      <RefusalNotice refusal={refusal} />
    </FormDialog>
  );
}

function ShareLetterNotice({ origin: { topic, partition, offset }, hasNoCopy }: { origin: Origin; hasNoCopy: boolean }) {
  return (
    <Notice tone={hasNoCopy ? "warning" : "info"}>
      {hasNoCopy ? "This letter has no copy of the record." : "This letter lacks the headers of the record."}{" "}
      {partition !== undefined && offset !== undefined && (
        <a href={recordUrl(topic, { partition, offset })}>Open the original to resend it</a>
      )}
    </Notice>
  );
}

interface OldHeadersProps {
  headers: readonly OldHeader[];
  outdated: readonly string[];
  isDeadLetter: boolean;
  onChange: (headers: readonly OldHeader[]) => void;
}

function OldHeaders({ headers, outdated, isDeadLetter, onChange }: OldHeadersProps) {
  if (headers.length === 0) return null;
  const errors = headers.filter(({ name }) => isDeadLetter && isErrorHeader(name));
  const keepsErrors = errors.every(({ isKept }) => isKept);
  const names = [...new Set(errors.map(({ name }) => name))].join(", ");
  return (
    <fieldset class="messages-old-headers">
      <legend>Headers to keep</legend>
      {headers.map((header, index) => {
        if (errors.includes(header)) return null;
        const { name, value } = header;
        const isOutdated = outdated.includes(name);
        const isKept = header.isKept && !isOutdated;
        const change = (changes: Partial<OldHeader>) => onChange(headers.with(index, { ...header, ...changes }));
        return (
          <div>
            <Checkbox
              label={toVisibleText(name) || "(empty)"}
              value={isKept}
              disabled={isOutdated}
              hint={isOutdated && "The edited data names its schema itself."}
              onChange={(isOn) => change({ isKept: isOn })}
            />
            <TextArea
              label={`Value of the header ${toVisibleText(name)}`}
              hideLabel
              value={value.text}
              placeholder={tryDescribeHidden(value)}
              onChange={(text) => change({ value: { ...value, text } })}
              disabled={!isKept || value.format === "null"}
              rows={1}
              mono
            />
            <span class="small muted">{value.format === "null" ? "null" : nameDecoder(value.format)}</span>
          </div>
        );
      })}
      {errors.length > 0 && (
        <Checkbox
          label={formatCount(errors.length, "error header")}
          value={keepsErrors}
          hint={<UserText text={`${keepsErrors ? "Kept" : "Dropped"}: ${names}`} />}
          onChange={(isKept) => onChange(headers.map((header) => (errors.includes(header) ? { ...header, isKept } : header)))}
        />
      )}
    </fieldset>
  );
}
