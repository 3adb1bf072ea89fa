/**
 * Makes the keys of segment objects, which are unique for ever. A key has the broker epoch, which the metadata log assigns only once, a
 * part of the WAL id, a sequence number and 64 random bits. So even a broker on a copied disk cannot produce the same key twice. No clock
 * is used.
 */
import type { Random } from "../../base/random.ts";

export interface KeyRequest {
  /** A function that adds suffixes to the new key, such as `-merged`. */
  readonly name?: ((key: string) => string) | undefined;
  /**
   * The abort signal of the upload or merge that writes the object. If it aborts and the object is not recorded in the metadata log, the
   * key is marked for deletion.
   */
  readonly signal?: AbortSignal;
  /** An earlier key for the same object that this one replaces. The earlier key will never be recorded in the metadata log. */
  readonly insteadOf?: string | undefined;
}

export type MakeObjectKey = (request?: KeyRequest) => string;

const MERGED_SUFFIX = "-merged";
const YIELDED_SUFFIX = "-raw";
const PAGE_SUFFIX = "-page";
const COUNT_DIGITS = 12;
const DIGIT_LETTERS = "abcdefghij";

/**
 * Adds the suffix for an object with blocks that were left uncompressed for lack of CPU time. Only the key records that fact, so releases
 * that do not know the suffix read the object like any other. The suffix of `mergedKey` comes after this one.
 */
export function yieldedKey(key: string): string {
  return key + YIELDED_SUFFIX;
}

export function isYieldedKey(key: string): boolean {
  return key.endsWith(YIELDED_SUFFIX) || key.endsWith(YIELDED_SUFFIX + MERGED_SUFFIX);
}

/**
 * Says which acknowledged records are certain to be in the bucket once an uploaded object is recorded in the metadata log. The proof is
 * encoded in the object's key. A backup reads it from there, to learn up to which moment the backup is complete (decision 0052).
 */
export interface UploadProof {
  /**
   * The number of a metadata log entry, which serves as a point in time. The proof covers all records that this broker had acknowledged by
   * then. They are uploaded and recorded in the metadata log as soon as this object is recorded there.
   */
  readonly slot: number;
  /** True if all other objects of the same upload are recorded in the metadata log before this one, so that it completes the upload. */
  readonly endsCut: boolean;
}

/**
 * Adds a suffix to an uploaded object's key that encodes an `UploadProof`. A suffix has only letters, so the digits 0 to 9 are written as a
 * to j. For example, log entry 120 gives `-cutbca` or `-partbca`. The suffix of `yieldedKey` comes after this one.
 */
export function uploadKey(key: string, { slot, endsCut }: UploadProof): string {
  return `${key}-${endsCut ? "cut" : "part"}${String(slot).replace(/\d/g, (digit) => DIGIT_LETTERS[Number(digit)]!)}`;
}

/**
 * Decodes the suffix that `uploadKey` has added to a key. Returns undefined if the object is not an upload of the WAL, or was uploaded by
 * release 0.2.0 or earlier.
 */
export function tryReadUploadProof(key: string): UploadProof | undefined {
  const [, kind, letters] = /-(cut|part)([a-j]+)(?:-raw)?$/.exec(key) ?? [];
  if (letters === undefined) return undefined;
  return { slot: Number(letters.replace(/./g, (letter) => `${DIGIT_LETTERS.indexOf(letter)}`)), endsCut: kind === "cut" };
}

/** Adds the suffix for an object that was made by merging other objects. */
export function mergedKey(key: string): string {
  return key + MERGED_SUFFIX;
}

export function isMergedKey(key: string): boolean {
  return key.endsWith(MERGED_SUFFIX);
}

/**
 * Adds the suffix for a page (`metadata/pages/README.md`). The suffix only helps people
 * and repair tools. The cluster's metadata decides whether an object is a page.
 */
export function pageKey(key: string): string {
  return key + PAGE_SUFFIX;
}

export function isPageKey(key: string): boolean {
  return key.endsWith(PAGE_SUFFIX);
}

/**
 * Returns the part of an object's key that identifies its writer, which is the beginning of that broker's WAL id. Returns undefined if the
 * key has another form.
 */
export function walPartOf(key: string): string | undefined {
  return /^data\/\d+-(.+?)-\d+-[0-9a-f]{16}/.exec(key)?.[1];
}

export function toWalPart(walId: string): string {
  return walId.slice(0, 8);
}

/**
 * Returns the beginning of the key of a broker's object with the sequence number `count`. The number is padded with zeros, so keys sort by
 * it and a listing can begin there. Earlier releases did not pad the number.
 */
export function keyPrefixAt(brokerEpoch: number, walPart: string, count: number): string {
  return `data/${brokerEpoch}-${walPart}-${String(count).padStart(COUNT_DIGITS, "0")}`;
}

/**
 * Returns a function that makes object keys with the sequence numbers 1, 2, 3 and so on. A broker has only one such sequence, which
 * `controller/key-tracker.ts` owns.
 */
export function makeObjectKeys(brokerEpoch: number, walId: string, random: Random): MakeObjectKey {
  let count = 0;
  return ({ name = (key: string): string => key } = {}) => {
    count += 1;
    const nonce = Buffer.from(random.fillBytes(new Uint8Array(8))).toString("hex");
    return name(`${keyPrefixAt(brokerEpoch, toWalPart(walId), count)}-${nonce}`);
  };
}
