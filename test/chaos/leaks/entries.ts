/** The names of all requests and routes that a broker serves. Each list comes from the table by which the broker finds its handler. */
import { join } from "node:path";
import { OWN_SERVICES } from "../../../src/api/own/own-calls.ts";
import { API_PATH, makeApi } from "../../../src/console/api/api.ts";
import { CATALOG_ROOT, REGISTRY_ROOTS } from "../../../src/console/http-listener.ts";
import { OWN_PATHS } from "../../../src/console/http-server.ts";
import { ROUTES as CATALOG_ROUTES } from "../../../src/console/iceberg/catalog-routes.ts";
import { makeRoutes as makeProxyRoutes } from "../../../src/console/rest-proxy/proxy-app.ts";
import type { OwnCall } from "../../../src/protocol/own-tags.ts";
import { ALL_ROUTES as REGISTRY_ROUTES } from "../../../src/registry/routes/routes.ts";
import { repositoryRoot } from "../../support/tools.ts";
import { ApiHarness } from "../../unit/support/api-harness.ts";

const harness = new ApiHarness();

/** By name, such as "Produce". */
export const KAFKA_APIS = new Map(harness.handlers.values().map((handler) => [handler.api.name, handler]));

async function nameOwnCalls(): Promise<ReadonlyMap<string, OwnCall<unknown, object>>> {
  const names = new Map<unknown, string>();
  for (const path of new Bun.Glob("**/*.ts").scanSync({ cwd: join(repositoryRoot, "src/api/own"), absolute: true }))
    for (const [name, value] of Object.entries(await import(path))) names.set(value, name);
  return new Map(OWN_SERVICES.map((service, at) => [names.get(service) ?? `OWN_SERVICES[${at}]`, service.call]));
}

/** By the name of their service, such as "STATS_SERVICE". */
export const OWN_CALLS = await nameOwnCalls();

/** Hono lists middleware and the answers to unknown paths with the method ALL. */
const listRoutes = ({ routes }: { routes: { method: string; path: string }[] }, root: string): string[] =>
  routes.filter(({ method }) => method !== "ALL").map(({ method, path }) => `${method} ${root}${path.replaceAll(/\{.*?\}/g, "")}`);

const below = (root: string, names: Iterable<string>): string[] => Array.from(names, (name) => name.replace(" ", ` ${root}`));

/** Turns the parameter {topic} into :topic. */
export const toPattern = (path: string): string => path.replace("/{prefix}", "").replaceAll(/\{(\w+)\}/g, ":$1");

const config = { ...harness.services.config, getList: () => [] };
const services = { ...harness.services, config } as never;
const api = await makeApi(
  services,
  (_, next) => next(),
  { access: {} } as never,
  async () => {},
);

/** Each is "METHOD /path/:parameter". */
export const HTTP_ROUTES: ReadonlySet<string> = new Set([
  ...OWN_PATHS.keys().map((path) => `GET ${path}`),
  ...listRoutes(api, API_PATH),
  ...below(REGISTRY_ROOTS.http, Object.keys(REGISTRY_ROUTES)),
  ...below(CATALOG_ROOT, CATALOG_ROUTES.keys().map(toPattern)),
  ...listRoutes(makeProxyRoutes(services), ""),
]);

export const ENTRIES: readonly string[] = [...KAFKA_APIS.keys(), ...OWN_CALLS.keys(), ...HTTP_ROUTES];
