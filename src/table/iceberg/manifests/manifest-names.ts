/**
 * The name suffixes of the Iceberg manifest lists and manifests that Weir writes (see `files/file-names.ts`). A manifest's name summarizes
 * its content, so Weir can tell from the name whether it needs to read it. The name survives the commits of other engines. This is a stored
 * format.
 *
 * | File | Ending |
 * |---|---|
 * | manifest list | `-list.avro` |
 * | manifest | `-KIND-FIRST-LAST-OLDEST-BYTES.avro` |
 *
 * | Part | Meaning |
 * |---|---|
 * | KIND | `open`: files that a job may replace. `full`: the other files. `removed`: the files that its snapshot has removed. |
 * | FIRST, LAST | the range of the sequence numbers in the names of its files |
 * | OLDEST | the earliest time from which retention counts for one of its files, in milliseconds |
 * | BYTES | its size without compression |
 */
import { getTableTag, parseFileName, type TableFolderId } from "../../files/file-names.ts";

export type ManifestKind = "open" | "full" | "removed";

export interface ManifestLabel {
  readonly kind: ManifestKind;
  readonly first: number;
  readonly last: number;
  readonly oldestMs: number;
  readonly contentBytes: number;
}

const LABEL = /-(open|full|removed)-(\d{1,16})-(\d{1,16})-(\d{1,16})-(\d{1,16})\.avro$/;
export const LIST_ENDING = "-list.avro";

/**
 * Returns the last part of a URI, which is unique among Weir's files. Files are compared by it, because engines spell the rest of a URI in
 * several ways, such as `s3a://` and `file:/`.
 */
export const getBaseName = (path: string): string => path.slice(path.lastIndexOf("/") + 1);

/**
 * Returns the sequence number in the name of an Iceberg file that Weir has written. The folder in `path` is ignored, because engines spell
 * it in several ways.
 */
export const findNamedSequence = (path: string): number | undefined => parseFileName("", `/data/${getBaseName(path)}`)?.sequenceNumber;

export function getManifestEnding({ kind, first, last, oldestMs, contentBytes }: ManifestLabel): string {
  return `-${kind}-${first}-${last}-${oldestMs}-${contentBytes}.avro`;
}

export function isOwnList({ location, uuid }: TableFolderId, path: string): boolean {
  return path.endsWith(LIST_ENDING) && parseFileName(location, path)?.tag === getTableTag(uuid);
}

/** Parses the summary of a manifest from its file name. Returns undefined if another program has written the manifest. */
export function findLabel({ location }: TableFolderId, path: string): ManifestLabel | undefined {
  const match = parseFileName(location, path) === undefined ? null : LABEL.exec(path);
  if (match === null) return undefined;
  const [, kind, first, last, oldestMs, contentBytes] = match;
  return { kind: kind as ManifestKind, first: +first!, last: +last!, oldestMs: +oldestMs!, contentBytes: +contentBytes! };
}
