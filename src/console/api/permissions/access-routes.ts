/** The HTTP route that reports whether ACLs are enforced, and what the user may change. It names no resource and no other user. */

import { createRoute } from "@hono/zod-openapi";
import { ROLE_NAMES, ROLES } from "../../../client/admin/roles.ts";
import { readAuthorizerSettings } from "../../../config/security/authorizer-settings.ts";
import { AclResource, isMember, nameOf, Operation } from "../../../security/authorizer.ts";
import { toWho } from "../../users/http-user.ts";
import { type ApiRouter, answers, PROBLEMS } from "../api-router.ts";
import { mayOnCluster } from "../scope.ts";
import { AccessRules, type AclRow } from "./permission-schemas.ts";

const SCOPES = [AclResource.TOPIC, AclResource.GROUP, AclResource.TRANSACTIONAL_ID];
const toWord = (type: number) => nameOf(AclResource, type) as AclRow["resource"];

export function addAccessRoutes(api: ApiRouter): void {
  api.openapi(
    createRoute({
      method: "get",
      path: "/access",
      operationId: "describeAccess",
      summary: "Show whether ACLs are enforced, which roles exist, and what the user may change",
      responses: { 200: answers(AccessRules, "The access rules, by the settings of the responding broker."), ...PROBLEMS },
    }),
    (context) => {
      const { config, authorizer } = context.var.services;
      const who = toWho(context.var.user);
      // The role admin covers the whole cluster, so it is not offered to a member of a tenant.
      const roles = ROLE_NAMES.filter((name) => name !== "admin" || !isMember(authorizer, who));
      const settings = readAuthorizerSettings(config);
      const rules: AccessRules = {
        principal: context.var.user.principal,
        acls: settings === undefined ? "off" : settings.isLogOnly ? "log-only" : "enforced",
        isAllowedWithoutAcl: settings?.isAllowedWithoutAcl ?? true,
        hasLogins: config.listeners.some(({ security }) => security?.sasl !== undefined),
        mayChangeRights: mayOnCluster(context.var, Operation.ALTER) || authorizer.listAdministered(who).length > 0,
        mayChangeQuotas: mayOnCluster(context.var, Operation.ALTER_CONFIGS),
        roles: roles.map((name) => ({
          name,
          summary: ROLES[name].summary,
          takes: SCOPES.filter((type) => name !== "admin" && ROLES[name].permissions.has(type)).map(toWord),
          needs: ROLES[name].needs.map(toWord),
        })),
      };
      return context.json(rules, 200);
    },
  );
}
