/** Decides which users of tenants may not authenticate, by whatever mechanism. */

import type { ConfigSource } from "../../metadata/maps/metadata-map.ts";
import { findTenantOfMember } from "../../metadata/maps/tenants.ts";
import type { LoginRefusal } from "../sasl/exchange.ts";

/** Returns why the principal may not log in, for the log and for the client. Returns undefined if it may. */
export function findLoginObjection(image: ConfigSource, hasAuthorizer: boolean, principal: string): LoginRefusal | undefined {
  const tenant = findTenantOfMember(image, principal);
  if (tenant === undefined) return undefined;
  if (tenant.isDeleted === true)
    return { reason: `the tenant ${tenant.name} was deleted; ask an operator for another user`, fault: "tenant-closed" };
  if (tenant.isClosed) return { reason: `the tenant ${tenant.name} is closed; an operator can reopen it`, fault: "tenant-closed" };
  // Without an authorizer, a tenant's user is rejected, because nothing would keep it from using the resources of other tenants.
  return hasAuthorizer ? undefined : { reason: "this broker serves no members of tenants, because it has no authorizer.class.name" };
}
