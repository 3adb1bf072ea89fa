/** It is loaded before each of a release's test files, and hides added fields and routes from it. The working folder is the release's tree. */
import { expect } from "bun:test";
import { readFileSync } from "node:fs";
import { join, relative } from "node:path";
import { Glob } from "bun";
import { type ApiDocument, listOperations, type Operation } from "../../support/api-operations.ts";
import { repositoryRoot } from "../../support/tools.ts";
import { ADDITION, omitAddedFields, omitAddedOperations } from "./additions.ts";

const report = (name: string): void => console.error(`${ADDITION}${name}`);

const exactly: (expected: unknown) => void = Object.getPrototypeOf(expect(0)).toEqual;

expect.extend({
  toEqual(received: unknown, expected: unknown) {
    if (this.equals(received, expected)) return { pass: true, message: () => `Expected not: ${this.utils.printExpected(expected)}` };
    const added = new Set<string>();
    try {
      exactly.call(expect(this.isNot ? received : omitAddedFields(received, expected, (name) => added.add(name))), expected);
    } catch (error) {
      return { pass: false, message: () => (error as Error).message };
    }
    for (const name of added) report(name);
    return { pass: true, message: () => "the values are equal" };
  },
});

/** Those that the last OpenAPI document had, and the release had not. */
let addedOperations: readonly Operation[] = [];

async function hideAddedOperations(response: Response): Promise<Response> {
  if (response.status !== 200) return response;
  const source = [...new Glob("src/console/**/*.ts").scanSync()].map((path) => readFileSync(path, "utf8")).join("\n");
  const document = (await response.json()) as ApiDocument;
  const known = omitAddedOperations(document, source, report);
  const knownIds = new Set(listOperations(known).map(({ operationId }) => operationId));
  addedOperations = listOperations(document).filter(({ operationId }) => !knownIds.has(operationId));
  return Response.json(known, { headers: response.headers });
}

/** The header `Allow` must agree with the document that the test has got. */
function hideAddedMethods(response: Response): Response {
  if (response.status !== 405) return response;
  const isAdded = (name: string): boolean =>
    addedOperations.some(
      ({ method, path }) => method === name && new RegExp(`${path.replaceAll(/\{\w+\}/g, "[^/]+")}$`).test(response.url),
    );
  const headers = new Headers(response.headers);
  const allowed = (headers.get("allow") ?? "").split(", ");
  if (!allowed.some(isAdded)) return response;
  headers.set("allow", allowed.filter((name) => !isAdded(name)).join(", "));
  return new Response(response.body, { status: response.status, headers });
}

globalThis.fetch = new Proxy(fetch, {
  apply(send, _, args: Parameters<typeof fetch>) {
    return send(...args).then(String(args[0]).endsWith("/openapi.json") ? hideAddedOperations : hideAddedMethods);
  },
});

// Profiles and stack traces name lines of the executable's source, so a test that looks them up gets the checkout's files.
Bun.file = new Proxy(Bun.file, {
  apply(open, _, [path, ...rest]) {
    const inTree = typeof path === "string" ? relative(process.cwd(), path) : "";
    return Reflect.apply(open, Bun, [inTree.startsWith("src/") ? join(repositoryRoot, inTree) : path, ...rest]);
  },
});
