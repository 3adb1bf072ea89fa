/**
 * The requests with which each HTTP route is tried. Those of the API follow from the limits in its OpenAPI document. The other routes have
 * no such document, so each one that takes a body needs an entry in BODIES.
 */
import { API_PATH } from "../../../src/console/api/api.ts";
import { type ApiDocument, listOperations, makeRequest, type Operation, type Schema } from "../../support/api-operations.ts";
import { passwordOf } from "../../support/secured-broker.ts";
import { toPattern } from "../leaks/entries.ts";
import type { Call } from "./crowd.ts";
import { type LimitedBroker, MEBIBYTE, makeLargeSchema, USERS } from "./limited-broker.ts";

export interface Case extends Call {
  readonly name: string;
  /** The number of connections that send it at once. */
  readonly count: number;
}

/** The open requests that one user may have at the API. */
export const OPEN_REQUESTS = 128;
const HEAD_BYTES = 16 * 1024;
/** Changes go to these, so that they leave the data of the reads alone. The broker 99 does not exist. */
export const SCRATCH = { topic: "scratch", group: "scratch", subject: "scratch", link: "absent", tenant: "scratch", id: 99, name: "made" };
/** The broker may look these up as host names, so they never get made-up text. */
const ADDRESSES = ["from", "host", "ip"];

export const toBytes = (value: unknown): Uint8Array => Buffer.from(JSON.stringify(value));

/** Fills JSON up with white space. */
export const padTo = (json: Uint8Array, bytes: number): Uint8Array => Buffer.alloc(bytes, " ").fill(json, 0, json.length);

/** A list of empty objects, which takes the most memory for its size. */
const makeDense = (field: string, bytes: number): Uint8Array => Buffer.from(`{"${field}":[${"{},".repeat(bytes / 3 - 10)}{}]}`);

const SCHEMA = { schema: makeLargeSchema("Scratch") };
const V2 = { records: Array(10_000).fill({ value: "" }) };
const V3 = { value: { type: "STRING", data: "x".repeat(1_000_000) } };
const REGISTRY_BYTES = 2 * MEBIBYTE;
const RECORDS_BYTES = 32 * MEBIBYTE;

/** By the end of a route: a large body that it accepts, and its limit. The first match counts. */
const BODIES: readonly (readonly [RegExp, unknown, number])[] = [
  [/^POST \/registry\/$/, {}, REGISTRY_BYTES],
  [/^POST \/registry\/.*\/tags$/, { metadata: { properties: { owner: "x".repeat(10_000) } } }, REGISTRY_BYTES],
  [/^POST \/registry\/(?:compatibility\/)?subjects\/:subject(?:\/versions(?:\/:version)?)?$/, SCHEMA, REGISTRY_BYTES],
  [/^PUT \/registry\/config/, { compatibility: "BACKWARD" }, REGISTRY_BYTES],
  [/^PUT \/registry\/mode/, { mode: "READWRITE" }, REGISTRY_BYTES],
  [/^POST \/iceberg\/.*\/metrics$/, {}, MEBIBYTE],
  [/^POST \/iceberg\/v1\/oauth\/tokens$/, {}, 16 * 1024],
  [/^POST \/topics\/:topic(?:\/partitions\/:partition)?$/, V2, RECORDS_BYTES],
  [/^POST (?:\/kafka)?\/v3\/clusters\/:clusterId\/topics\/:topic\/:route$/, V3, RECORDS_BYTES],
];

/** Returns values of a schema at each of its limits, times `factor`. Lists and text without a limit fill a body. */
function* listExtremes(document: ApiDocument, given: Schema, usual: unknown, factor: number, name: string): Generator<[string, unknown]> {
  const schema = document.components.schemas[given.$ref?.split("/").at(-1) ?? ""] ?? given;
  const [type] = [schema.type].flat();
  const sample = (of: Schema) =>
    makeRequest(document, { path: "", requestBody: { content: { "application/json": { schema: of } } } } as never, {}).body;
  for (const form of schema.allOf ?? schema.anyOf ?? schema.oneOf ?? []) yield* listExtremes(document, form, sample(form), factor, name);
  if (schema.enum !== undefined || ADDRESSES.includes(name)) return;
  if (type === "string") yield [name, "1".repeat((schema.maxLength ?? 249) * factor)];
  if (type === "integer" || type === "number") yield [name, (schema.maximum ?? Number.MAX_SAFE_INTEGER) * factor];
  if (type === "array") {
    const item = (usual as unknown[] | undefined)?.[0] ?? sample(schema.items!);
    const fitting = Math.floor((MEBIBYTE - 1000) / (JSON.stringify(item).length + 5));
    const vary = (at: number) => (typeof item === "number" ? at : typeof item === "string" ? `${item}${at}` : item);
    yield [`${name}[]`, Array.from({ length: Math.min(schema.maxItems ?? fitting, fitting) * factor }, (_, at) => vary(at))];
    for (const [inner, value] of listExtremes(document, schema.items!, item, factor, name)) yield [inner, [value]];
  }
  if (type !== "object") return;
  const fields = (usual ?? sample(schema)) as Record<string, unknown>;
  if (schema.properties === undefined)
    yield [`${name}{}`, Object.fromEntries(Array.from({ length: 60_000 * factor }, (_, at) => [`k${at}`, "1"]))];
  for (const [field, each] of Object.entries(schema.properties ?? {}))
    for (const [inner, value] of listExtremes(document, each, fields[field], factor, field)) yield [inner, { ...fields, [field]: value }];
}

function listApiCases(document: ApiDocument, operation: Operation, known: Record<string, unknown>): Case[] {
  const { method, parameters = [], requestBody } = operation;
  const make = (more: Record<string, unknown> = {}, body?: unknown): Call => {
    const made = makeRequest(document, operation, { ...known, ...more });
    const content = body ?? made.body;
    return { method, path: API_PATH + made.path, body: content === undefined ? undefined : toBytes(content) };
  };
  const usual = make();
  const schema = requestBody?.content["application/json"]?.schema;
  const cases = [1, 10].flatMap((factor) => {
    const ofParameters = parameters
      .filter((each) => each.in !== "header")
      .flatMap(({ name, schema }) =>
        [...listExtremes(document, schema, undefined, factor, name)].map(([, value]) => [name, make({ [name]: value })] as const),
      );
    const extremes =
      schema === undefined ? [] : [...listExtremes(document, schema, makeRequest(document, operation, known).body, factor, "")];
    const ofBody = extremes.map(([name, body]) => [name, make({}, body)] as const);
    return [...ofParameters, ...ofBody].map(([name, call]) => ({ ...call, name: `${name} x${factor}`, count: 1, factor }));
  });
  const isLegal = ({ factor, body }: (typeof cases)[number]): boolean => factor === 1 && body !== undefined && body.length <= MEBIBYTE;
  const largest = cases.filter(isLegal).sort((a, b) => b.body!.length - a.body!.length)[0];
  const maxBytes =
    operation.operationId === "produceRecords" ? RECORDS_BYTES : operation.path.startsWith("/session") ? HEAD_BYTES : MEBIBYTE;
  const page = parameters.find(({ name }) => name === "limit")?.schema.maximum;
  const fullest = page === undefined ? usual : make({ limit: page });
  return [...listCommonCases(usual, largest ?? fullest, maxBytes, fullest), ...cases];
}

/** The first case is the usual request. */
function listCommonCases(usual: Call, largest: Call, maxBytes: number, inThrong = usual): Case[] {
  const one = (name: string, change: Partial<Call>): Case => ({ ...usual, ...change, name, count: 1 });
  const withQuery = (bytes: number) => ({ path: `${usual.path}${usual.path.includes("?") ? "&" : "?"}_=${"x".repeat(bytes)}` });
  const json = usual.body ?? toBytes({});
  const ofBodies = ["GET", "HEAD"].includes(usual.method)
    ? []
    : [
        one("body x1", { body: padTo(json, maxBytes) }),
        one("dense body", { body: makeDense("records", Math.min(maxBytes, 4 * MEBIBYTE)) }),
        // The broker rejects the announced size, so the rest is never sent.
        one("body x10", { body: json, headers: { "content-length": `${10 * maxBytes}` } }),
      ];
  return [
    one("usual", {}),
    one("query x1", withQuery(HEAD_BYTES - 1000)),
    one("query x10", withQuery(10 * HEAD_BYTES)),
    ...ofBodies,
    { ...largest, name: "crowd x1", count: OPEN_REQUESTS },
    { ...inThrong, name: "crowd x10", count: 10 * OPEN_REQUESTS },
  ];
}

/** `route` is "METHOD /path/:parameter". Throws if nothing says what to send to it. */
export function listRouteCases(route: string, document: ApiDocument, broker: LimitedBroker): Case[] {
  const [method = "", pattern = ""] = route.split(" ");
  const isRead = method === "GET" || method === "HEAD";
  const ofLogin = { user: USERS[0], password: passwordOf(USERS[0]!) };
  const known = { ...broker.names, ...(!isRead && { ...SCRATCH, ...ofLogin, from: broker.source.weir.bootstrap }) };
  const operation = listOperations(document).find((each) => each.method === method && API_PATH + toPattern(each.path) === pattern);
  if (operation !== undefined) return listApiCases(document, operation, isRead ? { ...known, ...READS[operation.operationId] } : known);
  const fill = (toText: (name: string) => unknown): string => pattern.replaceAll(/(?<=\/):(\w+)/g, (_, name) => `${toText(name)}`);
  const path = fill((name) => (known as Record<string, unknown>)[name]);
  const [, content, maxBytes = MEBIBYTE] = BODIES.find(([routes]) => routes.test(route)) ?? [];
  if (path.includes("undefined") || (content === undefined && ["POST", "PUT", "PATCH"].includes(method)))
    throw new Error(`no request is known for ${route}`);
  const usual = { method, path, body: content === undefined ? undefined : toBytes(content) };
  const long = pattern.includes(":")
    ? [1000, 4000].map((size) => ({ ...usual, path: fill(() => "1".repeat(size)), name: `names of ${size}`, count: 1 }))
    : [];
  return [...listCommonCases(usual, usual, maxBytes), ...long];
}

/** The parameters that a read needs to find something, beyond the broker's names. */
const READS: Readonly<Record<string, object>> = {
  readRecord: { topic: "bulk", offset: 0 },
  downloadRecord: { topic: "bulk", offset: 0 },
  getTopicTable: { topic: "lake" },
  diffSchemaVersions: { from: 1, to: 2 },
};
