/**
 * Validates object keys where a store receives them. Weir's own code makes the keys, so an invalid key is a bug and fails an assertion. The
 * prefix is configured by the operator, so an invalid prefix causes a `Trouble` error (`checkPrefix`).
 *
 * The rules allow only keys that every known S3 server accepts and lists in the same order: ASCII, no empty part, no "." or ".." part.
 */
import { AssertionFailure, assert } from "../base/assert.ts";
import { mistake } from "../base/trouble.ts";

/** The maximum length of a key without the configured prefix. S3 allows 1,024 bytes, and the rest is left for the prefix. */
export const MAX_KEY_BYTES = 700;
const MAX_PREFIX_BYTES = 300;
/** S3's limit for one page of a listing and for one DeleteObjects request. */
export const MAX_LIST_PAGE = 1_000;

const PART = "[A-Za-z0-9_=+@-][A-Za-z0-9._=+@-]*";
const KEY_PATTERN = new RegExp(`^${PART}(/${PART})*$`);
const LIST_PREFIX_PATTERN = new RegExp(`^(${PART}/)*(${PART})?$`);

/** Returns whether `key` is a valid object key. Use it for names from outside Weir, for which `assertKey` would end the process. */
export const isKey = (key: string): boolean => key.length <= MAX_KEY_BYTES && KEY_PATTERN.test(key);
export const isListPrefix = (prefix: string): boolean => prefix.length <= MAX_KEY_BYTES && LIST_PREFIX_PATTERN.test(prefix);

export function assertKey(key: string): void {
  if (!isKey(key)) throw new AssertionFailure(`not an object key: ${JSON.stringify(key)}`);
}

/** Asserts that `prefix` is valid for a listing: either "" or the beginning of a key. */
export function assertListPrefix(prefix: string): void {
  assert(isListPrefix(prefix), `not a prefix of object keys: ${JSON.stringify(prefix)}`);
}

/** Asserts that `folder` is a key prefix that ends with "/". S3 directory buckets can only list such prefixes. */
export function assertFolder(folder: string): void {
  assertListPrefix(folder);
  assert(folder.endsWith("/"), `not a folder of object keys: ${JSON.stringify(folder)}`);
}

/** Validates the operator's prefix, and returns it without leading and trailing slashes. "" means no prefix. */
export function checkPrefix(prefix: string): string {
  const trimmed = prefix.replace(/^\/+|\/+$/g, "");
  if (trimmed === "" || (trimmed.length <= MAX_PREFIX_BYTES && KEY_PATTERN.test(trimmed))) return trimmed;
  throw mistake(
    "store-bad-prefix",
    `object.store: the prefix ${JSON.stringify(prefix)} is not usable`,
    "Use letters, digits and ._=+@- in parts separated by single slashes, at most 300 characters.",
  );
}

/** Byte order of ASCII keys. */
export function compareKeys(left: string, right: string): number {
  return left < right ? -1 : left > right ? 1 : 0;
}
