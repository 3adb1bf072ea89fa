/** Parses `oss://` URLs, which name a bucket of Alibaba OSS. This is the only file of this folder that is loaded at every start. */
import { findUnknownOption, splitOptions } from "../../base/text/place-options.ts";

export interface OssBucket {
  readonly bucket: string;
  readonly prefix: string;
  /** The region's id, such as cn-hangzhou. It is a part of each request's signature. */
  readonly region: string;
  /** Scheme, host and port, without the bucket. */
  readonly endpoint: string;
}

const WITHOUT_SECRETS = "without credentials; they come from ALIBABA_CLOUD_ACCESS_KEY_ID and the like";
/** Matches a region's public, internal and dual-stack host names. */
const REGIONAL_HOST = /^(?:oss-([a-z]{2,3}-[a-z0-9-]+?)(?:-internal)?|([a-z]{2,3}-[a-z0-9-]+)\.oss)\.aliyuncs\.com$/;

/**
 * Parses the text after `oss://`, and throws `fail(expected)` if it is invalid. It also accepts Hadoop's form BUCKET.ENDPOINT, an endpoint
 * without a scheme, and a region that begins with "oss-".
 */
export function parseOssBucket(rest: string, fail: (expected: string) => Error, form: string): OssBucket {
  if (/^[^?]*:[^?]*@|^[^/?]*@/.test(rest)) throw fail(`${form}, ${WITHOUT_SECRETS}`);
  const place = splitOptions(rest);
  const unknown = findUnknownOption(place, ["region", "internal", "endpoint"]);
  if (unknown !== undefined) {
    if (/key|secret|token|signature|credential/i.test(unknown)) throw fail(`${form}, ${WITHOUT_SECRETS}`);
    throw fail(`${form}; ${/^[\w.-]+$/.test(unknown) ? unknown : "this"} is not an option`);
  }
  const [, bucket = "", host, path = ""] = /^([^./]*)(?:\.([^/]*))?(?:\/(.*))?$/s.exec(place.path) ?? [];
  if (!/^[a-z0-9][a-z0-9-]{1,61}[a-z0-9]$/.test(bucket) || host?.endsWith(".aliyuncs.com") === false) {
    throw fail(`${form}, with a bucket name of 3 to 63 lower-case letters, digits and dashes`);
  }
  const prefix = path.replace(/\/+$/, "");
  if (prefix !== "" && prefix.split("/").includes("")) throw fail(`${form}, with a prefix that has no empty part`);
  const { region, internal, endpoint } = Object.fromEntries(place.options);
  if ([host, internal, endpoint].filter((each) => each !== undefined).length > 1)
    throw fail(`${form}, with either internal or an endpoint`);
  if (internal !== undefined && internal !== "true" && internal !== "false") throw fail(`${form}, with internal true or false`);
  const server = chooseOssServer(bucket, { region, endpoint: host ?? endpoint, isInternal: internal === "true" }, (expected) =>
    fail(`${form}, with ${expected}`),
  );
  return { bucket, prefix, ...server };
}

interface NamedServer {
  readonly region: string | undefined;
  readonly endpoint: string | undefined;
  readonly isInternal?: boolean;
}

/** Returns the region and the endpoint, and derives either from the other if it is missing. On an error it throws `fail(expected)`. */
export function chooseOssServer(
  bucket: string,
  named: NamedServer,
  fail: (expected: string) => Error,
): Omit<OssBucket, "bucket" | "prefix"> {
  const url = named.endpoint === undefined ? undefined : parseEndpoint(bucket, named.endpoint, fail);
  const ofHost = url && findOssRegion(url.origin);
  const region = named.region?.replace(/^oss-/, "") ?? ofHost;
  if (region === undefined || !/^[a-z]{2,3}(?:-[a-z0-9]{1,20}){1,4}$/.test(region) || region.endsWith("-internal")) {
    throw fail("the id of the bucket's region, such as region=cn-hangzhou");
  }
  if (ofHost !== undefined && ofHost !== region) throw fail(`the region of its endpoint, which is ${ofHost}`);
  return { region, endpoint: url?.origin ?? `https://oss-${region}${named.isInternal === true ? "-internal" : ""}.aliyuncs.com` };
}

function parseEndpoint(bucket: string, text: string, fail: (expected: string) => Error): URL {
  const url = URL.parse(text.includes("://") ? text : `https://${text}`);
  if (url === null || !/^https?:$/.test(url.protocol) || url.href !== `${url.origin}/`) {
    throw fail("an endpoint such as https://HOST, without a password, a path or parameters");
  }
  if (url.hostname.endsWith(".oss-dls.aliyuncs.com")) throw fail("an endpoint of OSS, because OSS-HDFS has another protocol");
  // Alibaba's console also shows the endpoint as BUCKET.ENDPOINT. That form is accepted, and the bucket's name is removed.
  const withoutBucket = url.hostname.slice(bucket.length + 1);
  if (url.hostname.startsWith(`${bucket}.`) && REGIONAL_HOST.test(withoutBucket)) url.hostname = withoutBucket;
  return url;
}

/** Returns undefined if `endpoint` is not one of Alibaba's regional endpoints. */
export function findOssRegion(endpoint: string): string | undefined {
  const match = REGIONAL_HOST.exec(URL.parse(endpoint)?.hostname ?? "");
  return match?.[1] ?? match?.[2];
}

/**
 * Returns whether the bucket's name goes into the URL's path instead of its host name. The real OSS rejects that, so it is done only for IP
 * addresses and localhost, which cannot have a subdomain.
 */
export const isPathStyle = (endpoint: string): boolean => /^(?:[\d.]+|\[.*\]|localhost)$/.test(new URL(endpoint).hostname);

/** Returns the URL to which a slash and an object's name are appended. */
export function getBucketUrl({ bucket, endpoint }: OssBucket): string {
  return isPathStyle(endpoint) ? `${endpoint}/${bucket}` : endpoint.replace("://", `://${bucket}.`);
}
