/**
 * Classifies timeouts, network errors and HTTP statuses of object store requests, for all clouds.
 *
 * What matters most is whether a failed `createOnce` may have been applied. Certainly not: the request was rejected before it was executed
 * (4xx, 503, connection refused, name not found) or never sent. Everything else (500, a broken connection, a timeout) is unknown.
 */
import { describeError, type StoreTroubleCode } from "../troubles.ts";

export interface CallFailure {
  /** The store's description. */
  readonly store: string;
  readonly operation: string;
  readonly key: string;
  readonly error: unknown;
  /** A request with these credentials has succeeded before: rejected now, they were rotated or have expired. */
  readonly credentialsWorked?: boolean;
  /** False when the call ended before its request went out. */
  readonly sent: boolean;
  readonly timedOut: boolean;
  readonly aborted: boolean;
}

/** The source of credentials is busy or down. It has not rejected them. */
export class SourceDown extends Error {}

export const REDIRECTS: ReadonlySet<number | undefined> = new Set([301, 302, 307, 308]);

/** Failures before any byte of the request was sent: of the name, the connection, and the TLS handshake. */
const NEVER_SENT =
  /ConnectionRefused|ECONNREFUSED|ENOTFOUND|EAI_AGAIN|FailedToOpenSocket|DNS|Unable to connect|certificate|CERT_|_CERT|TLS handshake failed/i;

/** For a call that timed out or was given up. Undefined: the caller gets its own reason back. */
export function classifyEnded({ operation, sent, timedOut }: CallFailure): StoreTroubleCode | undefined {
  if (operation === "createOnce" && sent) return "store-outcome-unknown";
  return timedOut ? "store-timeout" : undefined;
}

/** For a request that got no whole response. */
export function classifyNetworkError({ operation, error }: CallFailure): StoreTroubleCode {
  const { code } = (error ?? {}) as { code?: unknown };
  // The runtime's message may quote the URL, and a bucket or a key may have any name.
  const text = describeError(error).replace(/https?:\/\/\S+/g, "");
  if (NEVER_SENT.test(`${typeof code === "string" ? code : ""} ${text}`)) return "store-unreachable";
  return operation === "createOnce" ? "store-outcome-unknown" : "store-unavailable";
}

/** For a rejection that the vendor's own codes do not explain. */
export function classifyStatus(status: number, isCreate: boolean): StoreTroubleCode {
  if (status === 401 || status === 403) return "store-access-denied";
  if (status === 416) return "store-object-short";
  if (status === 429 || status === 503) return "store-unavailable";
  if (status === 507) return "store-full";
  if (status === 408 || (status >= 500 && status !== 501)) return isCreate ? "store-outcome-unknown" : "store-unavailable";
  return "store-refused";
}
