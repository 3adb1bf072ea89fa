/**
 * Sends requests to the cloud's instance metadata service. They bypass any HTTP proxy, because a proxy would reach the metadata service of
 * the proxy's machine. Redirects are not followed, because that would leak the session token.
 */
import { messageOf, Trouble } from "../base/trouble.ts";
import { type AskMetadata, badAnswer, METADATA_REMEDY, METADATA_TIMEOUT_MS, type MetadataAnswer } from "./metadata-service.ts";

/** The maximum size of a response from the metadata service. Azure's list of scheduled events covers up to 100 machines. */
const MAX_ANSWER_BYTES = 256 * 1024;

export function connectMetadataService(url: string): AskMetadata {
  const { origin } = new URL(url);
  return async ({ method = "GET", path, headers, timeoutMs = METADATA_TIMEOUT_MS }) => {
    const signal = AbortSignal.timeout(timeoutMs);
    try {
      const answer = await fetch(origin + path, { method, headers, signal, proxy: false, redirect: "manual", decompress: false });
      return { path, status: answer.status, date: answer.headers.get("date") ?? undefined, text: await readBounded(answer, path) };
    } catch (error) {
      if (error instanceof Trouble) throw error;
      const [code, what] = signal.aborted
        ? ["cloud-timeout", `has not responded to ${path} within ${timeoutMs} ms`]
        : ["cloud-unreachable", `cannot be reached: ${messageOf(error)}`];
      throw new Trouble({ code, message: `the metadata service at ${origin} ${what}`, remedy: METADATA_REMEDY, retryable: true });
    }
  };
}

/** Starts an HTTP server on a free loopback port, which answers each request with the result of `get`. */
export function serveMetadata(get: (path: string) => Promise<MetadataAnswer>): { readonly url: string; close(): void } {
  const server = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    idleTimeout: 0,
    async fetch(request) {
      const { pathname, search } = new URL(request.url);
      const { status, text, date } = await get(pathname + search);
      return new Response(text, { status, headers: date === undefined ? {} : { date } });
    },
  });
  return { url: server.url.origin, close: () => void server.stop(true) };
}

async function readBounded({ body }: Response, path: string): Promise<string> {
  const chunks: Uint8Array[] = [];
  let sizeBytes = 0;
  for await (const chunk of body ?? []) {
    sizeBytes += chunk.length;
    if (sizeBytes > MAX_ANSWER_BYTES) throw badAnswer(path, `more than ${MAX_ANSWER_BYTES} bytes`);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks).toString();
}
