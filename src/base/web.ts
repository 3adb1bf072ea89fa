/** Requests to web servers of others: where the keys for tokens come from, and a client's tokens. `system-web.ts` is the real one. */

export interface WebRequest {
  /** `https:`, `http:` or `file:`. */
  readonly url: string;
  /** Sent as a form by POST; undefined: GET. */
  readonly form?: Readonly<Record<string, string>>;
  readonly headers?: Readonly<Record<string, string>>;
  /** Certificate authorities that the server's certificate must be from, as PEM; undefined: the public ones. */
  readonly ca?: string | undefined;
}

/** Answers the body. Rejects with an Error when there is no answer in time, or another status than 200. */
export type AskWeb = (request: WebRequest) => Promise<string>;

/** A login waits for an answer, and must end within 10 s. */
export const WEB_TIMEOUT_MS = 5_000;
