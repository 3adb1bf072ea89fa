/** The interfaces for HTTP requests to other servers, such as token issuers and schema registries. `system-web.ts` implements them. */
import type { ClientTls } from "./transport.ts";

export interface WebRequest {
  /** `https:`, `http:` or `file:`. */
  readonly url: string;
  /** Sent as a form by POST; undefined: GET. */
  readonly form?: Readonly<Record<string, string>>;
  readonly headers?: Readonly<Record<string, string>>;
  /** Certificate authorities that the server's certificate must be from, as PEM; undefined: the public ones. */
  readonly ca?: string | undefined;
}

/** Returns the body. Rejects with an Error when there is no response in time, or another status than 200. */
export type AskWeb = (request: WebRequest) => Promise<string>;

/**
 * The timeout of an HTTP request to another server, such as a token issuer. A client's authentication may wait for the response, and must
 * finish within 10 s.
 */
export const WEB_TIMEOUT_MS = 5_000;

export interface HttpRequest {
  /** `https:` or `http:`. */
  readonly url: string;
  readonly method: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Uint8Array;
  /** Undefined: the public certificate authorities. */
  readonly tls: ClientTls | undefined;
  readonly timeoutMs: number;
  readonly maxAnswerBytes: number;
}

/** Returns the error message with which `SendHttp` rejects a response that is larger than `maxAnswerBytes`. */
export const describeLongAnswer = (maxAnswerBytes: number): string => `the response has more than ${maxAnswerBytes} bytes`;

/** Returns any status, and follows no redirect. Rejects with an Error when there is no whole response in time. */
export type SendHttp = (request: HttpRequest) => Promise<{ readonly status: number; readonly body: Uint8Array }>;
