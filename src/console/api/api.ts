/** The JSON API under /api/v1. Its routes give its OpenAPI document. */
import type { MiddlewareHandler } from "hono";
import type { ConsoleServices } from "../console-services.ts";
import { Visits } from "../visits/visits.ts";
import { type ApiEnv, type ApiRouter, makeRouter } from "./api-router.ts";
import { ApiProblem } from "./problems.ts";
import { addTopicRoutes } from "./topics/topic-routes.ts";

export const API_PATH = "/api/v1";

/** Each part adds its routes. */
const PARTS: readonly ((api: ApiRouter, services: ConsoleServices) => void)[] = [
  // topics
  addTopicRoutes,

  // records

  // groups

  // cluster

  // access
];

/** `identify` sets the visitor, or refuses the request. */
export function makeApi(services: ConsoleServices, identify: MiddlewareHandler<ApiEnv>): ApiRouter {
  const api = makeRouter();
  api.use(identify, openVisit(services));
  for (const addRoutes of PARTS) addRoutes(api, services);
  api.doc31("/openapi.json", {
    openapi: "3.1.0",
    info: { title: "Weir", version: services.version, description: "Topics, records, groups, brokers and rights of a Weir cluster." },
    servers: [{ url: API_PATH }],
  });
  api.all("*", (context) => {
    throw new ApiProblem(404, "no-such-route", `there is no ${context.req.method} ${context.req.path}`, {
      remedy: `${API_PATH}/openapi.json lists the routes`,
    });
  });
  return api;
}

function openVisit(services: ConsoleServices): MiddlewareHandler<ApiEnv> {
  const visits = new Visits({ ...services, nodeId: services.config.nodeId });
  return async (context, next) => {
    const openKafka = (signal: AbortSignal) => visits.openClient(context.var.visitor, signal);
    const returned = new AbortController();
    context.set("services", services);
    context.set("openKafka", openKafka);
    context.set("kafka", openKafka(AbortSignal.any([returned.signal, context.req.raw.signal])));
    try {
      await next();
    } finally {
      returned.abort();
    }
  };
}
