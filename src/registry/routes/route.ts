/** The type of a route of the schema registry's REST API, and helpers that read its request. */
import type { z } from "zod";
import { isObject } from "../../base/text/json.ts";
import { TimeSlices } from "../../base/time-slices.ts";
import { findMistypedKey } from "../../config/sources/nearest-key.ts";
import { quote, RegistryError } from "../registry-error.ts";
import { isTooDeep, MAX_INT32 } from "../state/stored-records.ts";
import type { Asked, VersionName } from "../work/asked.ts";

export interface RouteRequest extends Asked {
  /**
   * The schema registry context of the request: NAME if the path begins with `/contexts/NAME`, and otherwise the caller's default context.
   */
  readonly context: string;
  /** Whether the path or its subject names a context, which may be the default one. */
  readonly namesContext: boolean;
  /** The path's `:subject`, translated to its stored name. If the path has no subject, it is the name that stands for the whole context. */
  readonly subject: string;
  /** The path's parameter other than `:subject`, such as a version or an id. */
  readonly parameter: string;
  readonly query: URLSearchParams;
  readonly body: Uint8Array;
  /** The size limit of the response. */
  readonly roomBytes: number;
  readonly clusterId: string;
  /** The version of this program. */
  readonly release: { readonly version: string; readonly commitId: string };
}

/**
 * Returns whether the subject names in a schema's references must be translated between the caller's view and the stored form. That is so
 * for a tenant's user, and for any request that addresses a tenant's subject without naming its context. Such callers name a referenced
 * subject as they name any other subject, not relative to the context of `subject`.
 */
export function translatesReferences({ names, namesContext }: RouteRequest, subject: string): boolean {
  return names.member !== undefined || (!namesContext && names.isInTenantContext(subject));
}

/** A response that is already serialized. Any other result of a route is sent as JSON. */
export class Written {
  readonly text: string;
  /** For a schema look-up by id, the subject whose ACLs have allowed the read. The response may be cached for that subject's readers. */
  readonly subject: string | undefined;

  constructor(text: string, subject?: string) {
    this.text = text;
    this.subject = subject;
  }
}

/** The route handlers, by "METHOD /path/:parameter". */
export type Routes = Readonly<Record<string, (request: RouteRequest) => unknown>>;

type ErrorName = ConstructorParameters<typeof RegistryError>[0];

/**
 * An unknown parameter or field is rejected as a typo of a known one only if it has at least this length. Shorter names often differ by one
 * letter without being related.
 */
const MIN_MISTYPED_LENGTH = 5;

/**
 * The maximum number of JSON values in a request body. A schema's text counts as one value. The limit protects the event loop, because the
 * validation library Zod creates an error object for each invalid value without yielding.
 */
const MAX_BODY_VALUES = 100_000;

/** The values that client libraries send for a query parameter that was not set. */
const ABSENT = /^(?:|null|undefined|none)$/i;

export function getText({ query }: RouteRequest, name: string): string | undefined {
  return query.get(name) || undefined;
}

/** Reads a boolean query parameter. Case is ignored, because Python's client writes "True". */
export function getFlag({ query }: RouteRequest, name: string): boolean {
  const text = query.get(name)?.toLowerCase() ?? "";
  if (text === "true" || text === "false" || ABSENT.test(text)) return text === "true";
  throw new RegistryError("BAD_REQUEST", `The parameter ${name} must be true or false, not ${quote(text)}.`);
}

/** Reads a query parameter that is a whole number, such as `limit`. Returns undefined if it is absent or negative. */
function getCount({ query }: RouteRequest, name: string): number | undefined {
  const text = query.get(name) ?? "";
  if (ABSENT.test(text)) return undefined;
  if (!/^-?\d{1,10}$/.test(text))
    throw new RegistryError("BAD_REQUEST", `The parameter ${name} must be a whole number, not ${quote(text)}.`);
  return Number(text) < 0 ? undefined : Number(text);
}

export function getVersionName({ parameter }: RouteRequest): VersionName {
  if (parameter.toLowerCase() === "latest" || parameter === "-1") return "latest";
  if (/^\d{1,10}$/.test(parameter) && Number(parameter) >= 1 && Number(parameter) <= MAX_INT32) return Number(parameter);
  const allowed = `Allowed values are between [1, 2^31-1] and the string "latest".`;
  throw new RegistryError("INVALID_VERSION", `The specified version ${quote(parameter)} is not a valid version id. ${allowed}`);
}

/**
 * Throws a RegistryError if one of `names` is almost a known name, and so probably a typo. Other unknown names are ignored, because newer
 * clients send more of them.
 */
export function refuseMistyped(what: string, names: Iterable<string>, known: readonly string[], code: ErrorName = "BAD_REQUEST"): void {
  for (const name of names) {
    const meant = known.includes(name) || name.length < MIN_MISTYPED_LENGTH ? undefined : findMistypedKey(name, known);
    if (meant !== undefined) throw new RegistryError(code, `The ${what} ${quote(name)} is unknown. Did you mean ${meant}?`);
  }
}

function hasTooManyValues(body: unknown): boolean {
  const values = [body];
  for (const value of values) {
    if (typeof value !== "object" || value === null) continue;
    for (const inner of Array.isArray(value) ? value : Object.values(value)) if (values.push(inner) > MAX_BODY_VALUES) return true;
  }
  return false;
}

/** Parses the request's JSON body, and validates it against the Zod schema `shape`. `code` is the error for valid JSON that fails that. */
export function parseBody<Shape extends z.ZodObject>({ body }: RouteRequest, shape: Shape, code: ErrorName): z.output<Shape> {
  let value: unknown;
  try {
    value = JSON.parse(new TextDecoder("utf-8", { fatal: true }).decode(body));
  } catch (error) {
    const reason = body.length === 0 ? "it is empty" : (error as Error).message.slice(0, 200);
    throw new RegistryError("BAD_REQUEST", `The body of the request is not JSON in UTF-8: ${reason}.`);
  }
  if (isTooDeep(value)) throw new RegistryError("BAD_REQUEST", "The body of the request is nested too deeply.");
  if (hasTooManyValues(value)) throw new RegistryError(code, `The body of the request has more than ${MAX_BODY_VALUES} values.`);
  if (isObject(value)) refuseMistyped("field", Object.keys(value), Object.keys(shape.shape), code);
  const result = shape.safeParse(value);
  if (result.success) return result.data;
  const [issue] = result.error.issues;
  throw new RegistryError(code, `Invalid ${issue?.path.length ? quote(issue.path.join(".")) : "body"}: ${issue?.message.slice(0, 300)}.`);
}

/** Throws a RegistryError if a response of `sizeBytes` exceeds the request's size limit. */
export function expectRoom({ roomBytes }: RouteRequest, sizeBytes: number): void {
  if (sizeBytes <= roomBytes) return;
  const remedy = "Request parts of a list with the parameters offset and limit, and a schema without the parameter format.";
  throw new RegistryError("TOO_LARGE", `The response has more than ${roomBytes} bytes. ${remedy}`);
}

/**
 * Builds a JSON array of what `show` returns for the items, paginated by the query parameters `offset` and `limit`. It yields to the event
 * loop while it works.
 */
export async function writeList<Item>(
  request: RouteRequest,
  items: readonly Item[],
  show: (item: Item) => readonly unknown[],
): Promise<Written> {
  const limit = getCount(request, "limit") ?? Number.POSITIVE_INFINITY;
  let skipped = getCount(request, "offset") ?? 0;
  const slices = new TimeSlices(request.clock, "the schema registry");
  const texts: string[] = [];
  let sizeBytes = 2;
  for (const item of items.slice()) {
    for (const shown of show(item)) {
      if (skipped-- > 0 || texts.length >= limit) continue;
      const text = JSON.stringify(shown);
      texts.push(text);
      sizeBytes += Buffer.byteLength(text) + 1;
      expectRoom(request, sizeBytes);
    }
    if (texts.length >= limit) break;
    if (slices.isOver) await slices.next();
  }
  return new Written(`[${texts.join(",")}]`);
}
