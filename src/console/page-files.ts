/**
 * Serves the console's static files from the executable. They hold no data of the cluster. `protect` in `access/refusal.ts` adds the
 * security headers.
 */
import { readFileSync } from "node:fs";
import type { Context } from "hono";
import { VIEW_NAMES } from "../config/security/console-url.ts";
import { toStyleSource } from "./access/refusal.ts";

export interface PageFile {
  /**
   * The URL path. "/" is the one HTML page, which is served for every view. The other paths are under /assets/ and contain a hash of their
   * content.
   */
  readonly path: string;
  readonly type: string;
  readonly gzipBase64: string;
}

const VIEWS = new RegExp(`^/(?:$|(?:${VIEW_NAMES.join("|")})(?:/|$))`);

const unpack = ({ gzipBase64 }: PageFile): string => Buffer.from(Bun.gunzipSync(Buffer.from(gzipBase64, "base64"))).toString();

function makePolicy(page: PageFile): string {
  const [, style = ""] = /<style>(.*?)<\/style>/s.exec(unpack(page)) ?? [];
  return (
    `default-src 'none'; script-src 'self'; style-src 'self' ${toStyleSource(style)}; img-src 'self'; connect-src 'self'; ` +
    "base-uri 'none'; form-action 'self'; frame-ancestors 'none'"
  );
}

/** Adds the path prefix of `console.url` to the asset URLs in the HTML page. Those URLs work with and without the reverse proxy. */
export function addPrefix(files: readonly PageFile[], prefix: string): readonly PageFile[] {
  return files.map((file) => {
    if (file.path !== "/" || prefix === "") return file;
    const page = unpack(file).replaceAll('="/assets/', `="${prefix}/assets/`).replace('content=""', `content="${prefix}"`);
    return { ...file, gzipBase64: Buffer.from(Bun.gzipSync(page)).toString("base64") };
  });
}

async function readBundle(): Promise<readonly PageFile[]> {
  const bundle = await import("./pages-bundle.ts").catch(() => undefined);
  return bundle === undefined ? [] : JSON.parse(readFileSync(bundle.bundlePath, "utf8"));
}

function answerText(status: number, text: string): Response {
  return new Response(`${text}\n`, { status, headers: { "content-type": "text/plain; charset=utf-8" } });
}

export function answerPage(files: readonly PageFile[], { url, headers }: Request): Response {
  if (files.length === 0) return answerText(503, "the console's pages are not built; run npm run build, and start Weir again");
  const { pathname } = new URL(url);
  const isView = VIEWS.test(pathname);
  const asset = isView ? undefined : files.find(({ path }) => path === pathname);
  // For an unknown path, a browser still gets the HTML page, which then shows "not found".
  const file = asset ?? (isView || headers.get("accept")?.includes("text/html") ? files.find(({ path }) => path === "/") : undefined);
  if (file === undefined)
    return answerText(
      404,
      "there is the console at /, its API at /api/v1, the schema registry at /registry, the Iceberg catalog at /iceberg, /healthz, /readyz and /metrics",
    );
  const gzip = Buffer.from(file.gzipBase64, "base64");
  const takesGzip = /\bgzip\b(?!\s*;\s*q=0(?:\.0*)?\s*(?:,|$))/i.test(headers.get("accept-encoding") ?? "");
  return new Response(takesGzip ? gzip : Bun.gunzipSync(gzip), {
    status: isView || asset !== undefined ? 200 : 404,
    headers: {
      ...(asset === undefined ? { "content-security-policy": makePolicy(file) } : {}),
      ...(takesGzip ? { "content-encoding": "gzip" } : {}),
      "cache-control": asset === undefined ? "no-cache" : "public, max-age=31536000, immutable",
      "content-type": file.type,
      vary: "accept-encoding",
    },
  });
}

export function servePages(prefix: string): (context: Context) => Promise<Response> {
  const files = readBundle().then((bundle) => addPrefix(bundle, prefix));
  return async (context) => answerPage(await files, context.req.raw);
}
