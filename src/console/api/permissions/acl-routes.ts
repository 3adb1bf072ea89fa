/** The HTTP routes that list, add and remove single ACLs, like `weir acl`. */

import { createRoute, type z } from "@hono/zod-openapi";
import { findAcls } from "../../../client/admin/acl-requests.ts";
import { findAclMistake } from "../../../client/admin/mistyped-acls.ts";
import { startListing } from "../../../client/start-listing.ts";
import { listLiveTenants } from "../../../metadata/maps/tenants.ts";
import { type Acl, matchesAcl, PatternType, Permission } from "../../../security/acl.ts";
import { findAclHostError } from "../../../security/acl-host.ts";
import { describe } from "../../../security/acl-text.ts";
import { AclResource, CLUSTER_NAME, Operation } from "../../../security/authorizer.ts";
import { type ApiRouter, answers, body, PROBLEMS, pageOf } from "../api-router.ts";
import { searchPage } from "../paging.ts";
import { ApiProblem } from "../problems.ts";
import { changeAcls, toRow } from "./acl-changes.ts";
import { AclChange, AclEdit, AclQuery, AclRow, NewAcl } from "./permission-schemas.ts";

const MISTYPED_REMEDY = "correct it; if it is meant, use `weir acl add --as-typed`";

export function addAclRoutes(api: ApiRouter): void {
  api.openapi(
    createRoute({
      method: "get",
      path: "/access/acls",
      operationId: "listAcls",
      summary: "List ACLs",
      request: { query: AclQuery },
      responses: { 200: answers(pageOf(AclRow), "One page of ACLs, in order of principal and resource."), ...PROBLEMS },
    }),
    async (context) => {
      const query = context.req.valid("query");
      const filter = {
        resourceType: AclResource[query.resource ?? "ANY"],
        resourceName: query.name ?? null,
        patternType: PatternType.MATCH,
        principal: query.principal ?? null,
        host: null,
        operation: Operation[query.operation ?? "ANY"],
        permission: Permission[query.permission ?? "ANY"],
      };
      const rows = (await findAcls(context.var.kafka, [filter])).values().map(toRow);
      const page = await searchPage(startListing(context.var.services), rows, query, (row) => [
        row.principal,
        row.resource,
        row.name,
        row.operation,
        row.host,
      ]);
      return context.json(page, 200);
    },
  );

  api.openapi(
    createRoute({
      method: "post",
      path: "/access/acls",
      operationId: "addAcl",
      summary: "Add an ACL",
      request: { body: body(NewAcl, "The ACL to add. It is no error if it already exists.") },
      responses: { 200: answers(AclChange, "The ACL is stored, unless this is a dry run."), ...PROBLEMS },
    }),
    async (context) => {
      const edit = context.req.valid("json");
      // The CreateAcls handler also rejects a wrong cluster name or host, but a dry run does not reach that handler.
      const isMisnamed = edit.resource === "CLUSTER" && edit.name !== CLUSTER_NAME;
      const error = isMisnamed ? `the name of the cluster is ${CLUSTER_NAME}` : findAclHostError(edit.host);
      if (error !== undefined) throw new ApiProblem(400, "invalid-acl", error);
      const acls = [toAcl(edit)];
      const mistake = edit.asTyped ? undefined : findAclMistake(acls, listLiveTenants(context.var.services.metadata.image));
      if (mistake !== undefined) throw new ApiProblem(400, "acl-mistyped", mistake, { remedy: MISTYPED_REMEDY });
      return context.json(await changeAcls(context.var, { kind: "add", dryRun: edit.dryRun }, () => acls), 200);
    },
  );

  api.openapi(
    createRoute({
      method: "post",
      path: "/access/acls/remove",
      operationId: "removeAcl",
      summary: "Remove exactly one ACL",
      request: { body: body(AclEdit, "The ACL to remove. Each field is compared as text. `*` matches only `*`.") },
      responses: { 200: answers(AclChange, "All running brokers have removed the ACL, unless this is a dry run."), ...PROBLEMS },
    }),
    async (context) => {
      const edit = context.req.valid("json");
      const acl = toAcl(edit);
      const change = await changeAcls(context.var, { kind: "remove", dryRun: edit.dryRun }, (present) => {
        if (present.some((each) => matchesAcl(acl, each))) return [acl];
        throw new ApiProblem(404, "acl-not-found", `there is no such ACL: ${describe(acl)}`);
      });
      return context.json(change, 200);
    },
  );
}

function toAcl({ resource, name, pattern, principal, host, operation, permission }: z.infer<typeof AclEdit>): Acl {
  return {
    resourceType: AclResource[resource],
    resourceName: name,
    patternType: PatternType[pattern],
    principal,
    host,
    operation: Operation[operation],
    permission: Permission[permission],
  };
}
