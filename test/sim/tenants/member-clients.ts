/** Logins in the simulated world. Listed users of PLAIN need no hashing, so no real thread takes part. Operators use PLAINTEXT. */
import { askTenants } from "../../../src/client/admin/tenants/tenants.ts";
import { passwordLogin } from "../../../src/client/client-mechanisms.ts";
import { KafkaClient } from "../../../src/client/kafka-client.ts";
import { STANDARD_AUTHORIZER } from "../../../src/config/security/authorizer-settings.ts";
import type { TenantSettings } from "../../../src/protocol/tenants/tenant-call.ts";
import type { Sizes } from "../world/sim-world.ts";

const LOGIN_PORT = 9093;
const USERS = ["shop.app", "bank.app"];

export function addLogins(sizes: Sizes, hasAuthorizer = true): Sizes {
  const settings = [
    "sasl.enabled.mechanisms=PLAIN",
    `listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required ${USERS.map((user) => `user_${user}="secret"`).join(" ")};`,
    ...(hasAuthorizer ? [`authorizer.class.name=${STANDARD_AUTHORIZER}`, "super.users=User:ANONYMOUS;User:ops.root"] : []),
  ];
  return { ...sizes, loginPort: LOGIN_PORT, settings: [...(sizes.settings ?? []), ...settings] };
}

/** The application of a tenant, in the process of `operator`. */
export function openMember({ options }: KafkaClient, tenant: string, usesShortNames = false): KafkaClient {
  const login = passwordLogin({ mechanism: "PLAIN", user: `${tenant}.app`, password: "secret" });
  return new KafkaClient({
    ...options,
    login,
    usesShortNames,
    bootstrap: options.bootstrap.map(({ host }) => ({ host, port: LOGIN_PORT })),
  });
}

/** Its application is its administrator. */
export function createTenant(client: KafkaClient, name: string, settings: TenantSettings = {}, adopts = false) {
  return askTenants(client, { verb: "create", name, settings: { addAdmins: [`User:${name}.app`], ...settings }, adopts });
}

export function setTenant(client: KafkaClient, name: string, settings: TenantSettings) {
  return askTenants(client, { verb: "set", name, settings });
}
