/** The HTTP routes that list, grant and revoke roles. A role is a named set of ACLs. */

import { createRoute } from "@hono/zod-openapi";
import { groupInSlices } from "../../../base/collections/in-slices.ts";
import { everythingOf, findAcls, findMissingScope, planGrant, planRevocation } from "../../../client/admin/acl-requests.ts";
import { findForeignType, summarizeRoles } from "../../../client/admin/roles.ts";
import { startListing } from "../../../client/start-listing.ts";
import { type AclPattern, PatternType } from "../../../security/acl.ts";
import { AclResource, nameOf } from "../../../security/authorizer.ts";
import { type ApiRouter, answers, body, PageQuery, PROBLEMS, pageOf } from "../api-router.ts";
import { searchPage, sortBy } from "../paging.ts";
import { ApiProblem } from "../problems.ts";
import { changeAcls } from "./acl-changes.ts";
import { AclChange, RoleEdit, RoleRow } from "./permission-schemas.ts";

export function addRoleRoutes(api: ApiRouter): void {
  api.openapi(
    createRoute({
      method: "get",
      path: "/access/roles",
      operationId: "listRoles",
      summary: "List the roles of each principal",
      request: { query: PageQuery },
      responses: { 200: answers(pageOf(RoleRow), "One page of roles, in order of principal and role."), ...PROBLEMS },
    }),
    async (context) => {
      const acls = await findAcls(context.var.kafka, [everythingOf(null)]);
      const slices = startListing(context.var.services);
      const byPrincipal = await groupInSlices(slices, acls, ({ principal }) => principal);
      const ordered = await sortBy(slices, byPrincipal, ([principal]) => principal, "asc");
      const rows = ordered.values().flatMap(([, held]) => summarizeRoles(held));
      const page = await searchPage(slices, rows, context.req.valid("query"), (row) => [
        row.principal,
        row.role ?? "~",
        ...row.topics,
        ...row.groups,
      ]);
      return context.json(page, 200);
    },
  );

  api.openapi(
    createRoute({
      method: "post",
      path: "/access/roles/grant",
      operationId: "grantRole",
      summary: "Grant a role",
      request: {
        body: body(RoleEdit, "The role to grant. A producer needs topics. A consumer needs topics and groups. An admin has no scope."),
      },
      responses: { 200: answers(AclChange, "The ACLs that the role stands for."), ...PROBLEMS },
    }),
    async (context) => {
      const edit = context.req.valid("json");
      const scope = toScope(edit);
      const missing = await findMissingScope(context.var.kafka, edit.role, [edit.principal], scope);
      if (missing !== undefined) {
        const remedy = "name one, or a prefix; * stands for all";
        throw new ApiProblem(400, "invalid-scope", `the role ${edit.role} needs a ${toWord(missing)}`, { remedy });
      }
      const acls = await planGrant(context.var.kafka, edit.role, edit.principal, scope);
      return context.json(await changeAcls(context.var, { kind: "add", dryRun: edit.dryRun }, () => acls), 200);
    },
  );

  api.openapi(
    createRoute({
      method: "post",
      path: "/access/roles/revoke",
      operationId: "revokeRole",
      summary: "Revoke a role",
      request: { body: body(RoleEdit, "The role to revoke. ACLs that another role of the principal needs are kept.") },
      responses: { 200: answers(AclChange, "The removed ACLs. There are none if the principal does not have the role."), ...PROBLEMS },
    }),
    async (context) => {
      const edit = context.req.valid("json");
      const scope = toScope(edit);
      const pickRevoked = await planRevocation(context.var.kafka, edit.role, edit.principal, scope);
      const change = await changeAcls(context.var, { kind: "remove", dryRun: edit.dryRun }, (present) => {
        const held = present.filter(({ principal }) => principal === edit.principal);
        return pickRevoked(held);
      });
      return context.json(change, 200);
    },
  );
}

const toWord = (type: number): string => nameOf(AclResource, type).toLowerCase().replace("_", " ");

function toScope({ role, scope }: RoleEdit): readonly AclPattern[] {
  const patterns = scope.map(({ resource, name, pattern }) => ({
    resourceType: AclResource[resource],
    resourceName: name,
    patternType: PatternType[pattern],
  }));
  const foreign = findForeignType(role, patterns);
  if (foreign === undefined) return patterns;
  throw new ApiProblem(400, "invalid-scope", `the role ${role} cannot be limited to a ${toWord(foreign)}`);
}
