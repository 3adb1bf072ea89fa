/** The HTTP routes that list, create, change, close, reopen and delete tenants, as `weir tenant` does. */

import { createRoute } from "@hono/zod-openapi";
import { Trouble } from "../../../base/trouble.ts";
import { tryInTime } from "../../../client/admin/ask-brokers.ts";
import { listFirstTenantWarnings } from "../../../client/admin/tenants/first-tenant.ts";
import { readTenantCosts } from "../../../client/admin/tenants/tenant-costs.ts";
import { askTenants, planTenant } from "../../../client/admin/tenants/tenants.ts";
import type { TenantFields } from "../../../protocol/report-schemas.ts";
import { CONFLICTS_CODE } from "../../../protocol/tenants/adoption.ts";
import type { TenantCreation, TenantRequest, TenantSettings } from "../../../protocol/tenants/tenant-call.ts";
import { Operation } from "../../../security/authorizer.ts";
import { type ApiRouter, answers, body, PageQuery, PROBLEMS } from "../api-router.ts";
import { matches, takePage } from "../paging.ts";
import { ApiProblem, findStatus, type Statuses } from "../problems.ts";
import { mayOnCluster, type Scope } from "../scope.ts";
import { readTenantStats } from "../stats/read-stats.ts";
import { AdoptionPlan, CreatedTenant, DeletionQuery, NewTenant, Tenant, TenantChange, TenantList, TenantPath } from "./tenant-schemas.ts";

const CHANGED = { 200: answers(Tenant, "All running brokers have applied the change."), ...PROBLEMS };

export function addTenantRoutes(api: ApiRouter): void {
  addList(api);
  addChanges(api);
  addDeletion(api);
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
        ...tenant,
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
      description: "Each change of a tenant needs ALTER on the cluster.",
      request: { body: body(NewTenant, "The tenant to create. Its name and a dot become the prefix of its topics, groups and users.") },
      responses: {
        200: answers(AdoptionPlan, "The result of a dry run."),
        201: answers(CreatedTenant, "All running brokers know the tenant."),
        ...PROBLEMS,
      },
    }),
    async (context) => {
      const { name, admins, groups, clients, limits, adopt, acceptConflicts, dryRun } = context.req.valid("json");
      const settings = { addAdmins: admins, addGroups: groups, addClients: clients, limits } as TenantSettings;
      const creation: TenantCreation = {
        verb: "create",
        name,
        settings,
        adopts: adopt,
        ...(acceptConflicts && { acceptsConflicts: true }),
      };
      const listWarnings = () => listFirstTenantWarnings(context.var.kafka, name);
      if (!dryRun) return context.json({ ...(await change(context.var, creation)), warnings: [...(await listWarnings())] }, 201);
      const { adopted, conflicts, warnings } = await planTenant(context.var.kafka, creation).catch(throwProblem);
      return context.json({ adopted: [...adopted], conflicts: [...conflicts], warnings: [...warnings, ...(await listWarnings())] }, 200);
    },
  );
  api.openapi(
    createRoute({
      method: "patch",
      path: "/tenants/{tenant}",
      operationId: "changeTenant",
      summary: "Change the administrators, groups, clients or limits of a tenant",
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

function addDeletion(api: ApiRouter): void {
  api.openapi(
    createRoute({
      method: "delete",
      path: "/tenants/{tenant}",
      operationId: "deleteTenant",
      summary: "Delete an empty tenant",
      description: "It must have no topics, deleted topics, groups, subjects, passwords, ACLs, delegation tokens or OAuth clients.",
      request: { params: TenantPath, query: DeletionQuery },
      responses: { 204: { description: "All running brokers have applied the deletion." }, ...PROBLEMS },
    }),
    async (context) => {
      const releases = context.req.valid("query").releaseName === "true";
      await ask(context.var, { verb: "delete", name: context.req.valid("param").tenant, releases });
      return context.body(null, 204);
    },
  );
}

const change = async (scope: Scope, question: TenantRequest): Promise<Tenant> => (await ask(scope, question))[0]!;

const STATUSES: Statuses = [
  [/^tenant-unknown$/, 404],
  [/^tenant-(?:.*-invalid|unchanged)$/, 400],
  [/^(?:tenants?|authorizer)-/, 409],
];

/**
 * Sends a tenant request to the broker, and turns its errors into HTTP errors. The request is not retried, because a creation may have
 * taken effect although its response was lost.
 */
function ask({ kafka }: Scope, question: TenantRequest): Promise<readonly TenantFields[]> {
  return askTenants(kafka, question).catch(throwProblem);
}

/** Remedies for the HTTP API, by error code. They replace the usual ones, which name command-line options. */
const REMEDIES: Readonly<Record<string, string>> = {
  "tenant-prefix-used": "choose another name, or adopt such topics and groups",
  [CONFLICTS_CODE]: "see each conflict in a dry run, and resolve or accept them",
};

function throwProblem(error: unknown): never {
  const status = error instanceof Trouble ? findStatus(STATUSES, error.code) : undefined;
  if (status === undefined) throw error;
  const { code, message, remedy } = error as Trouble;
  throw new ApiProblem(status, code, message, { remedy: REMEDIES[code] ?? remedy });
}
