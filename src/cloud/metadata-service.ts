/** The interface for requests to the cloud's instance metadata service. `system-metadata-service.ts` is the production implementation. */
import type { Clock } from "../base/clock.ts";
import { isObject, type JsonObject, tryParseJson } from "../base/text/json.ts";
import { Trouble } from "../base/trouble.ts";

export interface MetadataRequest {
  readonly method?: "PUT";
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  /** The timeout of the request. The default is METADATA_TIMEOUT_MS. */
  readonly timeoutMs?: number;
}

export interface MetadataAnswer {
  readonly path: string;
  readonly status: number;
  readonly text: string;
  /** The Date header of the response. */
  readonly date?: string | undefined;
}

/** Sends one request to the metadata service. Rejects with the error "cloud-timeout", "cloud-unreachable" or "cloud-bad-answer". */
export type AskMetadata = (request: MetadataRequest) => Promise<MetadataAnswer>;

const CLOCKS_AGREE_MS = 3_000;
/**
 * A spot interruption notice is ignored once its termination time is this far in the past. A machine that still runs then was not
 * terminated after all, or has been started again.
 */
export const STALE_MS = 10 * 60_000;
export const METADATA_TIMEOUT_MS = 2_000;
export const METADATA_REMEDY = "check `cloud` and `cloud.metadata.url`, or set cloud=none";

/** Returns the error for an invalid response. It does not quote the body, which may be a token or the page of some other server. */
export function badAnswer(path: string, what: string): Trouble {
  const message = `the metadata service has responded to ${path} with ${what}`;
  return new Trouble({ code: "cloud-bad-answer", message, remedy: METADATA_REMEDY, retryable: true });
}

/** Returns the trimmed body of a response. Throws unless the status is 200. */
export function getText({ path, status, text }: MetadataAnswer): string {
  if (status !== 200) throw badAnswer(path, `status ${status}`);
  return text.trim();
}

/** Throws unless the status is 200, and the body is a JSON object. */
export function parseObject(answer: MetadataAnswer): JsonObject {
  const value = tryParseJson(getText(answer));
  if (isObject(value)) return value;
  throw badAnswer(answer.path, "something that is not a JSON object");
}

/** Throws unless `text` looks like the name of a zone. */
export function getZone({ path }: MetadataAnswer, text: string): string {
  if (text.length <= 63 && /^[a-z][a-z0-9]*(-[a-z0-9]+)+$/.test(text)) return text;
  throw badAnswer(path, "something that is not the name of a zone");
}

/**
 * Parses an ISO 8601 or HTTP date in UTC, and returns it in ms since the epoch. Throws for any other text. `Date.parse` alone would accept
 * almost any text with a number.
 */
export function parseTime({ path }: MetadataAnswer, value: unknown): number {
  const wallMs = typeof value === "string" && /\d\d:\d\d:\d\d(\.\d+)?(Z| GMT)$/.test(value) ? Date.parse(value) : Number.NaN;
  if (Number.isNaN(wallMs)) throw badAnswer(path, "a notice without a valid time");
  return wallMs;
}

/**
 * Returns the current time for comparing with the times in a response of the metadata service. That is normally this machine's wall clock,
 * which is more precise. If the response's Date header differs from it by more than 3 s, the header's time is returned.
 */
export function getNowMs({ date = "" }: MetadataAnswer, clock: Pick<Clock, "wallMs">): number {
  const [dateMs, wallMs] = [Date.parse(date), clock.wallMs()];
  return Math.abs(dateMs - wallMs) > CLOCKS_AGREE_MS ? dateMs : wallMs;
}
