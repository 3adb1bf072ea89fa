/**
 * The format of a metadata page: an object in the bucket that lists old objects, its *members*. To save memory, the in-memory cluster
 * metadata (the image) lists the page instead of its members. Every committed object is listed either in the image or in exactly one page
 * (`docs/decisions/0030-old-ranges-leave-the-image.md`).
 *
 * | offset | bytes | field                                      |
 * |--------|-------|--------------------------------------------|
 * | 0      | 8     | magic "WEIRPAGE"                           |
 * | 8      | 4     | format version, 1                          |
 * | 12     | 4     | CRC32C of everything from offset 16        |
 * | 16     |       | the list: `PAGE_LIST` of `page-members.ts` |
 */
import type { Crc32c } from "../../base/crc32c.ts";
import { beginChecked, openChecked, sealChecked } from "../log/log-batch.ts";
import { PAGE_LIST, type PageMember } from "./page-members.ts";

const MAGIC = "WEIRPAGE";
const VERSION = 1;

export function encodePage(members: readonly PageMember[], crc32c: Crc32c): Uint8Array {
  const writer = beginChecked(MAGIC, VERSION);
  PAGE_LIST.write(writer, members);
  return sealChecked(writer, crc32c);
}

/**
 * Decodes a metadata page, which is an object in the bucket that lists old segment objects, and returns that list. Throws DamagedBytes for
 * invalid bytes, and UnknownRecord for a newer format.
 */
export function decodePage(bytes: Uint8Array, crc32c: Crc32c): readonly PageMember[] {
  const reader = openChecked(bytes, MAGIC, VERSION, crc32c);
  const members = PAGE_LIST.read(reader);
  reader.expectEnd();
  return members;
}
