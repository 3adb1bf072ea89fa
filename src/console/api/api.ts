/** The HTTP API under /api/v1. Its OpenAPI document is generated from its routes. */
import type { MiddlewareHandler } from "hono";
import { readConsoleUrl } from "../../config/security/console-url.ts";
import type { Logins } from "../access/logins.ts";
import type { ConsoleServices } from "../console-services.ts";
import { UserClients } from "../users/user-clients.ts";
import { type ApiEnv, type ApiRouter, makeRouter } from "./api-router.ts";
import { addClientRoutes } from "./clients/client-routes.ts";
import { addBrokerRoutes } from "./cluster/broker-routes.ts";
import { addClusterRoutes } from "./cluster/cluster-routes.ts";
import { addEventRoutes } from "./cluster/event-routes.ts";
import { addConnectRoutes } from "./connect/connect-routes.ts";
import { addGroupRoutes } from "./groups/group-routes.ts";
import { addLinkRoutes } from "./links/link-routes.ts";
import { addAccessRoutes } from "./permissions/access-routes.ts";
import { addAclRoutes } from "./permissions/acl-routes.ts";
import { addQuotaRoutes } from "./permissions/quota-routes.ts";
import { addRoleRoutes } from "./permissions/role-routes.ts";
import { addUserRoutes } from "./permissions/user-routes.ts";
import { ApiProblem } from "./problems.ts";
import { addRecordRoutes } from "./records/record-routes.ts";
import { addSubjectRoutes } from "./schemas/subject-routes.ts";
import { addSecuritySchemes, addSessionRoutes } from "./session/session-routes.ts";
import { addTableRoutes } from "./tables/table-routes.ts";
import { addTenantRoutes } from "./tenants/tenant-routes.ts";
import { addTopicRoutes } from "./topics/topic-routes.ts";

export const API_PATH = "/api/v1";

/** The functions that add routes, by the OpenAPI tag of those routes. */
const PARTS: Readonly<Record<string, readonly ((api: ApiRouter, services: ConsoleServices) => void)[]>> = {
  Topics: [addTopicRoutes],
  Records: [addRecordRoutes],
  Tables: [addTableRoutes],
  Schemas: [addSubjectRoutes],
  Groups: [addGroupRoutes],
  Clients: [addClientRoutes],
  Cluster: [addClusterRoutes, addBrokerRoutes, addEventRoutes],
  Links: [addLinkRoutes],
  "Kafka Connect": [addConnectRoutes],
  Access: [addAccessRoutes, addUserRoutes, addRoleRoutes, addAclRoutes, addQuotaRoutes],
  Tenants: [addTenantRoutes],
};

/**
 * Builds the router of the whole API. `identify` sets the user of a request, or rejects the request. `rest` is awaited between the entries
 * of PARTS, so that the event loop can run during the build.
 */
export async function makeApi(
  services: ConsoleServices,
  identify: MiddlewareHandler<ApiEnv>,
  logins: Logins,
  rest: () => Promise<void>,
): Promise<ApiRouter> {
  const api = makeRouter(["Session"]);
  api.use(identify, openUserClient(services));
  addSessionRoutes(api, logins);
  for (const [tag, parts] of Object.entries(PARTS)) {
    await rest();
    const router = makeRouter([tag]);
    for (const addRoutes of parts) addRoutes(router, services);
    api.route("/", router);
  }
  api.doc31("/openapi.json", {
    openapi: "3.1.0",
    info: {
      title: "Weir",
      version: services.version,
      description:
        "Topics, records, tables, schemas, groups, clients, brokers, links, connectors, permissions and tenants of a Weir cluster.",
    },
    servers: [{ url: (readConsoleUrl(services.config)?.prefix ?? "") + API_PATH }],
    security: addSecuritySchemes(api, logins),
  });
  api.all("*", (context) => {
    refuseOtherMethods(api, context.req.method, context.req.path.slice(API_PATH.length));
    throw new ApiProblem(404, "no-such-route", `there is no ${context.req.method} ${context.req.path}`, {
      remedy: `${API_PATH}/openapi.json lists the routes`,
    });
  });
  await rest();
  return api;
}

/** Throws if `path` has routes, and none is for `method`. */
function refuseOtherMethods({ router }: ApiRouter, method: string, path: string): void {
  const hasRoute = (wanted: string): boolean => router.match(wanted, path)[0].some(([[, route]]) => route.method === wanted);
  const methods = ["GET", "POST", "PUT", "PATCH", "DELETE"].filter(hasRoute);
  if (methods.length === 0) return;
  const allow = methods.flatMap((each) => (each === "GET" ? [each, "HEAD"] : each)).join(", ");
  throw new ApiProblem(405, "method-not-allowed", `this path has no ${method}`, { remedy: `use ${allow}`, headers: { allow } });
}

function openUserClient(services: ConsoleServices): MiddlewareHandler<ApiEnv> {
  const userClients = new UserClients({ ...services, nodeId: services.config.nodeId });
  return async (context, next) => {
    const [user, { signal }] = [context.get("user"), context.req.raw];
    const openKafka = (ended: AbortSignal) => userClients.openClient(user, ended);
    // A write leaves no Kafka request open, so its client can serve the next one.
    using own = userClients.borrowClient(user, signal, context.get("recordsBody") !== undefined);
    context.set("services", services);
    context.set("openKafka", openKafka);
    context.set("kafka", own.kafka);
    await next();
  };
}
