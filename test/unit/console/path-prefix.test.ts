import { expect, test } from "bun:test";
import { findReturnUrl } from "../../../src/console/pages/login/return-url.ts";
import { removePrefix } from "../../../src/console/path-prefix.ts";

const pass = (path: string, init?: RequestInit) => removePrefix(new Request(`http://b${path}`, init), "/tools/weir");

test.each([
  ["/tools/weir/", "/"],
  ["/tools/weir/groups/a%2Fb?x=%2F", "/groups/a%2Fb?x=%2F"],
  ["/topics", "/topics"],
  ["//topics", "/topics"],
  ["/tools/weirs/topics", "/tools/weirs/topics"],
  ["/groups/a%252Fb", "/groups/a%252Fb"],
])("%s is served as %s", (path, served) => {
  expect(pass(path).url).toBe(`http://b${served}`);
});

test("a name that a page has escaped twice is restored, and the body is kept", async () => {
  const request = pass("/tools/weir/groups/a%252Fb%25252F", { method: "POST", body: "text", headers: { "weir-escaped-twice": "1" } });
  expect([request.url, await request.text()]).toEqual(["http://b/groups/a%2Fb%252F", "text"]);
});

test("the prefix without a slash is redirected", () => {
  expect(pass("/tools/weir?a=1").headers.get("location")).toBe("/tools/weir/?a=1");
});

const ROOT = "https://tools.example/weir/";

test("a login returns to a view of the console", () => {
  expect(findReturnUrl(ROOT, "/groups/a%2Fb?search=x")).toBe(`${ROOT}groups/a%2Fb?search=x`);
});

test.each([
  null,
  "",
  "//other.example",
  "/\\other.example",
  "https://other.example",
  "javascript:1",
  "/../app",
  "/%2e%2e/app",
  "/..%2Fapp",
  "/login",
])("a login does not return to %p", (next) => expect(findReturnUrl(ROOT, next)).toBe(ROOT));
