/** Serves the console's pages from the executable. They hold no data of the cluster, which comes only through the API. */
import { readFileSync } from "node:fs";
import type { Context } from "hono";

export interface PageFile {
  /** "/" is the page of every view. The other paths are under /assets/ and contain a hash of their content. */
  readonly path: string;
  readonly type: string;
  readonly gzipBase64: string;
}

/** The first segment of every view's URL. pages/frame/routes.tsx has the views. */
const VIEWS = /^\/(?:$|(?:topics|schemas|groups|brokers|links|access|login)(?:\/|$))/;

const SECURITY_HEADERS = {
  "content-security-policy":
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
    "base-uri 'none'; form-action 'self'; frame-ancestors 'none'",
  "cross-origin-resource-policy": "same-origin",
  "referrer-policy": "same-origin",
  "x-content-type-options": "nosniff",
  "x-frame-options": "DENY",
} as const;

async function readBundle(): Promise<readonly PageFile[]> {
  const bundle = await import("./pages-bundle.ts").catch(() => undefined);
  return bundle === undefined ? [] : JSON.parse(readFileSync(bundle.bundlePath, "utf8"));
}

function answerText(status: number, text: string): Response {
  return new Response(`${text}\n`, { status, headers: { ...SECURITY_HEADERS, "content-type": "text/plain; charset=utf-8" } });
}

export function answerPage(files: readonly PageFile[], { url, headers }: Request): Response {
  if (files.length === 0) return answerText(503, "the console's pages are not built; run npm run build, and start Weir again");
  const { pathname } = new URL(url);
  const isView = VIEWS.test(pathname);
  const asset = isView ? undefined : files.find(({ path }) => path === pathname);
  // A browser gets the page with its own "not found" view.
  const file = asset ?? (isView || headers.get("accept")?.includes("text/html") ? files.find(({ path }) => path === "/") : undefined);
  if (file === undefined)
    return answerText(
      404,
      "there is the console at /, its API at /api/v1, the schema registry at /registry, /healthz, /readyz and /metrics",
    );
  const gzip = Buffer.from(file.gzipBase64, "base64");
  const takesGzip = /\bgzip\b(?!\s*;\s*q=0(?:\.0*)?\s*(?:,|$))/i.test(headers.get("accept-encoding") ?? "");
  return new Response(takesGzip ? gzip : Bun.gunzipSync(gzip), {
    status: isView || asset !== undefined ? 200 : 404,
    headers: {
      ...SECURITY_HEADERS,
      ...(takesGzip ? { "content-encoding": "gzip" } : {}),
      "cache-control": asset === undefined ? "no-cache" : "public, max-age=31536000, immutable",
      "content-type": file.type,
      vary: "accept-encoding",
    },
  });
}

export function servePages(): (context: Context) => Promise<Response> {
  const files = readBundle();
  return async (context) => answerPage(await files, context.req.raw);
}
