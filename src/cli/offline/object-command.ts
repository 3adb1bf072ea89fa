/**
 * `weir object inspect KEY`: describes an object in the bucket. That is a segment object, a page (an index of old segment objects), a WAL
 * object, or a parcel (records relayed between zones). The exit code is 1 if it is damaged.
 */

import { type ListedMember, type ObjectReport, parseObjectKey, reportObject } from "../../audit/object-report.ts";
import { type ParcelReport, reportParcel, tryParseParcelPath } from "../../audit/parcel-audit.ts";
import { reportWalObject, tryParseWalKey, type WalObjectReport } from "../../audit/wal-object-report.ts";
import { renderTime } from "../../base/text/render-time.ts";
import { type OutputForm, renderFields, renderJson, renderTable } from "../output.ts";
import { LOG_EVERY_MS, makeProgress } from "../progress.ts";
import type { StartOptions } from "../read-config.ts";
import { printAll } from "../remote/broker-session.ts";
import { withBucket } from "./bucket-session.ts";

const WAL_PURPOSES = {
  "wal-header": "begins a WAL replica in the bucket; a failover needs it",
  "wal-commits": "holds records of a WAL until they are in a segment object",
  "wal-copy": "is part of a WAL replica that its broker has uploaded for a failover, which checks its commits",
  "wal-fence": "ends a WAL that was taken over; do not delete it, because its former broker could then acknowledge records that are lost",
} as const;

const WORK = { upload: "uploading new records", merge: "merging others", page: "listing other objects in this page" } as const;

/** Runs `weir object inspect`, and returns its exit code: 1 if the object is damaged, and otherwise 0. Rejects with a Trouble. */
export function inspectObject(keyText: string, options: StartOptions, output: OutputForm): Promise<number> {
  return withBucket(options, async ({ cluster, world, openSideStore }) => {
    const walKey = tryParseWalKey(keyText);
    if (walKey !== undefined) {
      const report = await reportWalObject(walKey, cluster, world.crc32c);
      return show({ ...report, key: `${cluster.clusterId}/${report.key}` }, output, renderWalObject);
    }
    const parcelKey = tryParseParcelPath(keyText, cluster.clusterId);
    if (parcelKey !== undefined) {
      const report = await reportParcel(parcelKey, cluster, openSideStore);
      return show({ ...report, key: `${cluster.clusterId}/${report.key}` }, output, renderParcel);
    }
    const report = await reportObject(parseObjectKey(keyText, cluster.clusterId), cluster, world, makeProgress(world.clock, LOG_EVERY_MS));
    return show({ ...report, key: `${cluster.clusterId}/${report.key}` }, output, render);
  });
}

async function show<Report extends ObjectReport | WalObjectReport | ParcelReport>(
  report: Report,
  output: OutputForm,
  renderText: (report: Report) => string,
): Promise<number> {
  const { writtenMs, ...rest } = report;
  await printAll(output === "json" ? renderJson({ ...rest, written: renderTime(writtenMs, "ms") }) : renderText(report));
  return report.damage.length === 0 ? 0 : 1;
}

function renderWalObject({ key, sizeBytes, writtenMs, kind, nodeId, walId, sideNumber, use, content, damage }: WalObjectReport): string {
  return renderFields([
    ["key", key],
    ["bytes", sizeBytes],
    ["written", renderTime(writtenMs, "ms")],
    ["purpose", WAL_PURPOSES[kind]],
    ["wal", `${walId} of ${nodeId === null ? "a removed broker" : `broker ${nodeId}`}, side ${sideNumber}`],
    ["state", use],
    [
      "content",
      content === null ? undefined : `LSN ${content.lsn} to ${content.endLsn - 1}: ${content.commits} commits, ${content.batches} batches`,
    ],
    ["checksums", damage.length === 0 ? "valid" : damage.join("; ")],
  ]);
}

function renderParcel({ key, sizeBytes, writtenMs, nodeId, brokerEpoch, use }: ParcelReport): string {
  return renderFields([
    ["key", key],
    ["bytes", sizeBytes],
    ["written", renderTime(writtenMs, "ms")],
    ["purpose", "carries records to another zone; no acknowledged record depends on it"],
    ["written by", nodeId === null ? "a broker that no longer runs" : `broker ${nodeId}`],
    ["broker epoch", brokerEpoch],
    ["state", use],
  ]);
}

function render({
  key,
  sizeBytes,
  writtenMs,
  kind,
  nodeId,
  walId,
  brokerEpoch,
  use,
  page,
  parts,
  members = [],
  usedBy = [],
  damage,
}: ObjectReport): string {
  const fields = renderFields([
    ["key", key],
    ["bytes", sizeBytes],
    ["written", renderTime(writtenMs, "ms")],
    ["written by", `${nodeId === undefined ? "an unknown broker" : `broker ${nodeId}`}, ${WORK[kind]}`],
    ["broker epoch", brokerEpoch],
    ["wal", walId],
    ["state", use],
    ...(usedBy.length === 0 ? [] : [["used by", usedBy.join(", ")] as const]),
    ...(page === undefined ? [] : [["listed in page", page] as const]),
    ["checksums", damage.length === 0 ? "valid" : damage.join("; ")],
  ]);
  if (members.length > 0) return `${fields}\n${renderMembers(members)}`;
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

function renderMembers(members: readonly ListedMember[]): string {
  const rows = members.map(({ key, baseOffset, endOffset, storedBytes }) => [
    key,
    endOffset === null ? null : `${baseOffset} to ${endOffset - 1}`,
    storedBytes,
  ]);
  return renderTable(["member", "offsets", "stored bytes"], rows);
}
