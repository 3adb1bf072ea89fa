/** Parses the settings `wal` (the write-ahead log) and `object.store`. Each is KIND:LOCATION, with options after a question mark. */

import { hasCredentials } from "../base/hide-secrets.ts";
import { findUnknownOption, splitOptions } from "../base/text/place-options.ts";
import type { StoreKind, StorePlace } from "../objectstore/kinds/store-kind.ts";
import { STORE_KINDS } from "../objectstore/kinds/store-kinds.ts";
import type { Config, WalConfig, WalRemoteConfig } from "./config.ts";
import { renderSideBucket, toSideBucket } from "./sdk-only.ts";
import { badValue, parseSize, splitList } from "./values.ts";
import { DEFAULT_WAL_FILE_BYTES } from "./wal-kinds.ts";

/** The minimum WAL size. Below it, not even the largest default batch fits into a quarter of the WAL. */
const SMALLEST_WAL_BYTES = 16 * 1024 ** 2;
/** The size of a WAL file is rounded down to a multiple of this block size. A configured size such as "10GB" may not be one. */
const WAL_FILE_STEP_BYTES = 4096;
const WAL_FORM =
  "block:DEVICE, file:PATH?size=4GiB, bucket:, express:, mirror:DEVICE,auto:, mirror:DEVICE,peer:, mirror:DEVICE,express:, mirror:DEVICE,bucket: or memory:";
const MIRROR_FORM =
  "mirror:LOCAL,REMOTE, where LOCAL is block:DEVICE or file:PATH?size=4GiB, and REMOTE is auto:, peer:, express:, bucket: or the URL of a bucket";
const BUCKET_KINDS = STORE_KINDS.filter(({ scheme }) => scheme.endsWith("//"));
/** The URL schemes of buckets as alternatives of a regular expression, such as "s3|gs". */
const BUCKET_SCHEMES = BUCKET_KINDS.map(({ scheme }) => scheme.slice(0, -"://".length)).join("|");
const BUCKET = new RegExp(`^(?:bucket|${BUCKET_SCHEMES}):`);
/** Splits `mirror:LOCAL,REMOTE` at the last comma that is followed by a kind of remote replica, because LOCAL may contain commas too. */
const MIRROR = new RegExp(`^mirror:(.*),\\s*((?:auto|peer|express|bucket|${BUCKET_SCHEMES}):.*)$`, "s");
const FURTHER_SIDE = new RegExp(`,\\s*(?:(?:auto|peer|express|bucket|s3):\\s*$|(?:${BUCKET_SCHEMES})://)`);

export interface WalSides {
  /**
   * The part of the setting `wal` that names the local device or file, such as "block:/dev/nvme1n1". It is "memory:" if there is none.
   * `splitWal` and `parseWal` take it as input.
   */
  readonly local: string;
  readonly remote: WalRemoteConfig | undefined;
}

/** Splits a value of the setting `wal` into its local device and its remote replica. Throws Trouble "config-bad-value". */
export function parseWalSides(text: string, source: string): WalSides {
  const value = text.trim();
  const fail = (expected: string) => badValue("wal", text, expected, source);
  const parseRemote = (remote: string): WalRemoteConfig => {
    if (remote === "auto:") return { kind: "auto" };
    if (remote.startsWith("auto:")) throw fail("auto: with nothing after the colon");
    if (remote === "peer:") return { kind: "peer" };
    if (remote === "express:") return { kind: "express" };
    if (remote.startsWith("express:")) throw fail("express: with nothing after the colon, because zone.buckets names the buckets");
    if (remote === "bucket:" || remote === "s3:") return { kind: "bucket", store: "" };
    if (remote.startsWith("peer:")) throw fail("peer: with nothing after the colon");
    const place = tryParseBucket(remote, fail);
    if (place === undefined) throw fail(`bucket: alone, or ${listForms(BUCKET_KINDS)}`);
    return { kind: "bucket", ...toSideBucket(remote, place) };
  };
  if (BUCKET.test(value) || value.startsWith("express:")) return { local: "memory:", remote: parseRemote(value) };
  const needsDevice = /^(?:auto|peer):/.exec(value)?.[0];
  if (needsDevice !== undefined)
    throw fail(`mirror:DEVICE,${needsDevice}, because each broker stores other brokers' WAL replicas on its device`);
  if (!value.startsWith("mirror:")) return { local: value, remote: undefined };
  const [, local = "", remote = ""] = MIRROR.exec(value) ?? [];
  if (!/^\s*(block|file):/.test(local)) throw fail(MIRROR_FORM);
  if (FURTHER_SIDE.test(local)) throw fail("a mirror with one remote replica");
  return { local: local.trim(), remote: parseRemote(remote) };
}

/**
 * Formats a value of the setting `wal`, as the inverse of `parseWalSides`. The cluster's bucket has two spellings, "s3:" and "bucket:". The
 * result uses the one in `written`, the operator's original value.
 */
export function renderWalSides({ local, remote }: WalSides, written = "s3:"): string {
  if (remote === undefined) return local;
  const text =
    remote.kind === "bucket" ? renderSideBucket(remote) || (written.trim().endsWith("s3:") ? "s3:" : "bucket:") : `${remote.kind}:`;
  return local === "memory:" ? text : `mirror:${local},${text}`;
}

/**
 * Splits a list of WAL devices into one value for each broker. "block:/dev/a,/dev/b" gives "block:/dev/a" and "block:/dev/b". Any other
 * value is returned as the only element.
 */
export function splitWal(text: string): readonly string[] {
  const value = text.trim();
  const devices = value.startsWith("block:") ? splitList(value.slice("block:".length)) : [];
  return devices.length === 0 ? [value] : devices.map((device) => `block:${device}`);
}

/**
 * Returns whether the local part of `wal` clearly lists several devices, which needs a comma before "/dev/". Any other comma may be part of
 * a single device's name.
 */
export function isDeviceList(local: string): boolean {
  return /^\s*block:.*,\s*\/dev\//.test(local);
}

/** Lists the local devices or files that the setting `wal` names, such as "block:/dev/nvme1n1". The setting must already be validated. */
export function listDevices(config: Pick<Config, "get">): readonly string[] {
  return splitWal(parseWalSides(config.get("wal"), "the configuration").local);
}

/**
 * Parses the part of the setting `wal` that names the local device: `block:`, `file:` or `memory:`. Throws the error "config-bad-value".
 */
export function parseWal(text: string, source: string): WalConfig {
  const value = text.trim();
  const fail = (expected: string) => badValue("wal", text, expected, source);
  if (value === "memory:") return { kind: "memory" };
  const kind = value.slice(0, value.indexOf(":") + 1);
  const place = splitOptions(value.slice(kind.length));
  if (kind === "block:") {
    const option = findUnknownOption(place, []);
    if (option !== undefined) throw fail(`block:DEVICE without options; ${option} is not an option`);
    if (!place.path.startsWith("/")) throw fail("block:DEVICE with an absolute path, such as block:/dev/nvme1n1");
    return { kind: "block", path: place.path };
  }
  if (kind === "file:") {
    const option = findUnknownOption(place, ["size"]);
    if (option !== undefined) throw fail(`file:PATH?size=4GiB; ${option} is not an option`);
    const size = place.options.get("size");
    const sizeBytes = size === undefined ? DEFAULT_WAL_FILE_BYTES : parseSize(size);
    if (place.path === "") throw fail("file:PATH?size=4GiB with a path");
    if (sizeBytes === undefined || sizeBytes < SMALLEST_WAL_BYTES)
      throw fail("file:PATH?size=SIZE with a size of at least 16MiB, such as 4GiB");
    return { kind: "file", path: place.path, sizeBytes: sizeBytes - (sizeBytes % WAL_FILE_STEP_BYTES) };
  }
  throw fail(WAL_FORM);
}

/** Parses the URL of an object store. Throws the error "config-bad-value". */
export function parseObjectStore(text: string, source: string, key = "object.store"): StorePlace {
  const fail = (expected: string) => badValue(key, text, expected, source);
  const place = tryParseStore(text.trim(), STORE_KINDS, fail);
  if (place === undefined) throw fail(listForms(STORE_KINDS));
  return place;
}

/** Parses a store that can hold a WAL replica. For an invalid value it throws the result of `fail`, which gets the expected form. */
export function parseBucket(value: string, fail: (expected: string) => Error): StorePlace {
  const place = tryParseBucket(value, fail);
  if (place === undefined) throw fail(listForms(BUCKET_KINDS));
  return place;
}

/** Returns the bucket that stores a WAL replica. `store` is its URL, or "" for the cluster's bucket, `ofCluster`. */
export function findSideStore(store: string, ofCluster: StorePlace): StorePlace {
  return store === "" ? ofCluster : parseObjectStore(store, "wal");
}

function tryParseBucket(value: string, fail: (expected: string) => Error): StorePlace | undefined {
  const place = tryParseStore(value, BUCKET_KINDS, fail);
  const kind = BUCKET_KINDS.find(({ scheme }) => value.startsWith(scheme));
  kind?.checkShared?.(value.slice(kind.scheme.length), fail);
  return place;
}

/** Parses the URL of an object store. Returns undefined if its scheme belongs to none of `kinds`. */
function tryParseStore(value: string, kinds: readonly StoreKind[], fail: (expected: string) => Error): StorePlace | undefined {
  const kind = kinds.find(({ scheme }) => value.startsWith(scheme));
  const rewritten = kind === undefined ? kinds.map((other) => other.rewrite?.(value)).find(Boolean) : undefined;
  if (rewritten !== undefined) throw fail(rewritten);
  const place = kind?.parse(value.slice(kind.scheme.length), fail, listForms(kinds));
  // Reject credentials in any option, because the metadata log stores the URL exactly as it was written. All values of a repeated option
  // are checked, even the first, which the store's parser ignores.
  const options = new URLSearchParams(value.slice(splitOptions(value).path.length));
  if (place !== undefined && [...options.values()].some(hasCredentials)) throw fail("a URL without a password, a key or a signature");
  return place;
}

function listForms(kinds: readonly StoreKind[]): string {
  return kinds
    .map(({ form }) => form)
    .join(", ")
    .replace(/, ([^,]*)$/, " or $1");
}
