/** The process of a broker that loads the snapshot in FOLDER, and then receives the slots in FILE as a peer sends them. Prints one JSON line. */
import { heapStats } from "bun:jsc";
import { MetadataLog } from "../../../src/metadata/log/metadata-log.ts";
import { FrameReader } from "../../../src/peer/framed-stream.ts";
import { decodeMessage, MESSAGE_BYTES_MAX } from "../../../src/peer/messages.ts";
import { CLUSTER_ID } from "../../unit/metadata/metadata-harness.ts";
import { readPeakResidentBytes, readResidentBytes } from "../process-usage.ts";
import { listen, openParts, readProcessMs } from "./parts.ts";

export interface FollowerReport {
  readonly loadCpuMs: number;
  readonly loadPeakBytes: number;
  /** Of the heap, after a full collection, at the end. */
  readonly imageBytes: number;
  readonly residentBytes: number;
  readonly followCpuMs: number;
  readonly slot: number;
}

function readHeapBytes(): number {
  Bun.gc(true);
  return heapStats().heapSize;
}

const [folder, file] = process.argv.slice(2) as [string, string];
const parts = await openParts(folder);
const emptyBytes = readHeapBytes();
const startedMs = readProcessMs();
const log = await MetadataLog.open(CLUSTER_ID, false, parts);
const loadCpuMs = readProcessMs() - startedMs;
const loadPeakBytes = readPeakResidentBytes(process.pid);
listen(log, 2);
Bun.gc(true);

const loadedMs = readProcessMs();
const frames = new FrameReader(MESSAGE_BYTES_MAX);
for await (const chunk of Bun.file(file).stream()) {
  frames.push(chunk);
  for (let frame = frames.next(); frame !== undefined; frame = frames.next()) {
    await log.accept((decodeMessage(frame) as { body: { slot: number; bytes: Uint8Array } }).body);
  }
}
const followCpuMs = readProcessMs() - loadedMs;
const residentBytes = readResidentBytes(process.pid);
const imageBytes = readHeapBytes() - emptyBytes;
console.log(
  JSON.stringify({ loadCpuMs, loadPeakBytes, imageBytes, residentBytes, followCpuMs, slot: log.image.slot } satisfies FollowerReport),
);
