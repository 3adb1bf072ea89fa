/** Parses `s3://` URLs. This file must not load the AWS SDK. */
import { findUnknownOption, splitOptions } from "../../base/text/place-options.ts";
import { HEADER_OPTIONS, type HeaderOptions, parseHeaderOptions } from "./s3-header-options.ts";

export interface S3Bucket {
  readonly bucket: string;
  readonly prefix: string;
  readonly region: string | undefined;
  readonly endpoint: string | undefined;
  readonly pathStyle: boolean;
  /** The checksum that writes carry. The default is MD5 for Cloudflare R2, and otherwise CRC32C. */
  readonly checksum?: "crc32c" | "md5" | undefined;
  /** The URL's `sdkOnly` option. If it is true, every request goes through the AWS SDK. */
  readonly sdkOnly?: boolean | undefined;
  readonly headerOptions?: HeaderOptions | undefined;
}

/**
 * The name of the `s3://` URL option that sends all requests through the AWS SDK instead of Weir's own S3 client. It affects only the
 * process that has it. Two URLs that differ only in this option name the same bucket.
 */
export const SDK_ONLY = "sdkOnly";

/** Parses the text after `s3://`, and throws `fail(expected)` if it is invalid. It implements `StoreKind.parse`. */
export function parseS3Bucket(rest: string, fail: (expected: string) => Error, form: string): S3Bucket {
  if (/^[^/]*:.*@/.test(rest)) throw fail(`${form}, without credentials; they come from the AWS default chain`);
  const place = splitOptions(rest);
  const option = findUnknownOption(place, ["region", "endpoint", "pathStyle", "checksum", SDK_ONLY, ...HEADER_OPTIONS]);
  if (option !== undefined) throw fail(`${form}; ${/^[\w.-]+$/.test(option) ? option : "this"} is not an option`);
  const slash = place.path.indexOf("/");
  const bucket = slash < 0 ? place.path : place.path.slice(0, slash);
  const prefix = slash < 0 ? "" : place.path.slice(slash + 1).replace(/\/+$/, "");
  if (!/^[A-Za-z0-9][A-Za-z0-9._-]{1,62}$/.test(bucket))
    throw fail(`${form}, with a bucket name of 2 to 63 letters, digits, dots and dashes`);
  if (prefix !== "" && prefix.split("/").includes("")) throw fail(`${form}, with a prefix that has no empty part`);
  const endpoint = place.options.get("endpoint");
  if (endpoint !== undefined && !/^https?:\/\/[^/]+/.test(endpoint))
    throw fail(`${form}, with an endpoint that begins with http:// or https://`);
  if (endpoint?.includes("@") === true) throw fail(`${form}, without credentials in the endpoint; they come from the AWS default chain`);
  const pathStyle = place.options.get("pathStyle") ?? "false";
  if (pathStyle !== "true" && pathStyle !== "false") throw fail(`${form}, with pathStyle true or false`);
  const checksum = place.options.get("checksum");
  if (checksum !== undefined && checksum !== "crc32c" && checksum !== "md5") throw fail(`${form}, with checksum crc32c or md5`);
  if (checksum === "md5" && isDirectoryBucket(bucket)) throw fail(`${form}, without checksum=md5, which a directory bucket does not take`);
  const choice = place.options.get(SDK_ONLY);
  if (choice !== undefined && choice !== "true" && choice !== "false") throw fail(`${form}, with ${SDK_ONLY} true or false`);
  const sdkOnly = choice === undefined ? undefined : choice === "true";
  const headerOptions = parseHeaderOptions(place.options, isDirectoryBucket(bucket), (expected) => fail(`${form}, ${expected}`));
  const region = place.options.get("region");
  return { bucket, prefix, region, endpoint, pathStyle: pathStyle === "true", checksum, sdkOnly, headerOptions };
}

export function isCloudflareR2(endpoint: string | undefined): boolean {
  return URL.parse(endpoint ?? "")?.hostname.endsWith(".r2.cloudflarestorage.com") === true;
}

/**
 * Recognizes a directory bucket (S3 Express One Zone) or its access point by the name. AWS reserves the endings `--x-s3` and `--xa-s3` for
 * them.
 */
export function isDirectoryBucket(bucket: string): boolean {
  return /--xa?-s3$/.test(bucket);
}
