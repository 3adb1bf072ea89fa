/**
 * The pagination cursor of a read over HTTP: an offset for each partition. Any broker accepts it, and it grants no permission.
 * It is the base64url of these fields, whose sizes in bytes are on the left:
 *
 *   1        format: 1 reads all partitions, including those added later; 2 reads only the listed ones
 *   1 + n    the length of the topic id, and the id as text
 *   varint   for each partition: its number minus that of the previous partition
 *   varlong  for each partition: the offset of the first record after the cursor
 */
import { DecodeError } from "../../../protocol/codec-error.ts";
import { Reader } from "../../../protocol/reader.ts";
import { Writer } from "../../../protocol/writer.ts";
import { ApiProblem } from "../problems.ts";

const ALL = 1;
const LISTED = 2;

export interface Cursor {
  readonly topicId: string;
  readonly isOfAll: boolean;
  readonly offsets: ReadonlyMap<number, bigint>;
}

export function writeCursor({ topicId, isOfAll, offsets }: Cursor): string {
  const writer = new Writer(64);
  writer.writeInt8(isOfAll ? ALL : LISTED);
  writer.writeInt8(topicId.length);
  writer.writeRaw(Buffer.from(topicId, "latin1"));
  let previous = 0;
  for (const [partition, offset] of offsets) {
    writer.writeVarint(partition - previous);
    writer.writeVarlong(offset);
    previous = partition;
  }
  return Buffer.from(writer.toBytes()).toString("base64url");
}

export function parseCursor(text: string): Cursor {
  try {
    const reader = new Reader(Buffer.from(text, "base64url"));
    const format = reader.readInt8();
    const idBytes = reader.readInt8();
    if ((format !== ALL && format !== LISTED) || idBytes < 1) throw new DecodeError("unknown format");
    const topicId = Buffer.from(reader.readRaw(idBytes)).toString("latin1");
    const offsets = new Map<number, bigint>();
    let partition = 0;
    do {
      partition += reader.readVarint();
      offsets.set(partition, reader.readVarlong());
    } while (reader.remaining > 0);
    return { topicId, isOfAll: format === ALL, offsets };
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error;
    throw new ApiProblem(400, "invalid-cursor", "the cursor is damaged", { remedy: "send the cursor of a response unchanged" });
  }
}
