/**
 * Exports the selected records as a file. The browser downloads the file itself, so there is no size limit, and the browser reports an
 * incomplete download.
 */

import { useState } from "preact/hooks";
import { findRangeError } from "../../api/records/export-range.ts";
import {
  apiUrl,
  describeZone,
  FormDialog,
  formatInteger,
  formatTime,
  type Query,
  Select,
  TextField,
  topicUrl,
  toSentence,
} from "../kit/kit.ts";

const FORMATS = [
  ["ndjson", "Lines of JSON"],
  ["csv", "CSV"],
] as const;
type Format = (typeof FORMATS)[number][0];
const HINTS = {
  ndjson: "Keeps every byte. It can be imported here, or with weir produce.",
  csv: "For spreadsheets. Records with a schema are decoded. It cannot be imported.",
};

interface ExportProps {
  topic: string;
  /** The API query with which the Messages page reads its records. */
  query: Query;
  onClose: () => void;
}

function describe({ partitions, offset, time, filter, filterName }: Query): string {
  const which = filter || filterName ? "All records that match the search" : "All records";
  const where = partitions ? `partition ${partitions}` : "this topic";
  const from = offset ? ` from offset ${formatInteger(`${offset}`)}` : time ? ` from ${formatTime(`${time}`)}` : "";
  return `${which} in ${where}${from}, oldest first. Those of open and aborted transactions are left out.`;
}

export function ExportDialog({ topic, query, onClose }: ExportProps) {
  const [format, setFormat] = useState<Format>("ndjson");
  const [end, setEnd] = useState("");
  const isByOffset = "offset" in query;
  const bound = end === "" ? {} : isByOffset ? { endOffset: end } : { endTime: Math.max(0, Date.parse(end)) };
  const error = findRangeError({ offset: query.offset?.toString() || undefined, time: Number(query.time), ...bound });
  const field = { value: end, onChange: setEnd, error: error && toSentence(error) };
  const save = () => {
    const href = apiUrl(`${topicUrl(topic)}/export`, { ...query, cursor: "", order: "", cut: "", isolation: "", format, ...bound });
    Object.assign(document.createElement("a"), { href, download: "" }).click();
  };
  return (
    <FormDialog title="Export records" submitLabel="Export" canSubmit={error === undefined} onSubmit={save} onClose={onClose}>
      <p>{describe(query)}</p>
      <Select label="Format" value={format} onChange={setFormat} options={FORMATS} hint={HINTS[format]} />
      {isByOffset && <TextField label="End before offset" {...field} pattern="\d{1,18}" placeholder="The present end" />}
      {"time" in query && (
        <TextField label="End before" type="datetime-local" step={1} {...field} hint={`${describeZone()} Empty: the present end`} />
      )}
    </FormDialog>
  );
}
