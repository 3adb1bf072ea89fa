/**
 * The properties in which Weir stores its progress in an Iceberg table. `weir.offsets` and the properties listed below it change only
 * together with a snapshot. All properties survive the commits of other engines. This is a stored format.
 *
 * | Property | Value |
 * |---|---|
 * | `weir.topic-id` | the topic that the offsets belong to. An undeletion or a resync changes it, and may lower them without a snapshot. |
 * | `weir.mode` | the topic's `weir.table` when the table was created |
 * | `weir.home` | in an outside catalog, the URI of the cluster's `object.store`. An operator changes it after a move. |
 * | `weir.ahead-of-log` | why the table has stopped for good. It is usually missing. |
 * | `weir.offsets` | the next offset of each partition, in their order, with commas: `17,,40`. Partition 1 has none yet. |
 * | `weir.committed-ms` | when offsets were last committed |
 * | `weir.complete-ms` | the table has all offsets that were uploaded before this time. It may be missing. |
 * | `weir.marks` | each `CompactionMark` as JSON: `[[PARTITION, END_OFFSET, AT_MS], ...]`. It may be missing. |
 * | `weir.gaps` | the newest gaps as JSON: `[[PARTITION, FROM, TO, COMMITTED_MS], ...]` |
 * | `weir.error-rows` | how many error rows were ever written |
 * | `weir.unfit-values` | how many values were ever written as null, because their columns could not hold them. It may be missing. |
 * | `weir.keys` | see `../rows/key-history.ts`. It may be missing. |
 * | `weir.floor` | the sequence number below which unused files may be deleted (`history.ts`) |
 * | `weir.kept` | expired snapshots whose files stay, as JSON: `[[SEQUENCE, REPLACED_MS, MANIFEST_LIST], ...]` |
 * | `weir.snapshot`, `weir.sequence`, `weir.rows` | the id, sequence number and rows of Weir's last snapshot, to notice a rollback |
 */
import { tryParseJson } from "../../base/text/json.ts";
import { TABLE_MODES } from "../../config/table-config.ts";
import type { OffsetGap } from "../../protocol/tables/table-report.ts";
import { KEY_HISTORY, type KeyHistory } from "../rows/key-history.ts";
import type { CompactionMark, TableOrigin } from "./tables.ts";
import { changedOutside } from "./troubles.ts";

type Properties = Readonly<Record<string, string>>;

export interface KeptSnapshot {
  readonly sequenceNumber: number;
  /**
   * When this expired snapshot stopped being the table's current one. Its files are kept for a while after that time. The time may be
   * rounded up, so that this entry also covers the expired snapshots that followed shortly after.
   */
  readonly replacedMs: number;
  readonly manifestList: string;
}

export interface OwnSnapshot {
  readonly id: bigint;
  readonly sequenceNumber: number;
  /** The table's number of rows in this snapshot. It is undefined if an operator has removed the property `weir.rows`. */
  readonly rows: number | undefined;
}

export interface Progress {
  readonly offsets: ReadonlyMap<number, number>;
  readonly committedAtMs: number | undefined;
  readonly completeAtMs?: number | undefined;
  readonly marks?: ReadonlyMap<number, CompactionMark> | undefined;
  readonly gaps: readonly OffsetGap[];
  readonly errorRows: number;
  readonly unfitValues?: number | undefined;
  readonly keys?: KeyHistory | undefined;
  readonly floor: number;
  readonly kept: readonly KeptSnapshot[];
  /** The last snapshot that Weir has committed to the table. It is undefined before the first one. */
  readonly last: OwnSnapshot | undefined;
}

export const NO_PROGRESS: Progress = {
  offsets: new Map(),
  committedAtMs: undefined,
  gaps: [],
  errorRows: 0,
  floor: 0,
  kept: [],
  last: undefined,
};
export const MAX_PARTITIONS = 1_000_000;
export const MAX_GAPS = 100;
export const MAX_KEPT = 16;
export const TOPIC_PROPERTY = "weir.topic-id";
export const ROWS_PROPERTY = "weir.rows";
export const HOME_PROPERTY = "weir.home";
export const AHEAD_PROPERTY = "weir.ahead-of-log";
/** This property is Iceberg's own. The value `false` forbids expiring snapshots and deleting files. */
export const GC_PROPERTY = "gc.enabled";

const DIGIT_ZERO = 0x30;

export const isCount = (value: unknown): value is number => Number.isSafeInteger(value) && (value as number) >= 0;

/** Converts a time, which may have a fraction or come from a wrong clock, to a non-negative integer that `parseCount` accepts. */
const toCount = (value: number): number => (isCount(Math.floor(value)) ? Math.floor(value) : 0);

function refuse(key: string): never {
  throw changedOutside(`the table's property ${key} is missing or damaged`, "set it as in an earlier metadata file");
}

function parseCount(key: string, text: string | undefined): number {
  return text !== undefined && /^\d+$/.test(text) && isCount(Number(text)) ? Number(text) : refuse(key);
}

/** Parses the property `weir.offsets`. It avoids `split`, because it runs at each Iceberg commit for all partitions. */
function parseOffsets(text: string | undefined): Map<number, number> {
  if (text === undefined || /[^\d,]/.test(text)) refuse("weir.offsets");
  const offsets = new Map<number, number>();
  for (let [partition, at] = [0, 0]; at < text.length; partition++, at++) {
    const start = at;
    let offset = 0;
    for (; at < text.length && text[at] !== ","; at++) offset = offset * 10 + (text.charCodeAt(at) - DIGIT_ZERO);
    if (partition >= MAX_PARTITIONS || !isCount(offset)) refuse("weir.offsets");
    if (at > start) offsets.set(partition, offset);
  }
  return offsets;
}

function printOffsets(offsets: ReadonlyMap<number, number>): string {
  const parts: number[] = [];
  for (const [partition, offset] of offsets) parts[partition] = offset;
  return parts.join(",");
}

/** Parses a table property that is a JSON list of triples. Each triple has two non-negative integers and a value that `isThird` accepts. */
function parseTriples<Third>(properties: Properties, key: string, limit: number, isThird: (value: unknown) => value is Third) {
  const value = tryParseJson(properties[key] ?? "");
  const isTriple = (item: unknown): item is [number, number, Third] =>
    Array.isArray(item) && isCount(item[0]) && isCount(item[1]) && isThird(item[2]);
  return Array.isArray(value) && value.length <= limit && value.every(isTriple) ? value : refuse(key);
}

function toGap([partition, from, to, atMs]: readonly [number, number, number, ...unknown[]]): OffsetGap {
  return { partition, from, to, ...(isCount(atMs) && { atMs }) };
}

/** Returns undefined if Weir has not created the table. */
export function parseOrigin(properties: Properties): TableOrigin | undefined {
  const topicId = properties[TOPIC_PROPERTY];
  if (topicId === undefined) return undefined;
  const mode = TABLE_MODES.find((each) => each === properties["weir.mode"]) ?? refuse("weir.mode");
  const home = properties[HOME_PROPERTY];
  return { topicId, mode, ...(home !== undefined && { home }) };
}

export function printOrigin({ topicId, mode, home }: TableOrigin): Properties {
  return { [TOPIC_PROPERTY]: topicId, "weir.mode": mode, ...(home !== undefined && { [HOME_PROPERTY]: home }) };
}

/**
 * Returns the table properties for a topic id and its offsets. `weir.offsets` is left out if there are no offsets, because a table without
 * a snapshot must not have that property.
 */
export function printPosition(topicId: string, offsets: ReadonlyMap<number, number>): Properties {
  return { [TOPIC_PROPERTY]: topicId, ...(offsets.size > 0 && { "weir.offsets": printOffsets(offsets) }) };
}

export function parseProgress(properties: Properties): Progress {
  const count = (key: string) => parseCount(key, properties[key]);
  const tryCount = (key: string) => (properties[key] === undefined ? undefined : count(key));
  const hasSnapshot = ["weir.offsets", "weir.floor", "weir.snapshot", "weir.sequence"].some((key) => properties[key] !== undefined);
  if (!hasSnapshot) return NO_PROGRESS;
  const kept = parseTriples(properties, "weir.kept", MAX_KEPT, (value) => typeof value === "string");
  const marks = properties["weir.marks"] === undefined ? undefined : parseTriples(properties, "weir.marks", MAX_PARTITIONS, isCount);
  const keys = properties["weir.keys"];
  return {
    offsets: parseOffsets(properties["weir.offsets"]),
    committedAtMs: tryCount("weir.committed-ms"),
    completeAtMs: tryCount("weir.complete-ms"),
    marks: marks && new Map(marks.map(([partition, endOffset, atMs]) => [partition, [endOffset, atMs]])),
    gaps: parseTriples(properties, "weir.gaps", MAX_GAPS, isCount).map(toGap),
    errorRows: count("weir.error-rows"),
    unfitValues: tryCount("weir.unfit-values"),
    keys: keys === undefined ? undefined : (KEY_HISTORY.safeParse(tryParseJson(keys)).data ?? refuse("weir.keys")),
    floor: count("weir.floor"),
    kept: kept.map(([sequenceNumber, replacedMs, manifestList]) => ({ sequenceNumber, replacedMs, manifestList })),
    last: { id: BigInt(count("weir.snapshot")), sequenceNumber: count("weir.sequence"), rows: tryCount(ROWS_PROPERTY) },
  };
}

export function printProgress({
  offsets,
  committedAtMs,
  completeAtMs,
  marks,
  gaps,
  errorRows,
  unfitValues = 0,
  keys,
  floor,
  kept,
  last,
}: Progress & { last: OwnSnapshot }): Properties {
  return {
    // A table without offsets gets "," instead of an empty string, which a catalog might mistake for the removal of the property.
    "weir.offsets": printOffsets(offsets) || ",",
    ...(committedAtMs === undefined ? {} : { "weir.committed-ms": String(committedAtMs) }),
    ...(completeAtMs === undefined ? {} : { "weir.complete-ms": String(toCount(completeAtMs)) }),
    ...(marks && { "weir.marks": JSON.stringify(Array.from(marks, ([partition, mark]) => [partition, ...mark.map(toCount)])) }),
    "weir.gaps": JSON.stringify(gaps.map(({ partition, from, to, atMs }) => [partition, from, to, atMs])),
    "weir.error-rows": String(errorRows),
    ...(unfitValues > 0 && { "weir.unfit-values": String(toCount(Math.min(unfitValues, Number.MAX_SAFE_INTEGER))) }),
    ...(keys && { "weir.keys": JSON.stringify(keys) }),
    "weir.floor": String(floor),
    "weir.kept": JSON.stringify(kept.map(({ sequenceNumber, replacedMs, manifestList }) => [sequenceNumber, replacedMs, manifestList])),
    "weir.snapshot": String(last.id),
    "weir.sequence": String(last.sequenceNumber),
    ...(last.rows === undefined ? {} : { [ROWS_PROPERTY]: String(last.rows) }),
  };
}
