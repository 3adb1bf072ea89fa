/** A broker with the tenants `shop` and `bank`. */
import { STANDARD_AUTHORIZER } from "../../../../src/config/security/authorizer-settings.ts";
import { TENANTS, type Tenant } from "../../../../src/metadata/maps/tenants.ts";
import type { Ask } from "../../../conformance/kafka/security/acl-requests.ts";
import { ApiHarness } from "../../support/api-harness.ts";

export const OPERATOR = "User:root";

export async function startTenants(settings: Readonly<Record<string, string>> = {}) {
  const api = new ApiHarness({ "authorizer.class.name": STANDARD_AUTHORIZER, "super.users": OPERATOR, ...settings });
  const setTenant = (name: string, fields: Partial<Tenant>) =>
    api.metadata.alterConfigs([
      TENANTS.change(api.metadata.image, name, [[name, { name, admins: [], limits: {}, isClosed: false, ...fields }]]),
    ]);
  await setTenant("shop", { admins: ["User:shop.alice", "User:olga", "Group:shop-admins"] });
  await setTenant("bank", { admins: ["User:bank.boss"] });
  /** One request at a time: all share the harness's connection. */
  const as =
    (principal: string, groups?: readonly string[]): Ask =>
    (definition, version, request) => {
      Object.assign(api.connection, { principal, groups });
      return api.callOverWire(definition, version, request);
    };
  return { api, as, setTenant };
}
