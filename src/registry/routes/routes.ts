/** Finds and runs the route of a schema registry request. Each path is also served below `/contexts/NAME`, for that context. */
import type { RegistryAnswer } from "../../protocol/registry-request.ts";
import { DEFAULT_CONTEXT, qualify, toContext } from "../../schema/subject-names.ts";
import type { RegistryCall } from "../cluster/registry-call.ts";
import { quote, RegistryError } from "../registry-error.ts";
import type { RegistryOptions } from "../registry-options.ts";
import { RegistryPermissions } from "../registry-permissions.ts";
import type { RegistryStore } from "../state/registry-store.ts";
import { VALIDATION_ROUTES } from "../validation/id-route.ts";
import { expectRoom, type RouteRequest, type Routes, refuseMistyped, Written } from "./route.ts";
import { SCHEMA_ROUTES } from "./schema-routes.ts";
import { SETTING_ROUTES } from "./setting-routes.ts";
import { SUBJECT_ROUTES } from "./subject-routes.ts";

/** Clients and probes ask for the root to see whether a registry is there. */
const ROOT_ROUTES: Routes = {
  "GET /": () => ({}),
  "POST /": () => ({}),
  "GET /v1/metadata/id": ({ clusterId }) => ({
    scope: { path: [], clusters: { "kafka-cluster": clusterId, "schema-registry-cluster": "schema-registry" } },
    id: "",
  }),
  "GET /v1/metadata/version": ({ release }) => release,
  // `weir schema import` reads this list of the cluster's tenants, so that an import from another registry leaves their subjects and
  // settings alone.
  "GET /v1/metadata/tenants": ({ permissions, names }) => {
    permissions.demandCluster("import schemas");
    return names.listTenants();
  },
};

/** The query parameters of all routes, for detecting typos. `deleted_only` and `reference_format` are the spellings of Python's client. */
const PARAMETERS = [
  ...["subjectPrefix", "contextPrefix", "subject", "deleted", "deletedOnly", "deleted_only", "latestOnly", "offset", "limit", "permanent"],
  ...["normalize", "verbose", "format", "referenceFormat", "reference_format", "findTags", "fetchMaxId", "ruleType", "aliases"],
  ...["key", "value", "defaultToGlobal", "force", "recursive"],
];

const splitPath = (path: string): string[] => path.split("/").filter((segment) => segment !== "");

export const ALL_ROUTES: Routes = { ...ROOT_ROUTES, ...SCHEMA_ROUTES, ...SUBJECT_ROUTES, ...SETTING_ROUTES, ...VALIDATION_ROUTES };

const ROUTES = Object.entries(ALL_ROUTES).map(([name, run]) => {
  const [method = "", path = ""] = name.split(" ");
  return { method, pattern: splitPath(path), run };
});

function decodeSegment(segment: string): string {
  try {
    return decodeURIComponent(segment);
  } catch {
    throw new RegistryError("BAD_REQUEST", `The path has a wrong percent sign in ${quote(segment)}. Write % as %25.`);
  }
}

/** Finds the handler for a request, and extracts the path's parameters. `home` is the caller's default context. Throws a RegistryError. */
function findRoute(method: string, path: string, home: string) {
  const all = splitPath(path).map(decodeSegment);
  const named = all[0] === "contexts" && all.length > 2 ? all[1] : undefined;
  const context = named === undefined || toContext(named) === DEFAULT_CONTEXT ? home : toContext(named);
  const segments = named === undefined ? all : all.slice(2);
  const fitting = ROUTES.filter(
    ({ pattern }) => pattern.length === segments.length && pattern.every((part, index) => part[0] === ":" || part === segments[index]),
  );
  const route = fitting.find((each) => each.method === method);
  if (route === undefined && fitting.length > 0) {
    throw new RegistryError("METHOD_NOT_ALLOWED", `HTTP 405 Method Not Allowed. Use ${fitting.map((each) => each.method).join(" or ")}.`);
  }
  // An unknown path must get status 404. Confluent's serializers request /associations, which Weir does not implement, and carry on after a
  // 404.
  if (route === undefined) {
    const remedy = all[0] === "registry" ? ". The registry's URL has one /registry too many. Its own listener serves it at the root." : "";
    throw new RegistryError("NO_SUCH_ROUTE", `HTTP 404 Not Found${remedy}`);
  }
  const written = segments[route.pattern.indexOf(":subject")] ?? "";
  const namesContext = named !== undefined || written.startsWith(":.");
  const parameter = segments[route.pattern.findIndex((part) => part[0] === ":" && part !== ":subject")] ?? "";
  return { run: route.run, context, namesContext, written, parameter };
}

/**
 * Runs one request of the schema registry's REST API. For a lookup by schema id, the result's `subject` is the subject that the caller was
 * allowed to read. Rejects with a RegistryError or a `Trouble` error.
 */
export async function answerRequest(
  { method, target, body, caller, roomBytes, hasStoredNames }: RegistryCall,
  { authorizer, config, clock, logger, getDecoder, metadata, release }: RegistryOptions,
  openStore: () => Promise<RegistryStore>,
): Promise<RegistryAnswer & { readonly subject?: string | undefined }> {
  const queryAt = target.includes("?") ? target.indexOf("?") : target.length;
  const permissions = new RegistryPermissions(authorizer, metadata.image, caller, hasStoredNames);
  const { names } = permissions;
  const { run, written, ...path } = findRoute(method, target.slice(0, queryAt), names.home);
  permissions.demandInside(qualify("", path.context));
  const query = new URLSearchParams(target.slice(queryAt));
  refuseMistyped("parameter", query.keys(), PARAMETERS);
  const who = caller === "broker" ? { principal: "broker" } : caller;
  const store = await openStore();
  const request: RouteRequest = {
    ...store,
    ...path,
    subject: names.read(written, store.state, path.context),
    query,
    wantsShortMaps: query.get("maps") === "short",
    body,
    roomBytes,
    permissions,
    names,
    config,
    clock,
    getDecoder,
    clusterId: metadata.image.clusterId,
    release,
    report: (done) =>
      logger.info("registry.changed", `${JSON.stringify(who.principal)} ${done} in the schema registry`, {
        principal: who.principal,
        host: "host" in who ? who.host : undefined,
      }),
  };
  const result = await run(request);
  const { text, subject } = result instanceof Written ? result : new Written(JSON.stringify(result));
  if (method !== "DELETE") expectRoom(request, Buffer.byteLength(text));
  return { status: 200, body: Buffer.from(text), subject };
}
