/**
 * The read routes of Iceberg's REST API. A table has the ACLs of its topic. DESCRIBE lets a user see it, and READ lets them load it. For a
 * user without DESCRIBE, the table does not exist.
 *
 * A table's metadata is forwarded as text without parsing, because its snapshot ids need 64 bits.
 */

import { filterInSlices, sortInSlices } from "../../base/collections/in-slices.ts";
import { Trouble } from "../../base/trouble.ts";
import { startListing } from "../../client/start-listing.ts";
import { TABLE_POINTERS, type TablePointer } from "../../metadata/maps/table-pointers.ts";
import { getLastingTables } from "../../metadata/undelete/kept-tables.ts";
import { AclResource, isOutsideTenant, Operation, type Who } from "../../security/authorizer.ts";
import { ApiProblem } from "../api/problems.ts";
import type { ConsoleServices } from "../console-services.ts";
import { CATALOG_ROOT } from "../http-listener.ts";

interface Call {
  readonly services: ConsoleServices;
  readonly who: Who;
  readonly request: Request;
  readonly query: URLSearchParams;
  /** The table name in the request's path, or "" if the path has none. */
  readonly table: string;
}

type Route = (call: Call) => Response | Promise<Response>;

/** The name by which the log refers to a catalog request that an ACL has denied. */
const REQUEST_NAME = "Iceberg catalog";

const NAMESPACES = "/v1/{prefix}/namespaces";
const NAMESPACE = `${NAMESPACES}/{namespace}`;
const TABLE = `${NAMESPACE}/tables/{table}`;

const noContent = (): Response => new Response(null, { status: 204 });
const quote = (name: string): string => JSON.stringify(name.slice(0, 250));

/** The routes that the catalog advertises. Each key is spelled as in the `endpoints` field of GET /v1/config. */
const ENDPOINTS = new Map<string, Route>([
  [`GET ${NAMESPACES}`, listNamespaces],
  [`GET ${NAMESPACE}`, ({ services }) => Response.json({ namespace: [services.config.table.namespace], properties: {} })],
  [`HEAD ${NAMESPACE}`, noContent],
  [`GET ${NAMESPACE}/tables`, listTables],
  [`GET ${TABLE}`, loadTable],
  [`HEAD ${TABLE}`, (call) => findTable(call, [Operation.DESCRIBE]).then(noContent)],
  [`GET ${TABLE}/credentials`, loadCredentials],
]);

/** All routes. Clients that ignore the advertised `endpoints` also send metrics reports and ask for views, so those have routes too. */
export const ROUTES = new Map<string, Route>([
  ...ENDPOINTS,
  ["GET /v1/config", describeCatalog],
  [`POST ${TABLE}/metrics`, noContent],
  [`GET ${NAMESPACE}/views`, () => Response.json({ identifiers: [] })],
  [`GET ${NAMESPACE}/views/{table}`, () => Promise.reject(new ApiProblem(404, "no-such-view", "this catalog has no views"))],
]);

/**
 * Finds the Iceberg catalog's route for a request, and runs it. `path` is the URL path without the leading /iceberg. Rejects with an
 * ApiProblem if the request cannot be served.
 */
export async function answerRoute(services: ConsoleServices, who: Who, request: Request, path: string): Promise<Response> {
  const { catalog, namespace: own } = services.config.table;
  if (catalog !== undefined) {
    const warehouse = catalog.warehouse === undefined ? "" : `, warehouse ${catalog.warehouse}`;
    const remedy = `use the catalog at ${catalog.uri}${warehouse}, namespace ${own}`;
    throw new ApiProblem(404, "outside-catalog", "the tables of this cluster are in another catalog", { remedy });
  }
  const { pattern, namespace, table = "" } = parsePath(path);
  const isRead = request.method === "GET" || request.method === "HEAD";
  const route = ROUTES.get(`${request.method} ${pattern}`) ?? (isRead ? ROUTES.get(`GET ${pattern}`) : undefined);
  if (route === undefined && isRead) {
    const remedy = `the catalog's URI ends with ${CATALOG_ROOT}, and ${CATALOG_ROOT}/v1/config lists its routes`;
    throw new ApiProblem(404, "no-such-route", `Weir's Iceberg catalog has no path ${quote(path || "/")}`, { remedy });
  }
  if (route === undefined) {
    const remedy = "set weir.table on a topic to create a table, produce records to change it, and use `weir table drop` to drop it";
    throw new ApiProblem(403, "read-only", "Weir's Iceberg catalog is read-only", { remedy });
  }
  // If the path names a table, an unknown namespace is reported as an unknown table, because clients expect that error there.
  if (namespace !== undefined) checkNamespace(services, namespace, pattern.includes("/tables/") ? "no-such-table" : "no-such-namespace");
  return route({ services, who, request, table, query: new URL(request.url).searchParams });
}

/**
 * Splits a path into its route pattern, namespace and table. Percent escapes are not decoded, because no valid name needs them. The table
 * name is lowercased, because SQL engines send it as it was typed.
 */
function parsePath(path: string): { pattern: string; namespace?: string | undefined; table?: string | undefined } {
  const match = /^\/v1\/namespaces(?:\/([^/]+)(?:(\/[^/]+)(?:\/([^/]+)(.*))?)?)?$/.exec(path);
  if (match === null) return { pattern: path };
  const [, namespace, kind = "", table, rest = ""] = match;
  const pattern = namespace === undefined ? NAMESPACES : `${NAMESPACE}${kind}${table === undefined ? "" : "/{table}"}${rest}`;
  return { pattern, namespace, table: table?.toLowerCase() };
}

function checkNamespace({ config }: ConsoleServices, namespace: string, code: string): void {
  if (namespace === config.table.namespace) return;
  throw new ApiProblem(404, code, `there is no namespace ${quote(namespace)}`, { remedy: `all tables are in ${config.table.namespace}` });
}

/**
 * Responds to GET /v1/config. The bucket's address is sent as a default and not as an override, because a client may reach the bucket at
 * another address.
 */
function describeCatalog({ services }: Call): Response {
  return Response.json({ defaults: services.config.table.store.access, overrides: {}, endpoints: [...ENDPOINTS.keys()] });
}

function listNamespaces({ services, query }: Call): Response {
  const parent = query.get("parent");
  if (parent) checkNamespace(services, parent, "no-such-namespace");
  return Response.json({ namespaces: parent ? [] : [[services.config.table.namespace]] });
}

/** Lists the tables that the user may describe. The token for the next page is the last table name of this page. */
async function listTables({ services, who, query }: Call): Promise<Response> {
  const [after, size] = [query.get("pageToken") ?? "", query.get("pageSize")];
  if (size !== null && !/^[1-9]\d{0,9}$/.test(size))
    throw new ApiProblem(400, "invalid-request", "pageSize must be a whole number above 0");
  if (after === "") await readOn(services);
  const isShown = (name: string): boolean => {
    const found = name > after ? getTable(services, who, name) : undefined;
    return found !== undefined && services.authorizer.isAllowed(who, Operation.DESCRIBE, AclResource.TOPIC, found.topic, true);
  };
  const slices = startListing(services);
  const { image } = services.metadata;
  const shown = await filterInSlices(slices, new Set([...TABLE_POINTERS.resources(image), ...getLastingTables(image).keys()]), isShown);
  const names = await sortInSlices(slices, shown, (left, right) => (left < right ? -1 : 1));
  const page = size === null ? names : names.slice(0, Number(size));
  const identifiers = page.map((name) => ({ namespace: [services.config.table.namespace], name }));
  return Response.json({ identifiers, "next-page-token": page.length < names.length ? page.at(-1) : null });
}

async function loadTable(call: Call): Promise<Response> {
  const { services, request } = call;
  const pointer = await findTable(call, [Operation.DESCRIBE, Operation.READ]);
  const file = `${pointer.location}/${pointer.metadataFile}`;
  // Credentials expire, so a response that has them is never "not modified".
  const etag = services.config.table.credentialsRole === undefined ? `"${Bun.hash(file).toString(36)}"` : undefined;
  const headers = etag === undefined ? {} : { etag };
  if (etag !== undefined && request.headers.get("if-none-match")?.includes(etag)) return new Response(null, { status: 304, headers });
  const catalog = await services.loadCatalog();
  const [metadata, credentials] = await Promise.all([catalog.readMetadataText(pointer).catch(blameStore), vend(call, pointer)]);
  const rest = JSON.stringify({ "metadata-location": file, config: credentials[0]?.config ?? {}, "storage-credentials": credentials });
  return new Response(`{"metadata":${metadata},${rest.slice(1)}`, { headers: { ...headers, "content-type": "application/json" } });
}

async function loadCredentials(call: Call): Promise<Response> {
  return Response.json({ "storage-credentials": await vend(call, await findTable(call, [Operation.DESCRIBE, Operation.READ])) });
}

/**
 * Returns temporary object store credentials for the table's files, if a role for such credentials is configured. The result also names the
 * catalog path at which Iceberg's Java client can renew them.
 */
async function vend({ services, who, table }: Call, { location }: TablePointer) {
  const { credentialsRole, namespace, store } = services.config.table;
  if (credentialsRole === undefined || store.vendingSettings === undefined) return [];
  const access = await (await services.loadCatalog()).vendAccess(location, who.principal).catch(blameStore);
  const renewal = { [store.vendingSettings.renewalProperty]: `v1/namespaces/${namespace}/tables/${table}/credentials` };
  return [{ prefix: location, config: { ...access, ...renewal } }];
}

/**
 * Rethrows a failure of the object store as HTTP status 500, or as 503 if it is retryable. A 4xx status would be wrong, because the request
 * is not at fault, and a client would take 404 to mean that the table does not exist.
 */
function blameStore(error: unknown): never {
  if (!(error instanceof Trouble)) throw error;
  throw new ApiProblem(error.retryable ? 503 : 500, error.code, error.message, { remedy: error.remedy });
}

async function findTable({ services, who, table }: Call, needs: readonly Operation[]): Promise<TablePointer> {
  await readOn(services);
  const found = getTable(services, who, table);
  const lacking =
    found && needs.find((need) => !services.authorizer.isAllowed(who, need, AclResource.TOPIC, found.topic, false, REQUEST_NAME));
  if (found === undefined || lacking === Operation.DESCRIBE) {
    throw new ApiProblem(404, "no-such-table", `there is no table ${quote(table)}`, { remedy: "`weir table list` shows the tables" });
  }
  if (lacking === undefined) return found.pointer;
  throw new ApiProblem(403, "forbidden", `${quote(who.principal)} may not read table ${table}`, {
    remedy: `it needs READ on topic ${found.topic}`,
  });
}

/**
 * Returns an Iceberg table's metadata pointer and the name of its topic. Returns undefined if the topic is deleted, unless the table has
 * the only copy of rows. A tenant's member also gets undefined for a topic outside the tenant, even for a shared one.
 */
function getTable(
  { metadata: { image }, authorizer }: ConsoleServices,
  who: Call["who"],
  name: string,
): { pointer: TablePointer; topic: string } | undefined {
  const pointer = TABLE_POINTERS.get(image, name);
  const topic = pointer && image.getTopicById(pointer.topicId);
  const found = pointer && topic ? { pointer, topic: topic.name } : getLastingTables(image).get(name);
  return found && !isOutsideTenant(authorizer, who, found.topic) ? found : undefined;
}

/** Catches up with the metadata log, because another broker may have just created a table or committed a snapshot to it. */
async function readOn({ metadata }: ConsoleServices): Promise<void> {
  if ((await metadata.readOn()) !== false) return;
  throw new ApiProblem(503, "store-unavailable", "this broker cannot read the metadata log now", { remedy: "try again" });
}
