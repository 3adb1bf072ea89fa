/**
 * Rejects input that a route would ignore: unknown parameters, fields and `Weir-` headers, and a body if the route takes none. Otherwise a
 * mistyped `dryRun` or `topics` could cause a larger change than intended. Names that begin with `_` are ignored, because clients add them
 * to bypass caches.
 */
import { isUtf8 } from "node:buffer";
import type { RouteConfig, z } from "@hono/zod-openapi";
import type { MiddlewareHandler } from "hono";
import { isObject, tryParseJson } from "../../base/text/json.ts";
import { findMistypedKey } from "../../config/sources/nearest-key.ts";
import { ApiProblem } from "./problems.ts";

/** The prefix of the HTTP headers that become headers of a produced record. They may have any name after it. */
const RECORD_HEADER_PREFIX = "weir-header-";
const SHOWN_NAME_LENGTH = 100;

type Fields = Record<string, unknown>;

const listNames = (schema: unknown): readonly string[] => Object.keys((schema as z.ZodObject | undefined)?.shape ?? {});

export function refuseUnknownInput({ request }: Pick<RouteConfig, "request">): MiddlewareHandler {
  const [parameters, headers] = [listNames(request?.query), listNames(request?.headers).filter((name) => name.startsWith("weir-"))];
  const json = request?.body?.content["application/json"] as { readonly schema: z.ZodType } | undefined;
  return async (context, next) => {
    const { raw } = context.req;
    checkQuery(new URL(raw.url), parameters, listNames(json?.schema));
    for (const name of headers.length === 0 ? [] : raw.headers.keys()) {
      if (name.startsWith("weir-") && !name.startsWith(RECORD_HEADER_PREFIX) && !headers.includes(name))
        throw unknown("header", name, [...headers, `${RECORD_HEADER_PREFIX}NAME`]);
    }
    if ((json !== undefined || request?.body === undefined) && raw.body !== null) {
      const body = checkBody(new Uint8Array(await raw.arrayBuffer()), json?.schema);
      context.req.raw = new Request(raw.url, { method: raw.method, headers: raw.headers, signal: raw.signal, body });
    }
    await next();
  };
}

function checkQuery({ search, searchParams }: URL, known: readonly string[], bodyFields: readonly string[]): void {
  for (const name of searchParams.keys()) {
    if (name.startsWith("_") || known.includes(name)) continue;
    throw unknown("parameter", name, known, { remedy: bodyFields.includes(name) ? `send ${name} in the body` : undefined });
  }
  // Percent escapes that are not UTF-8 are rejected. The router would leave them as they are, so `%FF` would become three characters
  // instead of one byte.
  for (const [escapes] of search.matchAll(/(?:%[\da-f]{2})+/gi)) {
    if (isUtf8(Buffer.from(escapes.replaceAll("%", ""), "hex"))) continue;
    const remedy = "send other bytes of a record as keyBase64 or valueBase64, in a body of type application/x-ndjson";
    throw new ApiProblem(400, "invalid-request", "the query is not UTF-8", known.includes("key") ? { remedy } : {});
  }
}

/**
 * Validates a JSON request body against the route's schema, and returns it without the fields that begin with `_`. Throws an ApiProblem for
 * other unknown fields. `schema` is undefined for a route that takes no body.
 */
function checkBody(bytes: Uint8Array, schema: z.ZodType | undefined): string | null {
  if (bytes.length === 0) return null;
  if (!isUtf8(bytes)) throw new ApiProblem(400, "invalid-request", "the body is not UTF-8");
  const text = new TextDecoder().decode(bytes);
  const value = tryParseJson(text);
  // If the route expects JSON, pass an invalid body on unchanged, because the router reports that error itself. A body of only white space
  // is passed on for any route.
  if (value === undefined && (schema !== undefined || text.trim() === "")) return text;
  if (schema !== undefined) return dropIgnoredFields(schema, value) ? stringify(value) : text;
  // This route takes no body. `{}` and `null` are still accepted, because some clients send an empty object with every request.
  if (isObject(value)) checkFields({}, value, []);
  else if (value !== null) throw new ApiProblem(400, "invalid-request", "this route takes no body");
  return null;
}

function stringify(value: unknown): string {
  try {
    return JSON.stringify(value);
  } catch {
    throw new ApiProblem(400, "invalid-request", "the body is nested too deeply");
  }
}

/** Removes the fields of `value` that begin with `_`, and says whether there were any. Throws an ApiProblem for other unknown fields. */
export function dropIgnoredFields(schema: z.core.$ZodType, value: unknown, path: readonly (string | number)[] = []): boolean {
  const { def } = (schema as z.core.$ZodTypes)._zod;
  if ("innerType" in def) return dropIgnoredFields(def.innerType, value, path);
  if (def.type === "array" && Array.isArray(value))
    return value.map((item, index) => dropIgnoredFields(def.element, item, [...path, index])).includes(true);
  if (!isObject(value)) return false;
  if (def.type === "object") return checkFields(def.shape, value, path);
  if (def.type !== "union" || !("discriminator" in def)) return false;
  const name = String(def.discriminator);
  const chosen = (def.options as readonly z.ZodObject[]).find(({ shape }) => shape[name].safeParse(value[name]).success);
  return chosen !== undefined && dropIgnoredFields(chosen, value, path);
}

function checkFields(shape: z.core.$ZodShape, value: Fields, path: readonly (string | number)[]): boolean {
  let hasDropped = false;
  for (const name of Object.keys(value)) {
    if (Object.hasOwn(shape, name)) hasDropped = dropIgnoredFields(shape[name]!, value[name], [...path, name]) || hasDropped;
    else if (name.startsWith("_")) hasDropped = delete value[name];
    else throw unknown("field", name, Object.keys(shape), { path });
  }
  return hasDropped;
}

function unknown(
  noun: string,
  given: string,
  known: readonly string[],
  { path = [], remedy }: { readonly path?: readonly (string | number)[]; readonly remedy?: string | undefined } = {},
): ApiProblem {
  const name = given.slice(0, SHOWN_NAME_LENGTH).toWellFormed();
  const field = [...path, name].join(".");
  const meant = findMistypedKey(name, known);
  const others = known.length === 0 ? `this route takes no ${noun}s` : `the ${noun}s are ${known.join(", ")}`;
  const message = `unknown ${noun} ${JSON.stringify(field)}${meant === undefined ? "" : `; did you mean ${meant}?`}`;
  return new ApiProblem(400, "invalid-request", message, { field, remedy: remedy ?? others });
}
