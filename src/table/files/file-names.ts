/**
 * The names of the files that Weir writes into the folder of an Iceberg table. This is a stored format.
 *
 * | File | Name |
 * |---|---|
 * | rows | `data/weir-SEQUENCE-RANDOM-TAG-sSCHEMA.parquet` |
 * | position deletes | `data/weir-SEQUENCE-RANDOM-TAG-deletes.parquet` |
 * | manifests and their lists | `metadata/weir-SEQUENCE-RANDOM-TAG` and an ending (`iceberg/manifests/manifest-names.ts`) |
 * | metadata of the built-in catalog | `metadata/VERSION-TAG-RANDOM-SEQUENCE.metadata.json` |
 * | the same, from earlier releases | `metadata/weir-SEQUENCE-RANDOM.metadata.json` |
 *
 * SEQUENCE is the table's sequence number when the work on the file began, in 12 digits. It decides whether an unused file is old enough
 * to be deleted, and whether a new file may still be committed.
 * TAG is the CRC-32 of the table's UUID. An external catalog may give a new table the folder of a renamed table. The tag keeps the renamed
 * table's files from being deleted as unused.
 *
 * Iceberg's specification names metadata files `VERSION-UUID`, and ClickHouse reads the file with the highest VERSION in a folder. Weir
 * writes VERSION with 10 digits. The rest of the name forms a version 8 UUID, whose layout is up to the application. Other engines write
 * version 4 UUIDs.
 */
import type { Random } from "../../base/random.ts";

export type TableFolder = "data" | "metadata";

const SEQUENCE_DIGITS = 12;
const OWN_NAME = /^\/(?:data|metadata)\/weir-(\d{12})-[0-9a-f]{24}(?:-([0-9a-f]{8}))?(?:-s(\d+)\.parquet|[.-][\w.-]+)$/;
const VERSION_DIGITS = 10;
const METADATA_NAME = /^\/metadata\/(0\d{9})-([0-9a-f]{8})-[0-9a-f]{4}-8[0-9a-f]{3}-8[0-9a-f]{3}-(\d{12})\.metadata\.json$/;

export interface TableFolderId {
  readonly location: string;
  readonly uuid: string;
}

export interface OwnFileName {
  readonly sequenceNumber: number;
  readonly tag: string | undefined;
  /** Only a data file has a schema id. */
  readonly schemaId: number | undefined;
}

/**
 * Returns the prefix that Weir's file names share in a table's `data` or `metadata` folder. Only the files named by `makeMetadataName` lack
 * it. If `sequenceNumber` is given, the prefix sorts just before the files with that sequence number.
 */
export function getNamePrefix(location: string, folder: TableFolder, sequenceNumber?: number): string {
  return `${location}/${folder}/weir-${sequenceNumber?.toString().padStart(SEQUENCE_DIGITS, "0") ?? ""}`;
}

/** Returns a new random URI for a file in the table's folder. `ending` is the end of the name, and must begin with "." or "-". */
export function makeFileName(location: string, folder: TableFolder, sequenceNumber: number, ending: string, random: Random): string {
  return `${getNamePrefix(location, folder, sequenceNumber)}-${Buffer.from(random.fillBytes(new Uint8Array(12))).toString("hex")}${ending}`;
}

export const getTableTag = (uuid: string): string => Bun.hash.crc32(uuid).toString(16).padStart(8, "0");

/** Like `makeFileName`, but the name also has the CRC-32 of the table's UUID. `ending` must begin with "-". */
export function makeTaggedName(table: TableFolderId, folder: TableFolder, sequenceNumber: number, ending: string, random: Random): string {
  return makeFileName(table.location, folder, sequenceNumber, `-${getTableTag(table.uuid)}${ending}`, random);
}

/**
 * Returns the URI prefix of the Iceberg metadata files that the built-in catalog writes. A listing with it returns them in the order of
 * their versions.
 */
export const getMetadataPrefix = (location: string): string => `${location}/metadata/0`;

export function makeMetadataName({ location, uuid }: TableFolderId, version: number, sequenceNumber: number, random: Random): string {
  const digits = Buffer.from(random.fillBytes(new Uint8Array(5))).toString("hex");
  const middle = `${digits.slice(0, 4)}-8${digits.slice(4, 7)}-8${digits.slice(7)}`;
  const [first, last] = [String(version).padStart(VERSION_DIGITS, "0"), String(sequenceNumber).padStart(SEQUENCE_DIGITS, "0")];
  return `${location}/metadata/${first}-${getTableTag(uuid)}-${middle}-${last}.metadata.json`;
}

/** Returns the version number in the name of a metadata file, or undefined if the name has the format of an earlier release. */
export function findMetadataVersion(location: string, path: string): number | undefined {
  const version = METADATA_NAME.exec(path.slice(location.length))?.[1];
  return version === undefined ? undefined : Number(version);
}

export const getRowsEnding = (schemaId: number): string => `-s${schemaId}.parquet`;
export const DELETES_ENDING = "-deletes.parquet";

/** Returns undefined if another program has written the file. */
export function parseFileName(location: string, path: string): OwnFileName | undefined {
  if (!path.startsWith(location)) return undefined;
  const name = path.slice(location.length);
  const match = OWN_NAME.exec(name);
  if (match === null) {
    const [, , tag, sequence] = METADATA_NAME.exec(name) ?? [];
    return sequence === undefined ? undefined : { sequenceNumber: Number(sequence), tag, schemaId: undefined };
  }
  return { sequenceNumber: Number(match[1]), tag: match[2], schemaId: match[3] === undefined ? undefined : Number(match[3]) };
}
