/** Shows a record's key or value in the display format that the user picks, such as JSON, text or hex. */
import type { ComponentChildren } from "preact";
import { useMemo, useState } from "preact/hooks";
import { decodePlain } from "../../../client/records/plain-decoders.ts";
import type { Bytes } from "../../api/records/record-schemas.ts";
import {
  CopyButton,
  formatBytes,
  formatSchemaType,
  LinkButton,
  Notice,
  Segmented,
  schemaIdUrl,
  toSentence,
  toVisibleText,
  UserText,
} from "../kit/kit.ts";
import { nameDecoder } from "./decoder-choices.tsx";
import { type Decoder, hasFixedSize, type Part, type PartName } from "./pick-decoder.ts";
import { isJson, type JsonToken, layOutJson, toBytes, toHexDump, toText } from "./record-text.ts";

/** The approximate number of JSON tokens in one block. Long JSON is split into blocks, so that the browser lays out only those in view. */
const BLOCK_TOKENS = 600;
const COLOURED_BLOCKS = 2;
const DECODED = "Decoded";

interface Format {
  readonly name: string;
  /** The text for the copy button. A format without it cannot be copied. */
  readonly text?: string | undefined;
  show(): ComponentChildren;
}

function colour({ kind, text }: JsonToken) {
  if (kind === "layout") return text;
  return (
    <span class={`messages-${kind}`}>
      <UserText text={text} />
    </span>
  );
}

function Json({ text }: { text: string }) {
  const blocks: JsonToken[][] = [[]];
  for (const token of layOutJson(text)) {
    if (blocks.at(-1)!.push(token) >= BLOCK_TOKENS && token.text.startsWith(",")) {
      const [end, indent = ""] = token.text.split("\n");
      blocks.at(-1)!.splice(-1, 1, { kind: "layout", text: `${end}\n` });
      blocks.push([{ kind: "layout", text: indent }]);
    }
  }
  return (
    <>
      {blocks.map((block, index) => (
        <span class={index === 0 ? undefined : "messages-block"}>
          {index < COLOURED_BLOCKS && block.length < 2 * BLOCK_TOKENS
            ? block.map(colour)
            : block.map((token) => (token.kind === "layout" ? token.text : toVisibleText(token.text))).join("")}
        </span>
      ))}
    </>
  );
}

/** Lists the display formats that the user can pick for these bytes. The first is the default, and corresponds to `decoder`. */
function listFormats(bytes: Bytes, json: string | undefined, decoder: Decoder): readonly Format[] {
  const text = bytes.encoding === "text" ? bytes.data : undefined;
  const decoded: Format[] = json === undefined ? [] : [{ name: DECODED, text: json, show: () => <Json text={json} /> }];
  const texts: Format[] = [
    ...(isJson(bytes) ? [{ name: "JSON", text, show: () => <Json text={bytes.data} /> }] : []),
    { name: "Text", text, show: () => <UserText text={toText(bytes)} multiline /> },
  ];
  const hex: Format = { name: "Hex", show: () => <span class="messages-hex">{toHexDump(toBytes(bytes))}</span> };
  if (decoder === "text") return [...texts, hex, ...decoded];
  if (decoder === "schema" && json !== undefined) return [...decoded, ...texts, hex];
  if (decoder === "hex" || decoder === "schema") return [hex, ...texts, ...decoded];
  const plain = decodePlain(toBytes(bytes), decoder).text;
  return [{ name: nameDecoder(decoder), text: plain, show: () => <UserText text={plain} /> }, ...texts, hex, ...decoded];
}

interface BytesViewProps extends Part {
  name: PartName;
  topic: string;
  decoder: Decoder;
  isGuess: boolean;
  downloadUrl: string;
}

export function BytesView({ name: part, topic, bytes, decoded, decoder, isGuess, downloadUrl }: BytesViewProps) {
  const formats = useMemo(() => listFormats(bytes, decoded?.json, decoder), [bytes, decoded, decoder]);
  const [chosen, setChosen] = useState<string>();
  const format = formats.find(({ name }) => name === chosen) ?? formats[0]!;
  const content = useMemo(format.show, [format]);
  const isDecoded = format.name === DECODED;
  const isCut = isDecoded ? decoded?.isCut : bytes.isCut;
  const copied = format.text;
  const problem = decoded?.problem === undefined ? undefined : <UserText text={toSentence(decoded.problem)} />;
  const problemTitle = `The ${part} ${decoded?.id === undefined ? "" : "seems to name a schema, and "}was not decoded`;
  return (
    <div class="messages-part">
      <div class="row">
        <span class="strong">{part === "key" ? "Key" : "Value"}</span>
        {decoded?.type !== undefined && typeof decoded.id === "number" && (
          <a class="badge tone-info" href={schemaIdUrl(decoded.id, decoded.subject ?? `${topic}-${part}`)}>
            {formatSchemaType(decoded.type)}, {decoded.version === undefined ? `id ${decoded.id}` : `version ${decoded.version}`}
          </a>
        )}
        <span class="muted small grow nowrap messages-length">{formatBytes(bytes.bytes)}</span>
        <Segmented label={`Format of the ${part}`} value={format.name} onChange={setChosen} options={formats.map(({ name }) => name)} />
        {copied !== undefined && !isCut && <CopyButton text={copied} label={`Copy the ${part}`} />}
        <LinkButton kind="quiet" small icon="download" label={`Download the ${part}`} href={downloadUrl} download="" />
      </div>
      {problem && decoder === "schema" && (
        <Notice tone="warning" title={problemTitle}>
          {problem}
        </Notice>
      )}
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard must be able to scroll a long value */}
      <pre class="messages-bytes" tabIndex={0}>
        {content}
      </pre>
      {/* The bytes of a number often look like an unknown schema id, so the error "unknown schema" is not shown here. */}
      {isGuess && hasFixedSize(decoder) && format === formats[0] && (
        <p class="muted small">
          {format.name} is a guess from the bytes. {problem && !decoded?.isSchemaUnknown && <>They could also name a schema. {problem}</>}
        </p>
      )}
      {isCut && (
        <p class="muted small">
          Only the first 64 KiB are shown. {isDecoded ? '"Record as JSON" has all.' : `The download has all ${formatBytes(bytes.bytes)}.`}
        </p>
      )}
    </div>
  );
}
