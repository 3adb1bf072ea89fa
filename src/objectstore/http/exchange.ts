/**
 * Authorizes and sends the HTTP requests of one `HttpStore` call, and converts their failures to Troubles.
 *
 * Invariants:
 * - A request is sent again only after its credentials were rejected or denied and newer ones exist, and only once.
 * - A failed create counts as not applied only if it was not sent, or if its HTTP status proves that.
 * - No Trouble has a URL query or a credential in its text. None has a `cause`, because the runtime's errors contain the URL.
 */
import type { Clock } from "../../base/clock.ts";
import { isUntrustedCertificate } from "../../base/tls-options.ts";
import { Trouble } from "../../base/trouble.ts";
import { describeError, type StoreTroubleCode, storeTrouble } from "../troubles.ts";
import { SourceError } from "./credential-source.ts";
import type { Dialect, HttpAnswer, HttpOperation, Verdict } from "./dialect.ts";
import { type CallFailure, classifyEnded, classifyNetworkError, classifyStatus, REDIRECTS } from "./failures.ts";
import type { Expiring, RenewedCredentials } from "./renewed-credentials.ts";
import type { HttpRequest } from "./send-request.ts";
import type { ObjectRead } from "./server-store.ts";
import type { StoreCalls } from "./store-calls.ts";

export interface ExchangeParts<Held extends Expiring> {
  readonly dialect: Dialect<Held>;
  readonly calls: StoreCalls;
  readonly credentials: RenewedCredentials<Held>;
  readonly clock: Clock;
  /** The trusted certificate authorities as PEM, or undefined for those that the runtime trusts. */
  readonly ca: string | undefined;
}

export interface Reply extends HttpAnswer {
  /** The body of a successful "get", still unread. */
  readonly body: ReadableStream<Uint8Array> | null;
  /** What the store's error response means, such as "exists" or "missing". It is undefined if the request succeeded. */
  readonly verdict: Verdict | undefined;
}

/** The body that a request sends (`content`), or the description of the object bytes that it reads (`read`). */
export interface Payload {
  readonly content?: Uint8Array | undefined;
  readonly read?: ObjectRead;
}

/** The maximum size of a response that is read as text. A page of 1,000 keys has less than a quarter of this. */
const MAX_TEXT_BYTES = 16 * 1024 ** 2;
const MAX_DETAIL_LENGTH = 600;
/**
 * Error messages hide every string of the credentials that has at least this length. A shorter string is a name or a type, and no secret.
 */
const MIN_SECRET_LENGTH = 8;
const UNTRUSTED_REMEDY =
  "If a private certificate authority has signed the server's certificate, set NODE_EXTRA_CA_CERTS to its PEM file. The check cannot be turned off.";

export class Exchange<Held extends Expiring> {
  readonly #parts: ExchangeParts<Held>;
  readonly #operation: string;
  readonly #key: string;
  readonly #used: Held[] = [];
  /** True while a create request is in flight, and afterwards if its response does not rule out that the object was written. */
  #mayBeApplied = false;
  #awaitsSource = false;

  constructor(parts: ExchangeParts<Held>, operation: string, key: string) {
    this.#parts = parts;
    this.#operation = operation;
    this.#key = key;
  }

  /**
   * Signs and sends a request. If the store rejects the credentials and newer ones exist, it sends the request once more. Resolves with any
   * complete response, even an error response.
   */
  async send(operation: HttpOperation, request: HttpRequest, signal: AbortSignal, payload: Payload = {}): Promise<Reply> {
    const { credentials } = this.#parts;
    for (let isRenewed = false; ; isRenewed = true) {
      const held = credentials.tryGetFresh() ?? (await this.#awaitCredentials());
      // The store call may have timed out or been aborted while it waited for credentials. Its caller was then told that nothing was
      // written, so the request must not be sent now.
      signal.throwIfAborted();
      const { generation } = credentials;
      const reply = await this.#sendOnce(operation, request, held, signal, payload);
      const meaning = reply.verdict?.meaning;
      if (reply.verdict === undefined || meaning === "exists" || meaning === "missing") credentials.noteAccepted();
      const isDenied = reply.status === 403 && (meaning === undefined || meaning === "store-access-denied");
      if (meaning === "credentials-refused" || meaning === "store-credentials-expired") credentials.noteRefused(generation);
      else if (!isDenied) return reply;
      if (isRenewed || !(await credentials.replace(generation))) return reply;
    }
  }

  /** Converts an unusable HTTP response of the object store to the error that the caller gets. */
  toTrouble({ status, headers, verdict }: Reply): Trouble {
    const isCreate = this.#operation === "createOnce";
    if (verdict === undefined) {
      const code = isCreate ? "store-outcome-unknown" : "store-unavailable";
      return this.#make(code, `HTTP ${status}, but the response is not the store's. A proxy may have sent it`);
    }
    const { meaning, said = "", remedy } = verdict;
    const detail = `HTTP ${status} ${said}`.trim();
    if (meaning === "credentials-refused")
      return this.#make(this.#parts.credentials.hasWorked ? "store-credentials-expired" : "store-access-denied", detail, remedy);
    if (meaning === undefined && REDIRECTS.has(status))
      return this.#make("store-redirected", `to ${headers.get("location") ?? "nowhere"} (${detail})`, remedy);
    // "perhaps-missing" means that either the object or the bucket does not exist. Reads and deletions handle that case before they get
    // here, so this request is a write or a listing. Neither needs an existing object, so the bucket must be missing.
    if (meaning === "perhaps-missing") return this.#make("store-no-bucket", detail, remedy);
    const isCode = meaning !== undefined && meaning !== "exists" && meaning !== "missing";
    return this.#make(isCode ? meaning : classifyStatus(status, isCreate), detail, remedy);
  }

  /** Converts a timeout, an abort or a network error of an object store call to the error that the caller gets, normally a Trouble. */
  readonly classify = (failure: CallFailure): unknown => {
    const { error } = failure;
    if (error instanceof Trouble) return error;
    if (failure.timedOut && this.#awaitsSource) return this.#blameSource(this.#parts.credentials.describeSilence());
    const isEnded = failure.timedOut || failure.aborted;
    const code = isEnded ? classifyEnded({ ...failure, sent: this.#mayBeApplied }) : classifyNetworkError(failure);
    if (code === undefined) return error;
    return this.#make(code, describeError(error), isUntrustedCertificate(error) ? UNTRUSTED_REMEDY : undefined);
  };

  async #awaitCredentials(): Promise<Held> {
    this.#awaitsSource = true;
    try {
      return await this.#parts.credentials.provide();
    } catch (error) {
      throw error instanceof SourceError ? this.#blameSource(error) : error;
    } finally {
      this.#awaitsSource = false;
    }
  }

  #blameSource(error: SourceError): Trouble {
    const { calls, dialect, credentials } = this.#parts;
    const call = { ...calls.getContext(this.#operation, this.#key, ""), remedy: dialect.remedies[error.code] };
    return error.toTrouble(call, credentials.hasWorked);
  }

  async #sendOnce(
    operation: HttpOperation,
    unsigned: HttpRequest,
    held: Held,
    signal: AbortSignal,
    { content, read }: Payload,
  ): Promise<Reply> {
    const { dialect, calls, clock, ca } = this.#parts;
    this.#used.push(held);
    const request = dialect.authorize(unsigned, held, clock.wallMs() + (calls.clockSkewMs ?? 0));
    const onAnswer = calls.onSent();
    this.#mayBeApplied = operation === "createOnce";
    const isBulk =
      content === undefined ? read !== undefined && calls.isBulkRead(read.lengthBytes, signal) : calls.isBulkWrite(content, signal);
    const { status, headers, body } = await calls.getSend(isBulk, read?.into)(request, content, signal, { ca });
    const dateMs = Date.parse(headers.get("date") ?? "");
    onAnswer({ serverUrl: /^\w+:\/\/[^/?]*/.exec(request.url)?.[0] ?? "", dateMs: Number.isNaN(dateMs) ? undefined : dateMs });
    const isObject = operation === "get" && status < 300;
    const answer = { operation, status, headers, text: isObject ? "" : await readText(body) };
    if (status < 300) return { ...answer, body: isObject ? body : null, verdict: isObject ? dialect.judgeObject?.(answer) : undefined };
    const verdict = dialect.judge(answer);
    this.#mayBeApplied &&= classifyStatus(status, true) === "store-outcome-unknown";
    return { ...answer, body: null, verdict: this.#mayBeApplied ? { said: verdict.said } : verdict };
  }

  #make(code: StoreTroubleCode, said: string, remedy = this.#parts.dialect.remedies[code]): Trouble {
    let detail = said;
    for (const value of this.#used.flatMap((held) => Object.values(held))) {
      if (typeof value === "string" && value.length >= MIN_SECRET_LENGTH) detail = detail.replaceAll(value, "[hidden]");
    }
    detail = detail.slice(0, MAX_DETAIL_LENGTH).replace(/\?[^\s"]+/g, "");
    return storeTrouble(code, { ...this.#parts.calls.getContext(this.#operation, this.#key, detail.replace(/\s+/g, " ")), remedy });
  }
}

/** Rejects if the body is longer than any document that a store sends. */
export async function readText(body: ReadableStream<Uint8Array> | null): Promise<string> {
  const chunks: Uint8Array[] = [];
  let lengthBytes = 0;
  for await (const chunk of body ?? []) {
    lengthBytes += chunk.length;
    if (lengthBytes > MAX_TEXT_BYTES) throw new Error(`the response is longer than ${MAX_TEXT_BYTES} bytes`);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks).toString();
}
