/** `weir object inspect KEY`: explains a segment object. Exit code 1 when it is damaged. */
import { type ObjectReport, parseObjectKey, reportObject } from "../../audit/object-report.ts";
import { type OutputForm, renderFields, renderJson, renderTable } from "../output.ts";
import type { StartOptions } from "../read-config.ts";
import { printAll } from "../remote/broker-session.ts";
import { withBucket } from "./bucket-session.ts";

/** Gives the exit code. Rejects with a Trouble. */
export function inspectObject(keyText: string, options: StartOptions, output: OutputForm): Promise<number> {
  return withBucket(options, async ({ cluster, world }) => {
    const report = await reportObject(parseObjectKey(keyText, cluster.clusterId), cluster, world);
    const shown = { ...report, key: `${cluster.clusterId}/${report.key}` };
    const { writtenMs, ...rest } = shown;
    await printAll(output === "json" ? renderJson({ ...rest, written: toText(writtenMs) }) : render(shown));
    return report.damage.length === 0 ? 0 : 1;
  });
}

function render({ key, sizeBytes, writtenMs, kind, nodeId, walId, brokerEpoch, use, parts, damage }: ObjectReport): string {
  const fields = renderFields([
    ["key", key],
    ["bytes", sizeBytes],
    ["written", toText(writtenMs)],
    [
      "written by",
      `${nodeId === undefined ? "an unknown broker" : `broker ${nodeId}`}, ${kind === "merge" ? "merging others" : "uploading new records"}`,
    ],
    ["broker epoch", brokerEpoch],
    ["wal", walId],
    ["state", use],
    ["checksums", damage.length === 0 ? "valid" : damage.join("; ")],
  ]);
  if (parts.length === 0) return fields;
  const header = [
    "topic",
    "partition",
    "part",
    "offsets",
    "leader epoch",
    "batches",
    "stored bytes",
    "raw bytes",
    "referenced",
    "checksum",
  ];
  const rows = parts.map((part) => [
    part.topic,
    part.partition,
    part.part,
    part.baseOffset === null ? `up to ${part.endOffset - 1}` : `${part.baseOffset} to ${part.endOffset - 1}`,
    part.leaderEpoch,
    part.batches,
    part.storedBytes,
    part.rawBytes,
    part.isReferenced ? "yes" : "no",
    part.isWhole ? "valid" : "wrong",
  ]);
  return `${fields}\n${renderTable(header, rows)}`;
}

function toText(wallMs: number): string {
  return new Date(wallMs).toISOString();
}
