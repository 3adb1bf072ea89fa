/** The HTTP routes that list, create, change, close and reopen tenants, as `weir tenant` does. */

import { createRoute } from "@hono/zod-openapi";
import { Trouble } from "../../../base/trouble.ts";
import { tryInTime } from "../../../client/admin/ask-brokers.ts";
import { readTenantCosts } from "../../../client/admin/tenant-costs.ts";
import { askTenants } from "../../../client/admin/tenants.ts";
import type { TenantReport, TenantRequest, TenantSettings } from "../../../protocol/tenants/tenant-call.ts";
import { Operation } from "../../../security/authorizer.ts";
import { type ApiRouter, answers, body, PageQuery, PROBLEMS } from "../api-router.ts";
import { matches, takePage } from "../paging.ts";
import { ApiProblem, findStatus, type Statuses } from "../problems.ts";
import { mayOnCluster, type Scope } from "../scope.ts";
import { readTenantStats } from "../stats/read-stats.ts";
import { NewTenant, Tenant, TenantChange, TenantList, TenantPath } from "./tenant-schemas.ts";

const CHANGED = { 200: answers(Tenant, "All running brokers have applied the change."), ...PROBLEMS };

export function addTenantRoutes(api: ApiRouter): void {
  addList(api);
  addChanges(api);
}

function addList(api: ApiRouter): void {
  api.openapi(
    createRoute({
      method: "get",
      path: "/tenants",
      operationId: "listTenants",
      summary: "List the tenants with their usage, limits and cost",
      description: "DESCRIBE on the cluster lists all tenants. Other users see the tenants of which they are a member or an administrator.",
      request: { query: PageQuery },
      responses: { 200: answers(TenantList, "One page of results, in order of name."), ...PROBLEMS },
    }),
    async (context) => {
      const { kafka, services } = context.var;
      const query = context.req.valid("query");
      const isFound = matches(query.search);
      const found = (await kafka.retrying(() => askTenants(kafka, { verb: "list" }))).filter(({ name }) => isFound(name));
      const list = { total: found.length, mayChange: mayOnCluster(context.var, Operation.ALTER) };
      if (found.length === 0) return context.json({ ...list, items: [], missing: [] }, 200);
      const stats = await readTenantStats(kafka);
      const costs = await tryInTime(services.clock, readTenantCosts(kafka));
      const items = takePage(found, query).map((tenant) => ({
        ...show(tenant),
        ...stats.get(tenant.name),
        dollarsPerMonth: costs?.tenants.find(({ name }) => name === tenant.name)?.dollarsPerMonth.total ?? null,
      }));
      return context.json({ ...list, items, missing: stats.missing }, 200);
    },
  );
}

function addChanges(api: ApiRouter): void {
  api.openapi(
    createRoute({
      method: "post",
      path: "/tenants",
      operationId: "createTenant",
      summary: "Create a tenant",
      description: "Each change of a tenant needs ALTER on the cluster. A tenant can be closed, but not removed.",
      request: { body: body(NewTenant, "The tenant to create. Its name and a dot become the prefix of its topics, groups and users.") },
      responses: { 201: answers(Tenant, "All running brokers know the tenant."), ...PROBLEMS },
    }),
    async (context) => {
      const { name, admins, limits, adopt } = context.req.valid("json");
      const settings = { addAdmins: admins, limits } as TenantSettings;
      return context.json(await change(context.var, { verb: "create", name, settings, adopts: adopt }), 201);
    },
  );
  api.openapi(
    createRoute({
      method: "patch",
      path: "/tenants/{tenant}",
      operationId: "changeTenant",
      summary: "Change the administrators or the limits of a tenant",
      request: { params: TenantPath, body: body(TenantChange, "The changes. Fields that are not named stay as they are.") },
      responses: CHANGED,
    }),
    async (context) => {
      const [name, settings] = [context.req.valid("param").tenant, context.req.valid("json") as TenantSettings];
      return context.json(await change(context.var, { verb: "set", name, settings }), 200);
    },
  );
  const summaries = {
    close: "Close a tenant, and disconnect its members",
    reopen: "Reopen a closed tenant",
  };
  for (const [verb, summary] of Object.entries(summaries)) {
    const route = { path: `/tenants/{tenant}/${verb}`, operationId: `${verb}Tenant`, summary };
    api.openapi(createRoute({ ...route, method: "post", request: { params: TenantPath }, responses: CHANGED }), async (context) => {
      const [name, settings] = [context.req.valid("param").tenant, { isClosed: verb === "close" }];
      return context.json(await change(context.var, { verb: "set", name, settings }), 200);
    });
  }
}

const show = (tenant: TenantReport): Tenant => ({ ...tenant, admins: [...tenant.admins] });

const STATUSES: Statuses = [
  [/^tenant-unknown$/, 404],
  [/^tenant-(?:.*-invalid|unchanged)$/, 400],
  [/^(?:tenants?|cluster-format|authorizer)-/, 409],
];

/** It is not retried, because a creation without a response may have taken effect. */
async function change({ kafka }: Scope, question: TenantRequest): Promise<Tenant> {
  try {
    return show((await askTenants(kafka, question))[0]!);
  } catch (error) {
    const status = error instanceof Trouble ? findStatus(STATUSES, error.code) : undefined;
    if (status === undefined) throw error;
    const { code, message, remedy: forCommands } = error as Trouble;
    const remedy = code === "tenant-prefix-used" ? "choose another name, or adopt such topics and groups" : forCommands;
    throw new ApiProblem(status, code, message, { remedy });
  }
}
