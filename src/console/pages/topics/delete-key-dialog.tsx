/** The dialog that searches all partitions for a key, and writes a tombstone to each one that has it. */
import { useEffect, useState } from "preact/hooks";
import { explainUncompacted, type HeldKey, KeyHolders, pickKeyHeaders } from "../../../client/records/key-holders.ts";
import { decodePlain, PLAIN_DECODERS, type PlainDecoder } from "../../../client/records/plain-decoders.ts";
import type { Bytes, RecordPage } from "../../api/records/record-schemas.ts";
import type { TopicDetail } from "../../api/topics/topic-schemas.ts";
import {
  ApiError,
  api,
  awaitQuota,
  FormDialog,
  formatCount,
  Notice,
  type Query,
  Select,
  TextField,
  toast,
  toSentence,
} from "../kit/kit.ts";
import { nameDecoder } from "../messages/decoder-choices.tsx";
import { toBytes } from "../messages/record-text.ts";
import { recordsPath } from "../messages/record-urls.ts";

type KeyDecoder = PlainDecoder | "schema";

const DECODERS = [...PLAIN_DECODERS.map((name) => [name, nameDecoder(name)] as const), ["schema", "JSON, by its schema"] as const];
const SEARCH = { filterType: "key", allPartitions: true, cut: true, limit: 500, scanMs: 500 };
const NAMED_PARTITIONS = 20;

const toBase64 = (bytes: Bytes): string => decodePlain(toBytes(bytes), "base64").text;

async function findKey(topic: string, text: string, decoder: KeyDecoder, signal: AbortSignal, onScanned: (records: number) => void) {
  const hasSchema = decoder === "schema";
  const filter = { ...SEARCH, filter: text, filterDecoder: hasSchema ? "auto" : decoder, decode: hasSchema };
  const holders = new KeyHolders();
  const scan = async (start: Query, isStable: boolean): Promise<RecordPage> => {
    for (let place = start; ;) {
      const query = { ...filter, ...place, isolation: isStable ? "read_committed" : "read_uncommitted" };
      const page = await api<RecordPage>(recordsPath(topic), { query, signal }).catch(async (error: unknown) => {
        if (!(error instanceof ApiError) || error.code !== "quota-exceeded") throw error;
        await awaitQuota();
      });
      if (page === undefined) continue;
      if (page.skipped.length > 0 || (hasSchema && page.scanned.undecoded))
        throw new Error("some records cannot be read or decoded, so the key may be missed. Nothing was written");
      for (const { partition, key, value, headers, decodedKey } of page.records) {
        if (key === null || (hasSchema && decodedKey?.json === undefined)) continue;
        holders.add({ partition, keyBase64: toBase64(key), ...pickKeyHeaders(headers, toBase64) }, value === null, isStable);
      }
      onScanned(page.scanned.records);
      if (page.remaining === "0") return page;
      place = { cursor: page.cursor };
    }
  };
  for (const { partition, start } of (await scan({}, true)).uncommitted) await scan({ partitions: partition, offset: start }, false);
  return holders;
}

/**
 * Returns the initial text and format for a key in the dialog "Delete a key". Text with control characters is shown as hex, because a
 * one-line input field would change it. A double is shown as hex too, because its text may not encode to the same bytes again.
 */
function showKey(bytes: Uint8Array): { decoder: KeyDecoder; text: string } {
  const guess = decodePlain(bytes);
  return guess.decoder === "double" || /\p{Cc}/u.test(guess.text) ? decodePlain(bytes, "hex") : guess;
}

function describeHolders(tombstones: readonly HeldKey[]): string {
  const partitions = [...new Set(tombstones.map(({ partition }) => partition))];
  const more = partitions.length > NAMED_PARTITIONS ? `, and ${partitions.length - NAMED_PARTITIONS} more` : "";
  return `The key is in ${partitions.length === 1 ? "partition" : "partitions"} ${partitions.slice(0, NAMED_PARTITIONS).join(", ")}${more}.`;
}

interface DeleteKeyProps {
  topic: TopicDetail;
  /** The key to delete. If it is undefined, the user types one. */
  keyBytes?: Uint8Array | undefined;
  onDone: () => void;
  onClose: () => void;
}

export function DeleteKeyDialog({ topic: { name, cleanupPolicy }, keyBytes, onDone, onClose }: DeleteKeyProps) {
  const [key, setKey] = useState(() => (keyBytes === undefined ? { decoder: "text" as KeyDecoder, text: "" } : showKey(keyBytes)));
  const [scanned, setScanned] = useState<number>();
  // The search result is stored with the key that was searched. It is ignored once the user changes the key, so that no tombstone is
  // written for the old one.
  const [result, setResult] = useState<{ key: typeof key; holders: KeyHolders }>();
  const [ended] = useState(() => new AbortController());
  useEffect(() => () => ended.abort(), []);
  const holders = result?.key === key ? result.holders : undefined;
  const tombstones = holders?.list() ?? [];
  const doubt = explainUncompacted(name, cleanupPolicy);
  const search = async () => {
    setScanned(0);
    const searching = findKey(name, key.text, key.decoder, ended.signal, (records) => setScanned((sum = 0) => sum + records));
    setResult({ key, holders: await searching.finally(() => setScanned(undefined)) });
    return false;
  };
  const write = async () => {
    const body = tombstones.map((tombstone) => ({ ...tombstone, value: null }));
    await api(recordsPath(name), { query: { schema: false }, body, headers: { "content-type": "application/vnd.weir.records+json" } });
    toast(`Wrote ${formatCount(body.length, "tombstone")}`);
    onDone();
  };
  const isFound = tombstones.length > 0;
  return (
    <FormDialog
      title="Delete a key"
      submitLabel={isFound ? `Write ${formatCount(tombstones.length, "tombstone")}` : "Find the key"}
      danger={isFound}
      canSubmit={key.text !== ""}
      onSubmit={isFound ? write : search}
      onClose={onClose}
    >
      {doubt === undefined ? (
        <p class="muted">
          Each partition that has the key gets a tombstone. Its older records stay readable until log compaction removes them.
        </p>
      ) : (
        <Notice tone="warning">{toSentence(doubt)} Consumers and tables still receive the tombstone.</Notice>
      )}
      <TextField label="Key" value={key.text} onChange={(text) => setKey({ ...key, text })} required mono />
      <Select<KeyDecoder> label="Written as" value={key.decoder} onChange={(decoder) => setKey({ ...key, decoder })} options={DECODERS} />
      <p class="strong" role="status">
        {scanned !== undefined && `Searched ${formatCount(scanned, "record")}…`}
        {isFound && describeHolders(tombstones)}
        {holders && !isFound && (holders.isSeen ? "The key is deleted already." : "No record has this key. Check how it is written.")}
      </p>
    </FormDialog>
  );
}
