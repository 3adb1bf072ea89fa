/** Sends the AWS SDK's requests with `fetch`. The SDK's own handler keeps a copy of each body until garbage collection. */
import { FetchHttpHandler } from "@smithy/fetch-http-handler";
import { encodeUrlPart, type Send, sendRequest } from "../http/send-request.ts";

type SdkRequest = Parameters<FetchHttpHandler["handle"]>[0];
type SdkOptions = NonNullable<Parameters<FetchHttpHandler["handle"]>[1]>;
type SdkAnswer = Awaited<ReturnType<FetchHttpHandler["handle"]>>;

/** The options of `S3Client.send`, which the SDK passes to `S3HttpHandler.handle`. */
export interface SdkCallOptions {
  readonly abortSignal: AbortSignal;
  /** The function that sends the HTTP request. The default is `sendRequest`. */
  readonly send?: Send;
}

export class S3HttpHandler extends FetchHttpHandler {
  readonly #ca: string | undefined;

  /** `ca` has the trusted certificate authorities as PEM. By default, those of the runtime are trusted. */
  constructor(ca?: string) {
    super();
    this.#ca = ca;
  }

  /** Sends one request of the SDK. Rejects with the signal's reason if the signal aborts before the response arrives. */
  override async handle(request: SdkRequest, options: SdkOptions = {}): Promise<SdkAnswer> {
    const { abortSignal, send = sendRequest } = options as Partial<SdkCallOptions>;
    const { method } = request;
    const answer = await send({ method, url: urlOf(request), headers: request.headers }, request.body, abortSignal, { ca: this.#ca });
    const headers: Record<string, string> = {};
    answer.headers.forEach((value, name) => {
      headers[name] = value;
    });
    // The caller reads the body of a GET as a stream. Other responses are small, and are read at once.
    const content = method === "GET" && answer.body !== null ? answer.body : await new Response(answer.body).bytes();
    return { response: { statusCode: answer.status, reason: answer.statusText, headers, body: content } };
  }
}

function urlOf({ protocol, hostname, port, path, query = {} }: SdkRequest): string {
  const parts: string[] = [];
  for (const [key, value] of Object.entries(query)) {
    for (const each of Array.isArray(value) ? value : [value]) {
      parts.push(each === null ? encodeUrlPart(key) : `${encodeUrlPart(key)}=${encodeUrlPart(each)}`);
    }
  }
  const place = `${protocol}//${hostname}${port === undefined ? "" : `:${port}`}${path}`;
  return parts.length === 0 ? place : `${place}?${parts.join("&")}`;
}
