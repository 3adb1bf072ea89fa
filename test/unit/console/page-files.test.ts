import { expect, test } from "bun:test";
import { bundlePages } from "../../../scripts/lib/bundle-pages.ts";
import { answerPage } from "../../../src/console/page-files.ts";

const files = await bundlePages();
const get = (path: string, headers: Record<string, string> = {}) => answerPage(files, new Request(`http://localhost${path}`, { headers }));

test("all pages together are at most 150 kB compressed", () => {
  expect(files.reduce((sum, { gzipBase64 }) => sum + Buffer.from(gzipBase64, "base64").length, 0)).toBeLessThanOrEqual(150_000);
});

test("every view gets the page, which is not cached and may run only its own scripts", async () => {
  const page = await get("/").text();
  for (const path of ["/", "/topics/a.b/messages?from=1", "/groups/a%2Fb", "/brokers", "/links/old", "/access/acls", "/login"]) {
    const answer = get(path);
    expect([path, answer.status, answer.headers.get("cache-control"), await answer.text()]).toEqual([path, 200, "no-cache", page]);
    expect(answer.headers.get("content-security-policy")).toMatch(
      /^default-src 'none'; script-src 'self'; style-src 'self' 'sha256-[^' ]+';/,
    );
  }
});

test("the page names only its own assets, which are cached for ever", async () => {
  const paths = [...(await get("/").text()).matchAll(/(?:src|href)="([^"]+)"/g)].map(([, path = ""]) => path);
  expect(paths.map((path) => get(path).headers.get("content-type")?.split(";")[0])).toEqual([
    "image/svg+xml",
    "text/css",
    "text/javascript",
  ]);
  for (const path of paths) {
    expect(path).toMatch(/^\/assets\/\w+-\w{8,}\.\w+$/);
    expect(get(path).headers.get("cache-control")).toEndWith("immutable");
  }
});

test("only a client that takes gzip gets it", async () => {
  const packed = get("/", { "accept-encoding": "br, gzip" });
  expect(packed.headers.get("content-encoding")).toBe("gzip");
  expect(Buffer.from(Bun.gunzipSync(await packed.arrayBuffer())).toString()).toBe(await get("/").text());
  for (const header of ["identity", "gzip;q=0, br"])
    expect(get("/", { "accept-encoding": header }).headers.has("content-encoding")).toBe(false);
});

test("an unknown path is 404, as a page for a browser and as text for others", () => {
  const answers = [get("/topicsx", { accept: "text/html" }), get("/assets/main-old.js")];
  expect(answers.map(({ status, headers }) => `${status} ${headers.get("content-type")}`)).toEqual([
    "404 text/html; charset=utf-8",
    "404 text/plain; charset=utf-8",
  ]);
});

test("without built pages, the answer says how to build them", async () => {
  const answer = answerPage([], new Request("http://localhost/"));
  expect([answer.status, await answer.text()]).toEqual([503, expect.stringContaining("npm run build")]);
});
