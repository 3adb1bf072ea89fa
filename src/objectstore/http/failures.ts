/**
 * Classifies timeouts, network errors and HTTP statuses of object store requests, for all clouds.
 *
 * What matters most is whether a failed `createOnce` may have been applied. It was not applied if the request was never sent, or was
 * rejected before it was executed (4xx, 503, connection refused, name not found). After any other failure (500, a broken connection, a
 * timeout), the outcome is unknown.
 */
import { describeError, type StoreTroubleCode } from "../troubles.ts";

export interface CallFailure {
  /** The store's name for messages, such as "s3://bucket/prefix". */
  readonly store: string;
  readonly operation: string;
  readonly key: string;
  readonly error: unknown;
  /** Whether a request with these credentials has succeeded before. If such credentials are rejected, they were rotated or have expired. */
  readonly credentialsWorked?: boolean;
  /** False when the call ended before its request went out. */
  readonly sent: boolean;
  readonly timedOut: boolean;
  readonly aborted: boolean;
}

export const REDIRECTS: ReadonlySet<number | undefined> = new Set([301, 302, 307, 308]);

/** Matches errors that occur before any byte of the request is sent: in the DNS lookup, the connection setup or the TLS handshake. */
const NEVER_SENT =
  /ConnectionRefused|ECONNREFUSED|ENOTFOUND|EAI_AGAIN|FailedToOpenSocket|DNS|Unable to connect|certificate|CERT_|_CERT|TLS handshake failed/i;

/**
 * Classifies a call that timed out or was aborted. Returns undefined if the call should simply fail with the reason of its abort signal.
 */
export function classifyEnded({ operation, sent, timedOut }: CallFailure): StoreTroubleCode | undefined {
  if (operation === "createOnce" && sent) return "store-outcome-unknown";
  return timedOut ? "store-timeout" : undefined;
}

/** Classifies a request that got no complete response. */
export function classifyNetworkError({ operation, error }: CallFailure): StoreTroubleCode {
  const { code } = (error ?? {}) as { code?: unknown };
  // URLs are removed before the message is searched for connection errors (`NEVER_SENT`). Otherwise a bucket or a key with a name like
  // "certificate" would match.
  const text = describeError(error).replace(/https?:\/\/\S+/g, "");
  if (NEVER_SENT.test(`${typeof code === "string" ? code : ""} ${text}`)) return "store-unreachable";
  return operation === "createOnce" ? "store-outcome-unknown" : "store-unavailable";
}

/** Classifies an error response that the vendor's own codes do not explain. */
export function classifyStatus(status: number, isCreate: boolean): StoreTroubleCode {
  if (status === 401 || status === 403) return "store-access-denied";
  if (status === 416) return "store-object-short";
  if (status === 429 || status === 503) return "store-unavailable";
  if (status === 507) return "store-full";
  if (status === 408 || (status >= 500 && status !== 501)) return isCreate ? "store-outcome-unknown" : "store-unavailable";
  return "store-refused";
}
