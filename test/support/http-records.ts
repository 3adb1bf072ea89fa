/** The HTTP routes for records of one broker. */

import type { Produced } from "../../src/console/api/records/produce-schemas.ts";
import type { RecordPage } from "../../src/console/api/records/record-schemas.ts";

export type Answer<Body> = Body & { readonly status: number; readonly code?: string; readonly retryAfter: string | null };
type HeaderValues = Readonly<Record<string, string>>;

export interface ServerEvent {
  readonly name: string;
  readonly id: string | undefined;
  readonly data: RecordPage & { readonly code?: string };
}

export const valuesOf = ({ records }: RecordPage) => records.map(({ value }) => value?.data);

export class HttpRecords {
  readonly url: string;
  readonly #login: HeaderValues;

  constructor({ host, httpPort }: { readonly host: string; readonly httpPort: number }, authorization?: string) {
    this.url = `http://${host}:${httpPort}/api/v1`;
    this.#login = authorization === undefined ? {} : { authorization };
  }

  fetch(path: string, headers: HeaderValues = {}, init: RequestInit = {}): Promise<Response> {
    return fetch(this.url + path, { ...init, headers: { ...this.#login, ...headers } });
  }

  async read(topic: string, query = ""): Promise<Answer<RecordPage>> {
    return toAnswer(await this.fetch(`/topics/${topic}/records?${query}`));
  }

  async post(topic: string, body: string | Uint8Array, query = "", headers: HeaderValues = {}): Promise<Answer<Produced>> {
    return toAnswer(await this.fetch(`/topics/${topic}/records?${query}`, headers, { method: "POST", body }));
  }

  /** A string is a line as it is. */
  postLines(topic: string, lines: readonly unknown[], query = "", headers: HeaderValues = {}): Promise<Answer<Produced>> {
    const body = lines.map((line) => (typeof line === "string" ? line : JSON.stringify(line))).join("\n");
    return this.post(topic, body, query, { "content-type": "application/x-ndjson", ...headers });
  }

  async *stream(topic: string, query = "", headers: HeaderValues = {}): AsyncGenerator<ServerEvent, void> {
    const answer = await this.fetch(`/topics/${topic}/records?${query}`, { accept: "text/event-stream", ...headers });
    if (!answer.ok) throw new Error(`${answer.status} ${await answer.text()}`);
    let rest = "";
    for await (const text of answer.body!.pipeThrough(new TextDecoderStream())) {
      const events = (rest + text).split("\n\n");
      rest = events.pop()!;
      for (const lines of events.map((event) => event.split("\n"))) {
        const field = (name: string) => lines.find((line) => line.startsWith(`${name}: `))?.slice(name.length + 2);
        const data = field("data");
        if (data !== undefined) yield { name: field("event") ?? "message", id: field("id"), data: JSON.parse(data) };
      }
    }
  }
}

/** Follows the cursor to the end, and asks the brokers in turn. */
export async function readAllPages(brokers: readonly HttpRecords[], topic: string, query: string): Promise<RecordPage[]> {
  const pages: RecordPage[] = [];
  while (pages.at(-1)?.remaining !== "0") {
    const cursor = pages.length === 0 ? "" : `&cursor=${pages.at(-1)?.cursor}`;
    const page = await brokers[pages.length % brokers.length]!.read(topic, query + cursor);
    if (page.status !== 200 || pages.length > 1000) throw new Error(`page ${pages.length} of ${topic}?${query}: ${JSON.stringify(page)}`);
    pages.push(page);
  }
  return pages;
}

async function toAnswer<Body>(response: Response): Promise<Answer<Body>> {
  return { ...((await response.json()) as Body), status: response.status, retryAfter: response.headers.get("retry-after") };
}
