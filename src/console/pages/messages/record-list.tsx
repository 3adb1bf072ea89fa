/** The list of records. A click on a row expands it to show the whole record. */
import { createContext } from "preact";
import { useContext, useMemo, useState } from "preact/hooks";
import { decodePlain } from "../../../client/records/plain-decoders.ts";
import type { Bytes, TopicRecord } from "../../api/records/record-schemas.ts";
import { Badge, Button, formatBytes, formatCount, formatInteger, formatTime, Icon, isAllowed, LinkButton, UserText } from "../kit/kit.ts";
import { ChosenSubjects } from "../schemas/chosen-subjects.tsx";
import { BytesView } from "./bytes-view.tsx";
import { type Columns, listParts, nameDecoder, useColumns } from "./decoder-choices.tsx";
import { type Column, type Decoder, hasFixedSize, type Part, type PartName, pickDecoder, tryGetPart } from "./pick-decoder.ts";
import { toBytes, toPreview, toText } from "./record-text.ts";
import { recordFileUrl, recordUrl } from "./record-urls.ts";
import { ResendDialog } from "./write/resend-dialog.tsx";

/**
 * A context with the function that opens the dialog "Delete a key", which writes tombstones. It is undefined if the page does not offer
 * that action.
 */
export const KeyDeletion = createContext<((key: Uint8Array) => void) | undefined>(undefined);

/** A context with the function that reloads the list, after a record was written to its topic. */
export const Refresh = createContext(() => {});

/** The size from which a key, such as a UUID, gets a wider column. */
const LONG_KEY_BYTES = 16;

export function RecordList({ topic, records, isOpen = false }: { topic: string; records: readonly TopicRecord[]; isOpen?: boolean }) {
  const columns = useColumns(records);
  // The record that the dialog "Edit and resend" is showing. This state belongs to the list and not to the record's row, because a live
  // list soon drops the row, which would close the dialog.
  const [resent, setResent] = useState<TopicRecord>();
  const refresh = useContext(Refresh);
  const offsetDigits = records.reduce((most, { offset }) => Math.max(most, offset.length), 0);
  const isInternal = records.some(({ decodedKey }) => decodedKey?.type === "INTERNAL");
  const hasLongKeys = records.some(({ key, decodedKey }) => (decodedKey?.json?.length ?? key?.bytes ?? 0) >= LONG_KEY_BYTES);
  return (
    <>
      <GuessNote records={records} columns={columns} />
      <div style={{ "--offset-digits": `${offsetDigits}`, "--key-share": isInternal ? "7fr" : hasLongKeys ? "2.6fr" : "1fr" }}>
        <div class="messages-row messages-titles" aria-hidden="true">
          <span />
          <span>Time</span>
          <span class="messages-number">Partition</span>
          <span class="messages-number">Offset</span>
          <span>Key</span>
          <span>Value</span>
          <span class="messages-number">Size</span>
        </div>
        <ul class="messages-list" aria-label="Records">
          {records.map((record) => (
            <RecordRow
              key={`${record.partition}-${record.offset}`}
              {...{ topic, record, columns }}
              onResend={setResent}
              isOpenAtFirst={isOpen}
            />
          ))}
        </ul>
      </div>
      {resent && (
        <ResendDialog
          topic={topic}
          record={resent}
          columns={columns}
          onSent={(target) => target === topic && refresh()}
          onClose={() => setResent(undefined)}
        />
      )}
    </>
  );
}

/**
 * Returns whether the note above the list, such as "Keys look like int64", already names the decoder of this key or value. If so, its row
 * needs no badge with that name.
 */
function isNamedAbove({ decoded }: Part, decoder: Decoder, { usual }: Column): boolean {
  return decoder === "schema" ? decoded?.type === "INTERNAL" : hasFixedSize(decoder) && decoder === usual;
}

/**
 * The note above the list that names the decoder that the page has guessed for all keys or all values, such as "Keys look like int64". A
 * decoder that the user has chosen is shown with the controls instead.
 */
function GuessNote({ records, columns }: { records: readonly TopicRecord[]; columns: Columns }) {
  const describe = (name: PartName, title: string): string[] => {
    const column = columns[name];
    for (const part of listParts(records, name)) {
      const decoder = pickDecoder(part, column);
      if (decoder === column.choice || !isNamedAbove(part, decoder, column)) continue;
      return [decoder === "schema" ? `${title} are decoded from Kafka's format.` : `${title} look like ${nameDecoder(decoder)}.`];
    }
    return [];
  };
  const sentences = [...describe("key", "Keys"), ...describe("value", "Values")];
  return sentences.length === 0 ? null : <p class="messages-guess muted small">{sentences.join(" ")}</p>;
}

function toPreviewText({ bytes, decoded }: Part, decoder: Decoder): string {
  // The key of a record in a coordinator's internal topic is shown without its field names, so that it fits its column.
  if (decoder === "schema" && decoded?.type === "INTERNAL" && decoded.json?.startsWith('{"type":') && !decoded.isCut)
    return Object.values(JSON.parse(decoded.json)).join(" ");
  if (decoder === "schema") return toPreview(decoded?.json === undefined ? bytes : { ...bytes, encoding: "text", data: decoded.json });
  const start = { ...bytes, data: bytes.data.slice(0, 200) };
  if (decoder === "text") return toPreview({ ...start, encoding: "text", data: toText(start) });
  const { text } = decodePlain(toBytes(start), decoder);
  return decoder === "hex" ? text.replace(/..(?!$)/g, "$& ") : text;
}

function Preview({ part, column }: { part: Part | undefined; column: Column }) {
  if (part === undefined) return <span class="muted">null</span>;
  const decoder = pickDecoder(part, column);
  const schemaTone = part.decoded?.type === undefined ? "warning" : "info";
  const hasBadge = decoder !== "text" && !isNamedAbove(part, decoder, column);
  return (
    <>
      {hasBadge && <Badge tone={decoder === "schema" ? schemaTone : "neutral"}>{nameDecoder(decoder, part.decoded)}</Badge>}{" "}
      <UserText text={toPreviewText(part, decoder)} mono />
    </>
  );
}

function HeaderValue({ bytes, column }: { bytes: Bytes | null; column: Column }) {
  if (bytes === null) return <span class="muted">null</span>;
  const decoder = pickDecoder({ bytes }, column);
  const isCut = bytes.isCut || (decoder !== "text" && !hasFixedSize(decoder) && bytes.data.length > 200);
  return (
    <>
      {decoder === "text" ? <UserText text={toText(bytes)} multiline mono /> : <Preview part={{ bytes }} column={column} />}
      {isCut && " …"}
    </>
  );
}

interface RecordProps {
  topic: string;
  record: TopicRecord;
  columns: Columns;
  onResend: (record: TopicRecord) => void;
}

function RecordRow({ isOpenAtFirst, ...props }: RecordProps & { isOpenAtFirst: boolean }) {
  const { record, columns } = props;
  const [isOpen, setOpen] = useState(isOpenAtFirst);
  // The row is memoized, because a live list renders four times a second, and most of its rows do not change.
  return useMemo(
    () => (
      <li>
        <button type="button" class="messages-row" aria-expanded={isOpen} onClick={() => setOpen(!isOpen)}>
          <Icon name={isOpen ? "down" : "right"} />
          <span class="messages-time muted">{formatTime(record.timestamp, { withMs: true })}</span>
          <span class="messages-number messages-partition">
            <span class="visually-hidden">partition </span>
            {record.partition}
          </span>
          <span class="messages-number messages-offset">
            <span class="visually-hidden">offset </span>
            {formatInteger(record.offset)}
          </span>
          <span class="messages-key">
            <Preview part={tryGetPart(record, "key")} column={columns.key} />
          </span>
          <span class="messages-value">
            <Preview part={tryGetPart(record, "value")} column={columns.value} />
          </span>
          <span class="messages-number messages-size muted">{formatBytes(record.value?.bytes)}</span>
        </button>
        {isOpen && <RecordDetail {...props} />}
      </li>
    ),
    [record, isOpen, JSON.stringify(columns)],
  );
}

function RecordDetail({ topic, record, columns, onResend }: RecordProps) {
  const { key, value, headers, headerCount } = record;
  const deleteKey = useContext(KeyDeletion);
  const subjects = useContext(ChosenSubjects);
  const view = (name: PartName) => {
    const part = tryGetPart(record, name);
    if (part === undefined) return null;
    const decoder = pickDecoder(part, columns[name]);
    const isGuess = decoder !== columns[name].choice;
    return <BytesView key={decoder} {...{ name, topic, decoder, isGuess }} {...part} downloadUrl={recordFileUrl(topic, record, name)} />;
  };
  return (
    <div class="messages-detail">
      {value === null ? <p class="muted">The value is null. In a compacted topic, this record deletes its key.</p> : view("value")}
      <div class="stack">
        {view("key")}
        <div class="messages-part">
          <span class={headerCount === 0 ? "muted" : "strong"}>{headerCount === 0 ? "No headers" : "Headers"}</span>
          {headers.length > 0 && (
            <dl class="messages-headers">
              {headers.map((header) => (
                <>
                  <dt>
                    <UserText text={header.key} mono />
                  </dt>
                  <dd>
                    <HeaderValue bytes={header.value} column={columns.headers} />
                  </dd>
                </>
              ))}
            </dl>
          )}
          {headerCount > headers.length && (
            <p class="muted small">The JSON has {formatCount(headerCount - headers.length, "more header")}.</p>
          )}
        </div>
      </div>
      <div class="row messages-actions">
        {isAllowed("writeTopics") && (
          <Button small icon="send" onClick={() => onResend(record)}>
            Edit and resend
          </Button>
        )}
        {deleteKey && key && key.bytes > 0 && !key.isCut && value !== null && (
          <Button small icon="trash" onClick={() => deleteKey(toBytes(key))}>
            Delete this key
          </Button>
        )}
        <LinkButton small icon="message" href={recordUrl(topic, record)}>
          Link to this record
        </LinkButton>
        <LinkButton
          small
          icon="download"
          href={recordFileUrl(topic, record, undefined, subjects)}
          download={`${topic}-${record.partition}-${record.offset}.json`}
        >
          Record as JSON
        </LinkButton>
      </div>
    </div>
  );
}
