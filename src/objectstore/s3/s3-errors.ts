/**
 * Translates S3 errors into Troubles. The rules that apply to all clouds are in `http/failures.ts`.
 *
 * A 4xx status normally means a mistake that waiting does not correct. The exceptions are recognized by their error code, such as a body
 * that arrived too slowly, a wrong clock or expired credentials.
 */
import { isUntrustedCertificate } from "../../base/tls-options.ts";
import { Trouble } from "../../base/trouble.ts";
import { SourceError } from "../http/credential-source.ts";
import { type CallFailure, classifyEnded, classifyNetworkError, classifyStatus, REDIRECTS } from "../http/failures.ts";
import {
  describeError,
  getGeneralRemedy,
  StoreTrouble,
  type StoreTroubleCode,
  type StoreTroubleContext,
  storeTrouble,
} from "../troubles.ts";
import { isDirectoryBucket, SDK_ONLY } from "./s3-bucket.ts";
import { tryFindS3Cause } from "./s3-causes.ts";
import { UNTRUSTED_STORE_REMEDY } from "./s3-trust.ts";

export interface S3Failure extends CallFailure {
  /** The configured region, or undefined if the AWS default chain decides. */
  readonly region?: string | undefined;
  /** Whether the store is configured to use MD5 checksums instead of CRC32C. */
  readonly isMd5?: boolean;
}

const CODE_BY_S3_NAME: ReadonlyMap<string, StoreTroubleCode> = new Map<string, StoreTroubleCode>([
  ["NoSuchBucket", "store-no-bucket"],
  ["InvalidBucketName", "store-no-bucket"],
  ["RequestTimeTooSkewed", "store-clock-skew"],
  ["RequestInTheFuture", "store-clock-skew"],
  ["RequestExpired", "store-clock-skew"],
  ["ExpiredToken", "store-credentials-expired"],
  ["ExpiredTokenException", "store-credentials-expired"],
  ["TokenRefreshRequired", "store-credentials-expired"],
  ["AccessDenied", "store-access-denied"],
  ["InvalidAccessKeyId", "store-access-denied"],
  ["InvalidToken", "store-access-denied"],
  ["SignatureDoesNotMatch", "store-access-denied"],
  // The S3 server versitygw sends this code, with status 404, for an unknown access key.
  ["XAdminUserNotFound", "store-access-denied"],
  ["BadDigest", "store-checksum-mismatch"],
  ["XAmzContentChecksumMismatch", "store-checksum-mismatch"],
  ["XAmzContentSHA256Mismatch", "store-checksum-mismatch"],
  ["ConditionalRequestConflict", "store-conflict"],
  ["OperationAborted", "store-conflict"],
  ["SlowDown", "store-unavailable"],
  // MinIO sends these two codes.
  ["SlowDownRead", "store-unavailable"],
  ["SlowDownWrite", "store-unavailable"],
  ["ServiceUnavailable", "store-unavailable"],
  ["Throttling", "store-unavailable"],
  ["ThrottlingException", "store-unavailable"],
  ["TooManyRequests", "store-unavailable"],
  ["RequestLimitExceeded", "store-unavailable"],
  ["BandwidthLimitExceeded", "store-unavailable"],
  // Status 400: the body did not arrive in time or in full, so the request was not executed.
  ["RequestTimeout", "store-unavailable"],
  ["IncompleteBody", "store-unavailable"],
]);

/** The error codes that S3 returns when a request is sent to another region than the bucket's. */
const ELSEWHERE: ReadonlySet<string> = new Set([
  "PermanentRedirect",
  "TemporaryRedirect",
  "AuthorizationHeaderMalformed",
  "IllegalLocationConstraintException",
]);

/** The error codes which mean that the credentials are invalid or expired, as opposed to lacking a permission. */
const CREDENTIALS_REFUSED: ReadonlySet<string> = new Set([
  "ExpiredToken",
  "ExpiredTokenException",
  "TokenRefreshRequired",
  "InvalidToken",
  "InvalidAccessKeyId",
  "SignatureDoesNotMatch",
  "XAdminUserNotFound",
]);

export function classifyS3Error(failure: S3Failure): unknown {
  const { error } = failure;
  if (error instanceof Trouble) return error;
  if (error instanceof SourceError) return error.toTrouble(failure, failure.credentialsWorked === true);
  const isCreate = failure.operation === "createOnce";
  if (failure.timedOut || failure.aborted) {
    const code = classifyEnded(failure);
    return code === undefined ? error : make(code, failure);
  }
  const name = error instanceof Error ? error.name : "";
  // The status counts only if the whole response was read. A response that broke off in its body is a broken connection, whatever its
  // status.
  const status = isServiceAnswer(error) ? statusOf(error) : undefined;
  if (name === "Error" && /Region is missing/.test(describeError(error))) return make("store-wrong-region", failure);
  const known = CODE_BY_S3_NAME.get(name);
  const cause = status !== undefined && (status < 500 || status === 501 || status === 507) ? tryFindS3Cause(toSaid(error)) : undefined;
  if (failure.credentialsWorked === true && areCredentialsRefused(error))
    return make("store-credentials-expired", failure, cause && { remedy: cause.remedy });
  if (cause !== undefined) return make(cause.code, failure, { remedy: cause.remedy });
  if (known !== undefined) return make(known, failure);
  if (ELSEWHERE.has(name) || REDIRECTS.has(status)) return classifyElsewhere(failure, name);
  // InternalError is recognized by its name and not by the HTTP status. If it came in the body of a 200 response, the SDK reports status
  // 503, which would wrongly mean that nothing was written.
  if (name === "InternalError") return make(isCreate ? "store-outcome-unknown" : "store-unavailable", failure);
  if (status === undefined) return make(classifyNetworkError(failure), failure);
  if (mayRefuseCrc32c(failure, status)) return make("store-refused", failure, { remedy: MD5_REMEDY });
  return make(status === 409 ? "store-conflict" : classifyStatus(status, isCreate), failure);
}

const toSaid = (error: unknown): string => (error instanceof Error ? `${error.name}: ${error.message}` : "");

const MD5_REMEDY =
  "If the store does not know the CRC32C that Weir sends with each object, add checksum=md5 to the options of its s3:// URL.";

function mayRefuseCrc32c({ operation, error, isMd5 }: S3Failure, status: number): boolean {
  if (isMd5 === true || (status !== 400 && status !== 501)) return false;
  return (
    /checksum|crc32|content-md5/i.test(describeError(error)) || (status === 501 && (operation === "put" || operation === "createOnce"))
  );
}

/**
 * After these errors, Weir's own S3 client does not automatically fall back to the AWS SDK. So the error tells the operator how to force
 * the SDK, with the URL option `sdkOnly`.
 */
const DIRECT_FAILURES: ReadonlySet<string> = new Set<StoreTroubleCode>(["store-outcome-unknown", "store-timeout", "store-unavailable"]);
const DIRECT_REMEDY = `If this goes on, check that the store is up and reachable from here, and run \`weir doctor\`. If only Weir's own S3 client fails, add ${SDK_ONLY}=true to the options of the s3:// URL.`;

/** Adds the advice to try `sdkOnly=true` to a timeout or a similar failure of Weir's own S3 client. Returns any other error unchanged. */
export function adviseOnDirectFailure(error: unknown): unknown {
  if (!(error instanceof StoreTrouble) || !DIRECT_FAILURES.has(error.code)) return error;
  const { code, message, retryable, exitCode, cause } = error;
  // If the error already has specific advice, for example because the credential service is down, that advice is kept.
  if (error.remedy !== getGeneralRemedy(code as StoreTroubleCode)) return error;
  return new StoreTrouble(error.store, { code, message, remedy: DIRECT_REMEDY, retryable, exitCode, cause });
}

/**
 * Converts an error response that Weir's own S3 client has received to an error like those of the SDK. An error in the body of a 2xx
 * response counts as status 500.
 */
export function toServiceError({ status, reason, body }: { status: number; reason: string; body: Uint8Array }): Error {
  const document = Buffer.from(body).toString();
  const read = (element: string) => new RegExp(`<${element}>([^<]{1,1000})</${element}>`).exec(document)?.[1];
  return Object.assign(new Error(read("Message") ?? reason), {
    name: read("Code") ?? "Unknown",
    $fault: status >= 400 && status < 500 ? "client" : "server",
    $metadata: { httpStatusCode: status < 300 ? 500 : status },
    $response: { reason },
  });
}

/** Converts the error that a DeleteObjects response reports for one key to a Trouble. */
export function classifyKeyError(code: string, context: StoreTroubleContext): Trouble {
  const cause = tryFindS3Cause(context.detail);
  if (cause !== undefined) return s3Trouble(cause.code, { ...context, remedy: cause.remedy });
  return s3Trouble(CODE_BY_S3_NAME.get(code) ?? (code === "InternalError" ? "store-unavailable" : "store-refused"), context);
}

function classifyElsewhere(failure: S3Failure, name: string): Trouble {
  const { error } = failure;
  const region = regionIn(error);
  if (region !== undefined) {
    // If the configured region is right, a temporary redirect is retryable. The DNS name of a new bucket may take hours to point to its
    // region.
    if (region === failure.region && name === "TemporaryRedirect") return make("store-unavailable", failure);
    const remedy = `Set region=${region} in object.store, and correct an endpoint that names another region.`;
    return make("store-wrong-region", failure, { said: `the bucket is in ${region}`, remedy });
  }
  // AuthorizationHeaderMalformed usually means a wrong region. If the message mentions no region, the access key is malformed.
  if (name === "AuthorizationHeaderMalformed" && !/region/i.test(describeError(error))) return make("store-access-denied", failure);
  if (ELSEWHERE.has(name)) return make("store-wrong-region", failure);
  return make("store-redirected", failure, { said: `to ${responseHeaders(error).location ?? "nowhere"}` });
}

/** The region that a response names for the bucket: by header, in the error document, or in the endpoint to use instead. */
function regionIn(error: unknown): string | undefined {
  const { Region, Endpoint = "" } = error as { Region?: string; Endpoint?: string };
  return responseHeaders(error)["x-amz-bucket-region"] ?? Region ?? /\bs3[.-](?:dualstack\.)?([a-z0-9-]+)\.amazonaws\./.exec(Endpoint)?.[1];
}

function responseHeaders(error: unknown): Readonly<Record<string, string | undefined>> {
  return (error as { $response?: { headers?: Record<string, string> } }).$response?.headers ?? {};
}

/** Returns whether the server does not know the credentials, or no longer accepts them. Newer ones may be available. */
export function areCredentialsRefused(error: unknown): boolean {
  return error instanceof Error && CREDENTIALS_REFUSED.has(error.name);
}

/** Returns whether the request was denied with status 403, and so was not applied. S3 responds like that to a revoked session too. */
export function isDenied(error: unknown): boolean {
  return isServiceAnswer(error) && statusOf(error) === 403 && CODE_BY_S3_NAME.get((error as Error).name) !== "store-clock-skew";
}

/** Returns whether the error may mean that the S3 Express session has expired. That can also appear as a plain AccessDenied. */
export function isSessionRefused(error: unknown): boolean {
  return areCredentialsRefused(error) || statusOf(error) === 403;
}

/**
 * Returns whether the error of a CreateSession request means that the server does not implement it. NoSuchKey counts too, because such a
 * server may mistake the request for a GET of an object with an empty key.
 */
export function isUnknownRequest(error: unknown): boolean {
  return error instanceof Error && ["NotImplemented", "MethodNotAllowed", "NoSuchKey"].includes(error.name);
}

/** Returns whether the error proves that the object does not exist. NoSuchKey does, because a missing bucket has another error code. */
export function isMissingObject(error: unknown): boolean {
  return error instanceof Error && error.name === "NoSuchKey";
}

/** The key exists already (412 to If-None-Match: *). */
export function isPreconditionFailed(error: unknown): boolean {
  return error instanceof Error && error.name === "PreconditionFailed";
}

/** Cloudflare R2 returns 429 for a second write to a key within a second. */
export function isTooManyRequests(error: unknown): boolean {
  return statusOf(error) === 429;
}

export function isRangeUnsatisfiable(error: unknown): boolean {
  return error instanceof Error && error.name === "InvalidRange";
}

function make(code: StoreTroubleCode, failure: S3Failure, more: { readonly said?: string; readonly remedy?: string } = {}): Trouble {
  const { store, operation, key, error } = failure;
  const { said, remedy = isUntrustedCertificate(error) ? UNTRUSTED_STORE_REMEDY : undefined } = more;
  const status = statusOf(error);
  const answer = status === undefined ? describeError(error) : `HTTP ${status} ${describeAnswer(error)}`;
  const detail = said === undefined ? answer : `${said} (${answer})`;
  return s3Trouble(code, { store, operation, key, detail, cause: error, remedy });
}

/** Creates a store Trouble whose remedy names the credentials and permissions of AWS. */
export function s3Trouble(code: StoreTroubleCode, context: StoreTroubleContext): Trouble {
  const remedy = context.remedy ?? (code === "store-access-denied" ? adviseOnDenial(context) : undefined);
  return storeTrouble(code, { ...context, remedy });
}

function adviseOnDenial({ store, operation, detail, cause }: StoreTroubleContext): string {
  const check = "Check the credentials (AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, ...)";
  if (areCredentialsRefused(cause)) return `${check}. The store does not accept them, whatever their permissions are.`;
  if (/\bkms:/.test(detail)) return "Grant kms:GenerateDataKey and kms:Decrypt on the bucket's KMS key.";
  const bucket = /^s3:\/\/([^/ ]*)/.exec(store)?.[1] ?? "";
  if (isDirectoryBucket(bucket))
    return `${check}, and grant them s3express:CreateSession on this bucket. Actions of s3: do not apply to it.`;
  if (bucket.endsWith("--table-s3")) return `${check}, and grant them s3tables:GetTableData and s3tables:PutTableData on the table.`;
  return `${check}, and grant them ${PERMISSIONS[operation] ?? READ_PERMISSIONS}.`;
}

const READ_PERMISSIONS = "s3:GetObject here, and s3:ListBucket on the bucket, without which a missing object is denied too";
const PERMISSIONS: Readonly<Record<string, string>> = {
  put: "s3:PutObject here",
  createOnce: "s3:PutObject here",
  delete: "s3:DeleteObject here",
  list: "s3:ListBucket on the bucket",
};

/**
 * Describes an error response. A proxy's response has no S3 error document, so the SDK names it "Unknown". Its HTTP reason phrase is used
 * instead.
 */
function describeAnswer(error: unknown): string {
  const reason = (error as { $response?: { reason?: string } }).$response?.reason;
  return error instanceof Error && error.name === "Unknown" && reason ? reason : describeError(error);
}

function statusOf(error: unknown): number | undefined {
  const metadata = (error as { $metadata?: { httpStatusCode?: number } } | null)?.$metadata;
  return metadata?.httpStatusCode;
}

/** Returns whether the SDK made this error from a complete error response of the server. */
function isServiceAnswer(error: unknown): boolean {
  return typeof error === "object" && error !== null && "$fault" in error;
}
