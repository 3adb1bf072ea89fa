/**
 * S3 on loopback with its objects in memory, for answers that a test cannot make a real server give: a test puts a function before it that answers
 * whichever requests it likes. Knows what Weir uses, and no signatures.
 */
import { createHash } from "node:crypto";

export interface SeenRequest {
  readonly method: string;
  readonly bucket?: string | undefined;
  /** Path without the bucket. */
  readonly key: string;
  readonly query: URLSearchParams;
  readonly headers: Headers;
  readonly body: Uint8Array;
}

/** For a server in a network of the test's own. */
export interface FakeS3Place {
  readonly hostname: string;
  readonly port: number;
  /** Half of it passes before a request takes effect, and half after. */
  readonly latencyMs: number;
}

const LIST_PAGE = 1_000;

export const xml = (status: number, text: string, headers: Readonly<Record<string, string>> = {}): Response =>
  new Response(`<?xml version="1.0" encoding="UTF-8"?>\n${text}`, { status, headers: { "content-type": "application/xml", ...headers } });

/** S3's error document; `more` is XML beside code and message. */
export const refusal = (status: number, code: string, more = "", headers: Readonly<Record<string, string>> = {}): Response =>
  xml(status, `<Error><Code>${code}</Code><Message>${code}</Message>${more}</Error>`, headers);

/** Whether Weir's own client has sent it, and not the AWS SDK. */
export const isDirect = ({ headers }: SeenRequest): boolean => headers.get("user-agent") === "weir";

export class FakeS3 implements AsyncDisposable {
  readonly objects = new Map<string, Uint8Array>();
  readonly requests: SeenRequest[] = [];
  /** Asked first; undefined leaves the request to the store. */
  intercept: (request: SeenRequest) => Response | undefined = () => undefined;
  /** A request waits this much longer before it takes effect. */
  delayMs: (request: SeenRequest) => number | Promise<number> = () => 0;
  /** Of one key in a DeleteObjects request: the code that it is refused with, undefined when it is deleted. */
  refuseDelete: (key: string) => string | undefined = () => undefined;
  /** The order in which keys are listed. */
  order: (left: string, right: string) => number = (left, right) => (left < right ? -1 : 1);
  clockOffsetMs = 0;

  private readonly server: Bun.Server<undefined>;
  readonly #latencyMs: number;
  /** An object that a test has put into `objects` has no time. */
  readonly #storedAt = new WeakMap<Uint8Array, Date>();

  constructor(
    tls?: { readonly cert: string; readonly key: string },
    place: FakeS3Place = { hostname: "127.0.0.1", port: 0, latencyMs: 0 },
  ) {
    this.#latencyMs = place.latencyMs;
    this.server = Bun.serve({
      hostname: place.hostname,
      port: place.port,
      fetch: (request) => this.#serve(request),
      ...(tls === undefined ? {} : { tls }),
    });
  }

  async #serve(request: Request): Promise<Response> {
    const { pathname, searchParams } = new URL(request.url);
    const seen = {
      method: request.method,
      bucket: pathname.split("/")[1],
      key: pathname.split("/").slice(2).join("/"),
      query: searchParams,
      headers: request.headers,
      body: await request.bytes(),
    };
    const waitMs = this.#latencyMs / 2 + (await this.delayMs(seen));
    if (waitMs > 0) await Bun.sleep(waitMs);
    this.requests.push(seen);
    const answer = this.intercept(seen) ?? (await this.answer(seen));
    if (this.#latencyMs > 0) await Bun.sleep(this.#latencyMs / 2);
    answer.headers.set("date", new Date(Date.now() + this.clockOffsetMs).toUTCString());
    return answer;
  }

  get endpoint(): string {
    return this.server.url.origin;
  }

  /** Keys of each DeleteObjects request, in order of arrival. */
  get bulkDeletes(): readonly (readonly string[])[] {
    return this.requests.filter(({ method }) => method === "POST").map(({ body }) => keysIn(body));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.server.stop(true);
  }

  protected findStoredAt(bytes: Uint8Array): Date | undefined {
    return this.#storedAt.get(bytes);
  }

  /** A dialect replaces it. */
  protected answer(request: SeenRequest): Response | Promise<Response> {
    return this.answerAsS3(request);
  }

  protected answerAsS3({ method, key, query, headers, body }: SeenRequest): Response {
    if (query.has("lifecycle")) return refusal(404, "NoSuchLifecycleConfiguration");
    if (query.has("versioning")) return xml(200, "<VersioningConfiguration></VersioningConfiguration>");
    if (query.has("list-type")) return this.list(query);
    if (method === "POST" && query.has("delete")) return this.deleteMany(headers, body);
    if (method === "DELETE") {
      this.objects.delete(key);
      return new Response(null, { status: 204 });
    }
    const found = this.objects.get(key);
    if (method === "PUT") {
      if (found !== undefined && headers.get("if-none-match") === "*") return refusal(412, "PreconditionFailed");
      this.objects.set(key, body);
      this.#storedAt.set(body, new Date(Date.now() + this.clockOffsetMs));
      return new Response(null, { status: 200 });
    }
    return found === undefined ? refusal(404, "NoSuchKey") : rangeOf(found, headers.get("range"));
  }

  private list(query: URLSearchParams): Response {
    const [prefix, after] = [query.get("prefix") ?? "", query.get("start-after") ?? atob(query.get("continuation-token") ?? "")];
    const keys = [...this.objects.keys()].filter((key) => key.startsWith(prefix) && key > after).sort(this.order);
    const length = Math.min(Number(query.get("max-keys") ?? LIST_PAGE), LIST_PAGE);
    const contents = keys.slice(0, length).map((key) => {
      const bytes = this.objects.get(key)!;
      const storedAt = this.#storedAt.get(bytes);
      const time = storedAt === undefined ? "" : `<LastModified>${storedAt.toISOString()}</LastModified>`;
      return `<Contents><Key>${key}</Key><Size>${bytes.length}</Size>${time}</Contents>`;
    });
    const token = keys.length > length ? `<NextContinuationToken>${btoa(keys[length - 1]!)}</NextContinuationToken>` : "";
    return xml(200, `<ListBucketResult><IsTruncated>${token !== ""}</IsTruncated>${token}${contents.join("")}</ListBucketResult>`);
  }

  /** Refuses what has no Content-MD5, as many stores do. */
  private deleteMany(headers: Headers, body: Uint8Array): Response {
    if (headers.get("content-md5") !== createHash("md5").update(body).digest("base64")) return refusal(400, "InvalidRequest");
    const errors: string[] = [];
    for (const key of keysIn(body)) {
      const code = this.refuseDelete(key);
      if (code === undefined) this.objects.delete(key);
      else errors.push(`<Error><Key>${key}</Key><Code>${code}</Code><Message>${code}</Message></Error>`);
    }
    return xml(200, `<DeleteResult>${errors.join("")}</DeleteResult>`);
  }
}

function keysIn(body: Uint8Array): string[] {
  return [
    ...Buffer.from(body)
      .toString()
      .matchAll(/<Key>([^<]*)<\/Key>/g),
  ].map((match) => match[1] ?? "");
}

export function rangeOf(bytes: Uint8Array, range: string | null): Response {
  const match = /^bytes=(\d*)-(\d*)$/.exec(range ?? "");
  if (match === null) return new Response(bytes.slice());
  const [, first = "", last = ""] = match;
  const start = first === "" ? Math.max(0, bytes.length - Number(last)) : Number(first);
  const end = first === "" || last === "" ? bytes.length : Math.min(bytes.length, Number(last) + 1);
  if (start >= end) return refusal(416, "InvalidRange");
  return new Response(bytes.slice(start, end), { status: 206, headers: { "content-range": `bytes ${start}-${end - 1}/${bytes.length}` } });
}
