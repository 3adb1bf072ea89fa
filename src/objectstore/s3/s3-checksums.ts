/**
 * Chooses the checksum of S3 requests. It is CRC32C, or MD5 with the URL option `checksum=md5`, for stores that reject or ignore CRC32C.
 *
 * With MD5, a read of a whole object is verified against its ETag. An ETag need not be the object's MD5, and a wrong assumption would make
 * the object unreadable. So ETags are trusted only if this process has written objects, and each write returned the MD5 as its ETag. They
 * are never trusted for an encrypted or multipart object.
 */
import type { Crc32c } from "../../base/crc32c.ts";
import { type Checksum, MD5, makeCrc32cChecksum } from "../http/checksums.ts";

/** The response headers of S3 that determine whether a downloaded object can be verified, and against which checksum. */
export interface ObjectMarks {
  /** The value of the header `x-amz-checksum-crc32c`. */
  readonly checksum: string | undefined;
  readonly etag: string | undefined;
  /** The value of any header whose name begins with `x-amz-server-side-encryption`. */
  readonly encryption: string | undefined;
}

export class S3Checksums {
  readonly kind: Checksum;
  readonly isMd5: boolean;
  /** Whether every write of this process has returned the object's MD5 as its ETag. It is undefined before the first write. */
  #areEtagsMd5: boolean | undefined;

  constructor(isMd5: boolean, crc32c: Crc32c) {
    this.isMd5 = isMd5;
    this.kind = isMd5 ? MD5 : makeCrc32cChecksum(crc32c);
  }

  /** Returns the field of the PutObject input that carries the checksum. */
  toInput(sum: string): { ContentMD5: string } | { ChecksumCRC32C: string } {
    return this.isMd5 ? { ContentMD5: sum } : { ChecksumCRC32C: sum };
  }

  noteWritten(sum: string, etag: string | undefined): void {
    if (this.isMd5) this.#areEtagsMd5 = this.#areEtagsMd5 !== false && toMd5(etag) === sum;
  }

  /**
   * Returns the checksum that a download of a whole object must have, from the response's headers. Returns undefined if the download cannot
   * be verified.
   */
  findExpected({ checksum, etag, encryption }: ObjectMarks): string | undefined {
    if (this.isMd5) return this.#areEtagsMd5 === true && encryption === undefined ? toMd5(etag) : undefined;
    // A value that ends with "-N" is a checksum over the checksums of N parts. It cannot be compared with the object's bytes.
    return checksum?.includes("-") === true ? undefined : checksum;
  }
}

function toMd5(etag = ""): string | undefined {
  const digits = /^"?([0-9a-f]{32})"?$/i.exec(etag)?.[1];
  return digits === undefined ? undefined : Buffer.from(digits, "hex").toString("base64");
}
