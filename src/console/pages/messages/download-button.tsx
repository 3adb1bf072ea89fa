/** Saves the listed records as lines of JSON. Those that were cut are read again, whole. */
import type { TopicRecord } from "../../api/records/record-schemas.ts";
import { Button, fetchApi, toast, toSentence, useAction } from "../kit/kit.ts";
import { EVEN_UNCOMMITTED, recordPath } from "./record-urls.ts";

const REVOKE_MS = 60_000;

function isCut({ key, value, decodedKey, decodedValue, headers, headerCount }: TopicRecord): boolean {
  if (decodedKey?.isCut || decodedValue?.isCut) return true;
  return key?.isCut || value?.isCut || headerCount > headers.length || headers.some((each) => each.value?.isCut || each.key.endsWith("…"));
}

async function download(topic: string, records: readonly TopicRecord[]): Promise<void> {
  const lines: BlobPart[] = [];
  for (const record of records)
    lines.push(
      isCut(record)
        ? await (await fetchApi(recordPath(topic, record), { query: { ...EVEN_UNCOMMITTED, decode: true } })).blob()
        : JSON.stringify(record),
      "\n",
    );
  const href = URL.createObjectURL(new Blob(lines, { type: "application/x-ndjson" }));
  Object.assign(document.createElement("a"), { href, download: `${topic}.ndjson` }).click();
  setTimeout(() => URL.revokeObjectURL(href), REVOKE_MS);
}

export function DownloadButton({ topic, records }: { topic: string; records: readonly TopicRecord[] }) {
  const { run, isBusy } = useAction();
  const save = () => download(topic, records).catch((error: Error) => toast(toSentence(error.message), "danger"));
  return (
    <Button small icon="download" busy={isBusy} disabled={records.length === 0} onClick={() => run(save)}>
      Download list
    </Button>
  );
}
