/**
 * Describes the native API of Alibaba OSS for `HttpStore`. The S3-compatible API of OSS is not used, because it has no conditional write.
 * Alibaba documents `x-oss-forbid-overwrite` only for the native API.
 */
import type { Clock } from "../../base/clock.ts";
import { MD5, sumWhole } from "../http/checksums.ts";
import { DeleteLimiter } from "../http/delete-limiter.ts";
import type { BulkDeletion, Dialect, HttpAnswer, Meaning, Verdict } from "../http/dialect.ts";
import type { HttpRequest } from "../http/send-request.ts";
import { MAX_LIST_PAGE } from "../keys.ts";
import type { FolderPage, ObjectInfo } from "../object-store.ts";
import type { OssBucket } from "./oss-bucket.ts";
import type { OssKeys } from "./oss-credentials.ts";
import { OssSigner } from "./oss-signer.ts";
import { findText, listChildren, tryParseDocument } from "./oss-xml.ts";

/**
 * Maps the HTTP status and the error code of an OSS response to their meaning. Throttling is not listed here. It has many error codes, and
 * is recognized by status 429 or 503 alone.
 */
const MEANINGS: ReadonlyMap<string, Meaning> = new Map<string, Meaning>([
  ["409 FileAlreadyExists", "exists"],
  ["409 StaleFile", "store-conflict"],
  ["404 NoSuchKey", "missing"],
  ["404 NoSuchBucket", "store-no-bucket"],
  ["403 InvalidAccessKeyId", "credentials-refused"],
  ["403 SignatureDoesNotMatch", "credentials-refused"],
  ["403 InvalidSecurityToken", "credentials-refused"],
  ["403 AccessKeyIdAndSecurityTokenNotMatch", "credentials-refused"],
  ["403 SecurityTokenExpired", "store-credentials-expired"],
  ["403 RequestTimeTooSkewed", "store-clock-skew"],
  ["400 InvalidDigest", "store-checksum-mismatch"],
  // The body did not arrive in time or in full, so the request was not executed.
  ["400 RequestTimeout", "store-unavailable"],
  ["400 IncompleteBody", "store-unavailable"],
]);

/** The remedies for known errors. The first entry whose pattern matches "CODE: MESSAGE" applies. */
const REMEDIES: readonly (readonly [pattern: RegExp, remedy: string])[] = [
  [/^FileImmutable:/, "Use a bucket without a retention policy, because Weir deletes its own objects."],
  [/^InvalidObjectState:/, "Restore the object, and exclude this prefix from lifecycle rules that move objects to Archive."],
  [
    /^(?:UserDisable|AbnormalBucketOwnerStatus):/,
    "Alibaba Cloud has disabled the account. Check that OSS is activated, and that no payment is overdue.",
  ],
  [/^InDebt(?:Overdue)?:/, "Pay the account's overdue bill."],
  [/^BucketDisable:/, "Alibaba Cloud has disabled the bucket for security reasons. Ask its support."],
  [/^(?:KmsServiceNotEnabled|UbsmsInvalidBid):/, "Activate KMS for the account, or change the bucket's server-side encryption."],
  [/^AccessDenied: .*forbidden by kms/i, "Allow the AccessKey or the RAM role to use the bucket's KMS key."],
  [/^AccessDenied: .*VPC endpoint policy/, "Allow this bucket in the policy of the VPC endpoint."],
  [/^AccessDenied: .*by bucket policy/, "Change the statement of the bucket policy that denies this request."],
  [/^AccessDenied: .*referer policy/, "Allow an empty Referer in the bucket's hotlink protection."],
  [
    /^PublicEndpointForbidden:/,
    "Run the brokers in the bucket's region, and add internal=true to the URL. OSS rejects its public endpoint for this bucket.",
  ],
];

/** This header turns compression off. Otherwise OSS compresses some content types, and then sends no Content-Length. */
const PLAIN = { "accept-encoding": "identity" };

export class OssDialect implements Dialect<OssKeys> {
  readonly hasSuffixRanges = true;
  readonly checksum = MD5;
  readonly remedies = {
    "store-access-denied":
      "Check the AccessKey or the RAM role, and allow it oss:GetObject, oss:PutObject, oss:DeleteObject and oss:ListObjects here.",
    "store-no-credentials":
      "Set ALIBABA_CLOUD_ACCESS_KEY_ID and ALIBABA_CLOUD_ACCESS_KEY_SECRET, or ALIBABA_CLOUD_ECS_METADATA to the name of the instance's RAM role, or use RRSA.",
    "store-unreachable": "Check region and endpoint in the URL. The internal endpoint can be reached only from the bucket's region.",
  };
  readonly askCredentials: () => Promise<OssKeys>;
  readonly describeSource: () => string;
  /** Whether any response has had an object version id, which proves that the bucket has versioning. */
  hasSeenVersion = false;
  readonly #place: OssBucket;
  readonly #signer: OssSigner;
  readonly #limiter: DeleteLimiter;

  constructor(place: OssBucket, askCredentials: () => Promise<OssKeys>, clock: Clock, source = "the given keys") {
    this.describeSource = () => source;
    this.#limiter = new DeleteLimiter(clock);
    this.#place = place;
    this.#signer = new OssSigner(place);
    this.askCredentials = askCredentials;
  }

  describe(prefix: string): string {
    return `oss://${this.#place.bucket}/${prefix} (${this.#place.endpoint})`;
  }

  authorize(request: HttpRequest, keys: OssKeys, wallMs: number): HttpRequest {
    return this.#signer.sign(request, keys, wallMs);
  }

  toWrite(key: string, checksum: string, isCreate: boolean): HttpRequest {
    const guard = isCreate ? { "x-oss-forbid-overwrite": "true" } : {};
    const headers = { "content-type": "application/octet-stream", "content-md5": checksum, ...guard };
    return { method: "PUT", url: this.#signer.toUrl(key), headers };
  }

  /** Without `x-oss-range-behavior: standard`, OSS returns the whole object for a range that ends beyond the object. */
  toGet(key: string): HttpRequest {
    return { method: "GET", url: this.#signer.toUrl(key), headers: { ...PLAIN, "x-oss-range-behavior": "standard" } };
  }

  toHead(key: string): HttpRequest {
    return { method: "HEAD", url: this.#signer.toUrl(key), headers: PLAIN };
  }

  toList(prefix: string, from: string | undefined, token: string | undefined): HttpRequest {
    const start = token === undefined ? { "start-after": from } : { "continuation-token": token };
    return this.toBucketGet({ "list-type": "2", "max-keys": String(MAX_LIST_PAGE), prefix: prefix || undefined, ...start });
  }

  toBucketGet(query: Readonly<Record<string, string | undefined>>): HttpRequest {
    return { method: "GET", url: this.#signer.toUrl("", query), headers: {} };
  }

  toDelete(key: string): HttpRequest {
    return { method: "DELETE", url: this.#signer.toUrl(key), headers: {} };
  }

  /**
   * Builds a DeleteMultipleObjects request. OSS does not report the keys that it failed to delete. So the request turns quiet mode off, and
   * the response lists the deleted keys.
   */
  toDeleteMany(keys: readonly string[]): BulkDeletion {
    const objects = keys.map((key) => `<Object><Key>${Bun.escapeHTML(key)}</Key></Object>`);
    const content = Buffer.from(`<?xml version="1.0" encoding="UTF-8"?><Delete><Quiet>false</Quiet>${objects.join("")}</Delete>`);
    const headers = { "content-type": "application/xml", "content-md5": sumWhole(content, MD5) };
    return {
      request: { method: "POST", url: this.#signer.toUrl("", { delete: "" }), headers },
      content,
      listDeleted: ({ text }) =>
        listChildren(tryParseDocument(text, "DeleteResult"), "Deleted").flatMap((entry) => findText(entry, "Key") ?? []),
    };
  }

  delayDeletion(): number {
    return this.#limiter.takeTurn();
  }

  judge({ operation, status, headers, text }: HttpAnswer): Verdict {
    if (status === 429 || status === 503) this.#limiter.noteThrottled();
    // The response to a HEAD request has no body, so OSS sends the error document in a header.
    const error = tryParseDocument(text || Buffer.from(headers.get("x-oss-err") ?? "", "base64").toString(), "Error");
    const [code, message = "", endpoint] = ["Code", "Message", "Endpoint"].map((name) => findText(error, name));
    if (code === undefined) return operation === "head" && status === 404 ? { meaning: "perhaps-missing" } : {};
    const said = `${code}: ${message} (request ${findText(error, "RequestId") ?? "without id"})`;
    if (endpoint !== undefined || /signing region/i.test(message)) {
      const region = /^oss-([a-z0-9-]+?)(?:-internal)?\./.exec(endpoint ?? "")?.[1];
      return { meaning: "store-wrong-region", said, remedy: region && `Set region=${region} in the URL.` };
    }
    const [, remedy] = REMEDIES.find(([pattern]) => pattern.test(said)) ?? [];
    return { meaning: MEANINGS.get(`${status} ${code}`), said, remedy };
  }

  isFromStore({ headers }: HttpAnswer): boolean {
    this.hasSeenVersion ||= headers.has("x-oss-version-id");
    return headers.has("x-oss-request-id");
  }

  /** Returns the object's Content-MD5. It is undefined for an object that was written by a multipart upload. */
  findChecksum({ headers }: HttpAnswer): string | undefined {
    return headers.get("content-md5") ?? undefined;
  }

  parseHead(answer: HttpAnswer): Omit<ObjectInfo, "key"> | undefined {
    const { headers } = answer;
    return this.isFromStore(answer) ? tryDescribe(headers.get("content-length"), headers.get("last-modified")) : undefined;
  }

  parseListing({ text }: HttpAnswer): FolderPage | undefined {
    const page = tryParseDocument(text, "ListBucketResult");
    const isTruncated = findText(page, "IsTruncated");
    if (isTruncated !== "true" && isTruncated !== "false") return undefined;
    const objects: ObjectInfo[] = [];
    for (const entry of listChildren(page, "Contents")) {
      const [key, info] = [findText(entry, "Key"), tryDescribe(findText(entry, "Size"), findText(entry, "LastModified"))];
      if (key === undefined || info === undefined) return undefined;
      objects.push({ key, ...info });
    }
    return { objects, token: isTruncated === "true" ? (findText(page, "NextContinuationToken") ?? "") : undefined };
  }
}

function tryDescribe(size: string | null | undefined, time: string | null | undefined): Omit<ObjectInfo, "key"> | undefined {
  return /^\d{1,15}$/.test(size ?? "") ? { sizeBytes: Number(size), lastModifiedMs: Date.parse(time ?? "") || 0 } : undefined;
}
