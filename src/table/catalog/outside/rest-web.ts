/**
 * Sends one HTTP request to an external Iceberg catalog or to its token endpoint, and creates the errors of such requests. All these errors
 * are retryable, because a table must continue when an operator has corrected the credentials or a permission. A response may echo the
 * request, so the request's secrets are removed from error messages.
 */
import type { Jobs } from "../../../base/jobs.ts";
import { isObject, type JsonObject } from "../../../base/text/json.ts";
import { isUntrustedCertificate } from "../../../base/tls-options.ts";
import { escapeControls, messageOf, Trouble } from "../../../base/trouble.ts";
import { describeLongAnswer, type HttpRequest, type SendHttp } from "../../../base/web.ts";
import type { RequestLimiter } from "../../files/request-limiter.ts";
import { parseLongAnswer } from "../../iceberg/json-job.ts";

export interface WebParts {
  readonly sendHttp: SendHttp;
  readonly permits: RequestLimiter;
  readonly jobs: Pick<Jobs, "start">;
}

export type RestRequest = Pick<HttpRequest, "url" | "method" | "headers" | "body">;

export interface SignedRequest extends RestRequest {
  readonly secrets: readonly string[];
  /** The certificate authorities to trust for this request, as PEM text. If it is undefined, the runtime's default ones are used. */
  readonly ca?: string | undefined;
}

export interface RestAnswer {
  readonly status: number;
  /** The body is undefined if it is not a JSON object, such as the error page of a proxy. */
  readonly body: JsonObject | undefined;
  /** The type and message of an error. They are "" if the response has none. */
  readonly errorType: string;
  readonly errorMessage: string;
  /** A one-line summary for error messages: the request's method and URL, and the response's status and error. */
  readonly description: string;
}

export const REQUEST_TIMEOUT_MS = 30_000;
const MAX_QUOTED_LENGTH = 400;

export function catalogTrouble(code: "unavailable" | "login-refused" | "refused", message: string, remedy: string): Trouble {
  return new Trouble({ code: `table-catalog-${code}`, message, remedy, retryable: true });
}

/**
 * Sends one request, and resolves with the response whatever its status. `setting` is the name of the setting that the URL came from, for
 * error messages.
 */
export async function sendRest(web: WebParts, request: SignedRequest, setting: string, maxAnswerBytes: number): Promise<RestAnswer> {
  const { secrets, ca, ...sent } = request;
  const subject = `${sent.method} ${sent.url}`;
  const tls = ca === undefined ? undefined : { ca, verify: "host" as const };
  const { status, body: bytes } = await web.permits.run(() =>
    web.sendHttp({ ...sent, tls, timeoutMs: REQUEST_TIMEOUT_MS, maxAnswerBytes }).catch((error: unknown) => {
      if (messageOf(error) === describeLongAnswer(maxAnswerBytes)) {
        const remedy = "If it is a table's metadata, expire the table's old snapshots in the catalog. The table then continues.";
        throw catalogTrouble("refused", `${subject} has failed: ${messageOf(error)}`, remedy);
      }
      const remedy = isUntrustedCertificate(error)
        ? "If a private certificate authority has signed the server's certificate, set NODE_EXTRA_CA_CERTS to its PEM file."
        : `Check ${setting}, and that the server is up and can be reached from here.`;
      throw catalogTrouble("unavailable", `${subject} has failed: ${quote(messageOf(error), secrets)}`, remedy);
    }),
  );
  const parsed = await parseLongAnswer(bytes, web.jobs);
  const body = isObject(parsed) ? parsed : undefined;
  // Iceberg, OAuth and AWS each have their own format for errors.
  const { type, message } = isObject(body?.error) ? body.error : { type: body?.error, message: body?.error_description ?? body?.message };
  const [errorType = "", errorMessage = ""] = [type, message].map((text) => (typeof text === "string" ? quote(text, secrets) : ""));
  const said = body === undefined ? ["no JSON"] : [errorType, errorMessage].filter((text) => text !== "");
  return { status, body, errorType, errorMessage, description: [`${subject} got a response with status ${status}`, ...said].join(": ") };
}

/**
 * Returns the first line of a server's text for an error message, with the secrets hidden. Further lines are dropped, because AWS responds
 * to a wrong signature with all request headers on the following lines.
 */
export function quote(text: string, secrets: readonly string[]): string {
  const spellings = secrets.filter((secret) => secret !== "").flatMap((secret) => [secret, encodeURIComponent(secret)]);
  const hidden = spellings.reduce((rest, secret) => rest.replaceAll(secret, "[hidden]"), text);
  return escapeControls(hidden.slice(0, MAX_QUOTED_LENGTH).split("\n")[0]!);
}

/** Whether the status means that the server is unavailable, and says nothing about the request itself. */
export const isUnavailable = (status: number): boolean => status >= 500 || status === 408 || status === 429;
