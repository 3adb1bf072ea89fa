/** Signs a request with an account's key (https://learn.microsoft.com/rest/api/storageservices/authorize-with-shared-key). */
import { createHmac } from "node:crypto";
import type { HttpRequest } from "../http/send-request.ts";
import { compareKeys } from "../keys.ts";

/** The headers that follow Content-Length in the string to sign. */
const STANDARD_HEADERS = [
  "content-md5",
  "content-type",
  "date",
  "if-modified-since",
  "if-match",
  "if-none-match",
  "if-unmodified-since",
  "range",
];

/** Signs the request, and returns the value for its `Authorization` header. */
export function signWithKey(account: string, key: Uint8Array, { method, url, headers }: HttpRequest): string {
  const { pathname, searchParams } = new URL(url);
  const length = headers["content-length"] ?? "0";
  const parameters = [...searchParams].map(([name, value]): [string, string] => [name.toLowerCase(), value]);
  const lines = [
    method,
    headers["content-encoding"] ?? "",
    headers["content-language"] ?? "",
    length === "0" ? "" : length,
    ...STANDARD_HEADERS.map((name) => headers[name] ?? ""),
    ...toSortedLines(Object.entries(headers).filter(([name]) => name.startsWith("x-ms-"))),
    `/${account}${pathname}`,
    ...toSortedLines(parameters),
  ];
  return `SharedKey ${account}:${createHmac("sha256", key).update(lines.join("\n")).digest("base64")}`;
}

function toSortedLines(pairs: readonly (readonly [string, string])[]): string[] {
  return pairs.toSorted(([left], [right]) => compareKeys(left, right)).map(([name, value]) => `${name}:${value}`);
}
