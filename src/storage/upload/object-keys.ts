/**
 * Names of segment objects, unique for ever: broker epoch (from the metadata log, given once), WAL, a count, and 64 random bits, so that
 * not even a copied disk can give a name twice. No clock is asked.
 */
import type { Random } from "../../base/random.ts";

export interface KeyRequest {
  /** Adds the suffixes. */
  readonly name?: ((key: string) => string) | undefined;
  /** The job's signal. After it has aborted, a key that the job does not commit is written off. */
  readonly signal?: AbortSignal;
  /** A key of the same job that will never be committed. */
  readonly insteadOf?: string | undefined;
}

export type MakeObjectKey = (request?: KeyRequest) => string;

const MERGED_SUFFIX = "-merged";
const YIELDED_SUFFIX = "-raw";
const PAGE_SUFFIX = "-page";
const COUNT_DIGITS = 12;
const DIGIT_LETTERS = "abcdefghij";

/**
 * The name of an object with blocks that were left uncompressed for lack of processor time. The name is all that records it, so releases
 * that do not know it read the object like any other. `mergedKey` comes after it.
 */
export function yieldedKey(key: string): string {
  return key + YIELDED_SUFFIX;
}

export function isYieldedKey(key: string): boolean {
  return key.endsWith(YIELDED_SUFFIX) || key.endsWith(YIELDED_SUFFIX + MERGED_SUFFIX);
}

/** What the commit of an uploaded object proves. A backup reads it (decision 0052). */
export interface UploadProof {
  /** All that the WAL had acknowledged when this slot of the metadata log was created is committed. */
  readonly slot: number;
  /** No part of the object's own cut is left. */
  readonly endsCut: boolean;
}

/** Release 0.2.0 accepts only letters in a suffix, so slot 120 is `-cutbca` or `-partbca`. `yieldedKey` comes after it. */
export function uploadKey(key: string, { slot, endsCut }: UploadProof): string {
  return `${key}-${endsCut ? "cut" : "part"}${String(slot).replace(/\d/g, (digit) => DIGIT_LETTERS[Number(digit)]!)}`;
}

/** Undefined: the object is no upload, or one of release 0.2.0 or earlier. */
export function tryReadUploadProof(key: string): UploadProof | undefined {
  const [, kind, letters] = /-(cut|part)([a-j]+)(?:-raw)?$/.exec(key) ?? [];
  if (letters === undefined) return undefined;
  return { slot: Number(letters.replace(/./g, (letter) => `${DIGIT_LETTERS.indexOf(letter)}`)), endsCut: kind === "cut" };
}

/** The name of an object that is made of others. */
export function mergedKey(key: string): string {
  return key + MERGED_SUFFIX;
}

export function isMergedKey(key: string): boolean {
  return key.endsWith(MERGED_SUFFIX);
}

/** The name of a page (`metadata/pages/README.md`). It is for people and for repairs: only the image says what is a page. */
export function pageKey(key: string): string {
  return key + PAGE_SUFFIX;
}

export function isPageKey(key: string): boolean {
  return key.endsWith(PAGE_SUFFIX);
}

/** The beginning of the id of the WAL whose broker wrote the object; undefined for a foreign key. */
export function walPartOf(key: string): string | undefined {
  return /^data\/\d+-(.+?)-\d+-[0-9a-f]{16}/.exec(key)?.[1];
}

export function toWalPart(walId: string): string {
  return walId.slice(0, 8);
}

/** What the key with this count begins with. Keys sort by their counts, so that a listing can begin here. Earlier releases did not pad. */
export function keyPrefixAt(brokerEpoch: number, walPart: string, count: number): string {
  return `data/${brokerEpoch}-${walPart}-${String(count).padStart(COUNT_DIGITS, "0")}`;
}

/** Counts from 1. A broker has one sequence, that of `controller/key-tracker.ts`. */
export function makeObjectKeys(brokerEpoch: number, walId: string, random: Random): MakeObjectKey {
  let count = 0;
  return ({ name = (key: string): string => key } = {}) => {
    count += 1;
    const nonce = Buffer.from(random.fillBytes(new Uint8Array(8))).toString("hex");
    return name(`${keyPrefixAt(brokerEpoch, toWalPart(walId), count)}-${nonce}`);
  };
}
