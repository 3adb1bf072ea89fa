/**
 * Which checksum S3's requests carry: a CRC32C, or with `checksum=md5` an MD5, for stores that reject or ignore the former.
 *
 * With MD5, a whole read is verified against its ETag. Nothing promises that an ETag is the object's MD5, and a wrong guess would make the
 * object unreadable. So ETags count only after the store has answered each write of this process with one that is, and never for an
 * object that is encrypted or has several parts.
 */
import type { Crc32c } from "../../base/crc32c.ts";
import { type Checksum, MD5, makeCrc32cChecksum } from "../http/checksums.ts";

/** What the headers of a response say of an object. */
export interface ObjectMarks {
  /** From `x-amz-checksum-crc32c`. */
  readonly checksum: string | undefined;
  readonly etag: string | undefined;
  /** From any header that begins with `x-amz-server-side-encryption`. */
  readonly encryption: string | undefined;
}

export class S3Checksums {
  readonly kind: Checksum;
  readonly isMd5: boolean;
  /** Undefined: nothing was written yet. */
  #areEtagsMd5: boolean | undefined;

  constructor(isMd5: boolean, crc32c: Crc32c) {
    this.isMd5 = isMd5;
    this.kind = isMd5 ? MD5 : makeCrc32cChecksum(crc32c);
  }

  /** For PutObject. */
  toInput(sum: string): { ContentMD5: string } | { ChecksumCRC32C: string } {
    return this.isMd5 ? { ContentMD5: sum } : { ChecksumCRC32C: sum };
  }

  noteWritten(sum: string, etag: string | undefined): void {
    if (this.isMd5) this.#areEtagsMd5 = this.#areEtagsMd5 !== false && toMd5(etag) === sum;
  }

  /** Returns the checksum that a whole read must have, or undefined if it cannot be verified. */
  findExpected({ checksum, etag, encryption }: ObjectMarks): string | undefined {
    if (this.isMd5) return this.#areEtagsMd5 === true && encryption === undefined ? toMd5(etag) : undefined;
    // "-N" marks a checksum over the checksums of N parts.
    return checksum?.includes("-") === true ? undefined : checksum;
  }
}

function toMd5(etag = ""): string | undefined {
  const digits = /^"?([0-9a-f]{32})"?$/i.exec(etag)?.[1];
  return digits === undefined ? undefined : Buffer.from(digits, "hex").toString("base64");
}
