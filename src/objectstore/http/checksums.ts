/** The checksum algorithms with which object stores verify uploads and downloads. */
import type { Clock } from "../../base/clock.ts";
import type { Crc32c } from "../../base/crc32c.ts";
import { loadAddon } from "../../native/load-addon.ts";

/** The number of bytes that are hashed before yielding to the event loop. MD5 takes about two milliseconds for them. */
export const PIECE_BYTES = 1024 ** 2;

/** A checksum algorithm, such as MD5 or CRC32C, that can be computed piece by piece. */
export interface Checksum {
  /** The algorithm's name. It appears in messages, and tells the worker thread which algorithm to run. */
  readonly name: string;
  /** Whether computing the checksum takes more than a millisecond per MiB. */
  readonly isSlow?: boolean;
  /** Starts a checksum computation. `finish` returns the result in the encoding of the store's HTTP headers. */
  begin(): { add(bytes: Uint8Array, start: number, end: number): void; finish(): string };
}

/** An MD5 digest, encoded in base64. */
export const MD5: Checksum = {
  name: "MD5",
  isSlow: true,
  begin() {
    const hash = new Bun.MD5();
    return { add: (bytes, start, end) => void hash.update(bytes.subarray(start, end)), finish: () => hash.digest("base64") };
  },
};

/** The CRC-64/NVME checksum. Its eight bytes are little-endian, and encoded in base64. */
export const CRC64: Checksum = {
  name: "CRC-64",
  begin() {
    let crc = "0000000000000000";
    return {
      add(bytes, start, end) {
        crc = loadAddon().crc64Nvme(bytes.subarray(start, end), crc);
      },
      finish: () => Buffer.from(crc, "hex").reverse().toString("base64"),
    };
  },
};

const BASE64 = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

/** Returns a CRC32C checksum whose four bytes are big-endian and encoded in base64. */
export function makeCrc32cChecksum(crc32c: Crc32c): Checksum {
  const begin = () => {
    let crc = 0;
    const add = (bytes: Uint8Array, start: number, end: number): void => {
      crc = crc32c(bytes, start, end, crc);
    };
    const finish = (): string => {
      let text = "";
      for (let shift = 26; shift > 0; shift -= 6) text += BASE64[(crc >>> shift) & 63];
      return `${text}${BASE64[(crc & 3) << 4]}==`;
    };
    return { add, finish };
  };
  return { name: "CRC32C", begin };
}

export function sumWhole(bytes: Uint8Array, checksum: Checksum): string {
  const sum = checksum.begin();
  sum.add(bytes, 0, bytes.length);
  return sum.finish();
}

/** Computes the checksum in pieces, and yields to the event loop between them. */
export async function sumInPieces(bytes: Uint8Array, checksum: Checksum, clock: Clock): Promise<string> {
  const sum = checksum.begin();
  for (let start = 0; start < bytes.length; start += PIECE_BYTES) {
    if (start > 0) await new Promise<void>((resolve) => clock.defer(resolve));
    sum.add(bytes, start, Math.min(bytes.length, start + PIECE_BYTES));
  }
  return sum.finish();
}
