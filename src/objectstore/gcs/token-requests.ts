/** Helpers for all requests to Google's token services: time and size limits, and the removal of secrets from messages. */
import { sendHttp } from "../../base/system/system-web.ts";
import { escapeControls } from "../../base/trouble.ts";

export interface GoogleToken {
  readonly token: string;
  /** The access token's remaining lifetime. It is a duration and not an expiry time, so a wrong wall clock does not matter. */
  readonly lifetimeMs: number;
}

const TIMEOUT_MS = 8_000;
const MAX_ANSWER_BYTES = 65_536;

/** One request to a token service. Rejects when there is no response. */
export async function sendForToken(url: string, method: string, headers: Readonly<Record<string, string>>, text = "") {
  const limits = { timeoutMs: TIMEOUT_MS, maxAnswerBytes: MAX_ANSWER_BYTES };
  const { status, body } = await sendHttp({ url, method, headers, body: Buffer.from(text), tls: undefined, ...limits });
  return { status, text: new TextDecoder().decode(body) };
}

/**
 * Returns whether a token is valid in an HTTP header. Tokens are checked before they are used, because the runtime's error for an invalid
 * header would quote the secret.
 */
export const isToken = (value: unknown): value is string => typeof value === "string" && /^[!-~]+$/.test(value);

/**
 * Formats a token service's error message as one line. Words that look like tokens or keys are hidden, because the service may echo the
 * secrets that it was sent.
 */
export function quoteService(text: string): string {
  const hidden = text.replace(/\b(?:ya29\.|1\/\/|eyJ)[\w./+=-]+|[\w+=-]{64,}/g, "[hidden]");
  return escapeControls(hidden.replace(/\s+/g, " ").trim().slice(0, 400));
}
