/** The interfaces for HTTP requests to other servers, such as token issuers and schema registries. `system-web.ts` implements them. */
import type { ClientTls } from "./transport.ts";

export interface WebRequest {
  /** The URL to request. Its scheme is `https:`, `http:` or `file:`. */
  readonly url: string;
  /** The fields to POST as a form. Without them, the request is a GET. */
  readonly form?: Readonly<Record<string, string>>;
  readonly headers?: Readonly<Record<string, string>>;
  /** The certificate authorities to trust for the server's certificate, as PEM. If undefined, the public ones are trusted. */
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
  /** The URL to request. Its scheme is `https:` or `http:`. */
  readonly url: string;
  readonly method: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Uint8Array;
  /** The TLS settings. If undefined, the public certificate authorities are trusted. */
  readonly tls: ClientTls | undefined;
  readonly timeoutMs: number;
  readonly maxAnswerBytes: number;
}

/** Returns the error message with which `SendHttp` rejects a response that is larger than `maxAnswerBytes`. */
export const describeLongAnswer = (maxAnswerBytes: number): string => `the response has more than ${maxAnswerBytes} bytes`;

/**
 * Sends an HTTP request, and resolves with the response whatever its status. It follows no redirect. Rejects with an Error if the complete
 * response does not arrive in time.
 */
export type SendHttp = (request: HttpRequest) => Promise<{ readonly status: number; readonly body: Uint8Array }>;
