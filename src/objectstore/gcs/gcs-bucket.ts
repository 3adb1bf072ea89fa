/** Parses `gs://` URLs, which name a bucket of Google Cloud Storage. This file is loaded at every start, whichever store is configured. */
import { findUnknownOption, splitOptions } from "../../base/text/place-options.ts";

export interface GcsBucket {
  readonly bucket: string;
  readonly prefix: string;
  /** The endpoint's URL without a trailing slash, or undefined for Google's public service. */
  readonly endpoint: string | undefined;
  /** The project that pays for requests to a bucket with Requester Pays. */
  readonly userProject: string | undefined;
}

export const GCS_ENDPOINT = "https://storage.googleapis.com";
export const GCS_FORM = "gs://BUCKET/PREFIX";

const NO_SECRETS = "they come from GOOGLE_APPLICATION_CREDENTIALS or from the service account of the machine or pod";
const SECRET_OPTION = /key|token|secret|signature|credential|passw|^x-goog-|^GoogleAccessId$/i;

/** Parses the text after `gs://`, and throws `fail(expected)` if it is invalid. It implements `StoreKind.parse`. */
export function parseGcsBucket(rest: string, fail: (expected: string) => Error): GcsBucket {
  const refuse = (detail: string): Error => fail(`${GCS_FORM}${detail}`);
  if (/^[^/?]*@|^[^/]*:.*@/.test(rest)) throw refuse(`, without credentials; ${NO_SECRETS}`);
  const place = splitOptions(rest);
  const option = findUnknownOption(place, ["endpoint", "userProject"]);
  if (option !== undefined) throw refuse(explainOption(option));
  const [bucket = "", ...parts] = place.path.replace(/\/+$/, "").split("/");
  if (/^storage\.(?:googleapis|cloud\.google)\.com$/.test(bucket)) throw refuse(`, without the host name ${bucket}`);
  if (!isBucketName(bucket)) throw refuse(", with a bucket name of 3 to 63 lower-case letters, digits, dots, dashes and underscores");
  if (parts.includes("")) throw refuse(", with a prefix that has no empty part");
  const userProject = place.options.get("userProject");
  if (userProject !== undefined && !isProject(userProject)) throw refuse("?userProject=PROJECT, with the id or the number of a project");
  const text = place.options.get("endpoint");
  if (text?.includes("@") === true) throw refuse(`?endpoint=URL, without credentials in the endpoint; ${NO_SECRETS}`);
  const endpoint = text === undefined ? GCS_ENDPOINT : tryParseEndpoint(text);
  if (endpoint === undefined) throw refuse("?endpoint=URL, with an endpoint that begins with https:// or http:// and has no parameters");
  return { bucket, prefix: parts.join("/"), endpoint: endpoint === GCS_ENDPOINT ? undefined : endpoint, userProject };
}

/**
 * Returns the endpoint's URL, or undefined if it is invalid. A trailing `/storage/v1` is removed. People write it because some of Google's
 * libraries expect it.
 */
export function tryParseEndpoint(text: string): string | undefined {
  const url = URL.parse(text);
  if (url === null || !/^https?:$/.test(url.protocol) || url.href !== url.origin + url.pathname) return undefined;
  return url.href.replace(/(?:\/storage\/v1)?\/*$/, "");
}

/** Returns whether `name` is a valid bucket name. A name with dots may exceed 63 characters, but each part between dots may not. */
export function isBucketName(name: string): boolean {
  return /^[a-z0-9][a-z0-9._-]{1,220}[a-z0-9]$/.test(name) && name.split(".").every((part) => part !== "" && part.length <= 63);
}

export const isProject = (text: string): boolean => /^[a-z0-9][a-z0-9.:-]{0,99}$/.test(text);

/**
 * Returns whether the endpoint has no TLS. Such an endpoint is taken to be an emulator of Cloud Storage, because Google's endpoints have
 * TLS.
 */
export const isPlainHttp = ({ endpoint }: Pick<GcsBucket, "endpoint">): boolean => endpoint?.startsWith("http:") === true;

function explainOption(option: string): string {
  if (SECRET_OPTION.test(option)) return `, without credentials; ${NO_SECRETS}`;
  if (/^(?:region|location|project(?:_?id)?|pathStyle)$/i.test(option))
    return `, without ${option}, because the name alone finds the bucket`;
  return `; ${/^[\w.-]+$/.test(option) ? option : "this"} is not an option, only endpoint and userProject are`;
}
