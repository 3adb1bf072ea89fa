/**
 * Finds the tenants of a link's source cluster that this cluster lacks. A link copies names with their tenant prefixes, but does not create
 * tenants. For example, without the tenant `shop`, its user `shop.alice` would be an ordinary user here, and her ACLs would prevent the
 * later creation of the tenant. So the ACLs of such users are not copied until the tenant exists.
 */

import type { KafkaClient } from "../../client/kafka-client.ts";
import { askBroker } from "../../client/own-calls.ts";
import { tryReadMemberTenant } from "../../config/topics/tenant-names.ts";
import type { ConfigSource } from "../../metadata/maps/metadata-map.ts";
import { TENANT_NAME, TENANTS } from "../../metadata/maps/tenants.ts";
import type { LinkProblem } from "../../protocol/links/link-reports.ts";
import { describeClusterApi } from "../../protocol/messages/describe-cluster.ts";
import { TENANT_CALL } from "../../protocol/tenants/tenant-call.ts";
import type { Acl } from "../../security/acl.ts";
import { listEscaped } from "./source-permissions.ts";

/**
 * Returns the tenant that the ACL's principal belongs to by its name: "shop" for "User:shop.alice". Whether that tenant exists is not
 * checked.
 */
export const tryReadMembership = ({ principal }: Acl): string | undefined => tryReadMemberTenant(principal);

/**
 * Returns which of the names in `wanted` are tenants of the source cluster, as far as the link's user may see them. No request is sent if
 * no name is a valid tenant name. Rejects with a Trouble.
 */
export async function readSourceTenants(source: KafkaClient, wanted: readonly (string | undefined)[]): Promise<ReadonlySet<string>> {
  const names = new Set(wanted.filter((name) => name !== undefined && TENANT_NAME.test(name)));
  if (names.size === 0) return new Set();
  const connection = await source.any();
  const answer = connection.serves(describeClusterApi) ? await askBroker(connection, TENANT_CALL, { verb: "list" }) : undefined;
  return new Set(answer?.kind === "tenants" ? answer.tenants.map(({ name }) => name).filter((name) => names.has(name)) : []);
}

/**
 * Returns the tenants of the source that have members in `acls`, and that this cluster lacks. Read `acls` before this call. A tenant is
 * never removed, so the source then still lists every tenant that they name. Rejects with a Trouble.
 */
export function readMissingTenants(source: KafkaClient, image: ConfigSource, acls: readonly Acl[]): Promise<ReadonlySet<string>> {
  const unknown = acls.map(tryReadMembership).filter((name) => name !== undefined && TENANTS.get(image, name) === undefined);
  return readSourceTenants(source, unknown);
}

export function describeMissingTenants(names: ReadonlySet<string>): LinkProblem[] {
  if (names.size === 0) return [];
  return [
    {
      code: "tenants-missing",
      message: `this cluster lacks these tenants of the source, so their members would be ordinary users here, and their ACLs are not copied: ${listEscaped([...names])}`,
      remedy: "create each with `weir tenant create NAME --adopt`",
    },
  ];
}
