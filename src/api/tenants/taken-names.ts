/** Finds existing Iceberg tables and schema subjects whose names begin with the prefix of a tenant that is being created or deleted. */

import { SCHEMAS_TOPIC } from "../../config/topics/topic-names.ts";
import { findTableInTheWay } from "../../metadata/maps/tenant-tables.ts";
import { toTenantPrefix } from "../../metadata/maps/tenants.ts";
import { tryReadSubjectTenant } from "../../protocol/tenants/named-tenants.ts";
import type { TenantAnswer } from "../../protocol/tenants/tenant-call.ts";
import { refuse } from "../own/tenant-checks.ts";
import type { ApiServices } from "../services.ts";

type RegistryServices = Pick<ApiServices, "config" | "metadata" | "registry">;
type Services = RegistryServices & Pick<ApiServices, "links">;

/**
 * Checks that no cluster link, Iceberg table or schema subject already uses the name of a new tenant. Returns a rejection if one does. With
 * `adopts`, existing subjects are allowed, because the tenant takes them over. A table with the tenant's prefix is always rejected if its
 * topic would not belong to the tenant.
 */
export async function findTakenName(services: Services, tenant: string, adopts: boolean): Promise<TenantAnswer | undefined> {
  const ofLink = await services.links.commands.findTenantObstacle(tenant);
  if (ofLink !== undefined) return refuse(ofLink.code, ofLink.message, ofLink.remedy ?? "");
  const found = findTableInTheWay(services.metadata.image, tenant);
  if (found !== undefined) {
    const remedy = "Choose another name, or give that topic another weir.table.name and rebuild its table with `weir table drop`.";
    return refuse(
      "tenant-table-exists",
      `The prefix ${tenant}_ is in use by the table ${found.table} of the topic ${found.topic}.`,
      remedy,
    );
  }
  if (adopts) return undefined;
  const first = await findFirstSubject(services, tenant);
  if (first === undefined) return undefined;
  if ("failure" in first) return refuse("registry-unavailable", first.failure, "Try again, or add --adopt --accept-conflicts.");
  const remedy = "Choose another name, or give such subjects to the tenant with --adopt.";
  return refuse("tenant-prefix-used", `The subject ${JSON.stringify(first.subject)} would belong to the tenant.`, remedy);
}

export function hasRegistry({ metadata, config }: RegistryServices): boolean {
  return metadata.image.getTopic(SCHEMAS_TOPIC) !== undefined && config.getBoolean("schema.registry.enable");
}

/**
 * Lists a tenant's subjects or schemas in the schema registry. It yields two results: those in the tenant's registry context, and those
 * with the tenant's prefix in the default context. Soft-deleted entries are included, because records may still have their schema ids.
 */
export async function* readSubjectLists<Entry>(
  services: RegistryServices,
  tenant: string,
  route: "/subjects?" | "/schemas?aliases=true&",
): AsyncGenerator<{ readonly entries: readonly Entry[] } | { readonly failure: string }> {
  if (!hasRegistry(services)) return;
  for (const prefix of [`:.${tenant}:`, toTenantPrefix(tenant)]) {
    const target = `${route}deleted=true&subjectPrefix=${prefix}`;
    const { status, body } = await services.registry.ask({ method: "GET", target, body: new Uint8Array() }, "broker");
    yield status === 200
      ? { entries: JSON.parse(Buffer.from(body).toString()) }
      : { failure: `The schema registry cannot list the subjects ${prefix}*.` };
  }
}

/** Returns a schema subject that belongs, or would belong, to a tenant of this name. Returns undefined if there is none. */
export async function findFirstSubject(
  services: RegistryServices,
  tenant: string,
): Promise<{ readonly subject: string } | { readonly failure: string } | undefined> {
  for await (const list of readSubjectLists<string>(services, tenant, "/subjects?")) {
    if ("failure" in list) return list;
    const subject = list.entries.find((each) => tryReadSubjectTenant(each) === tenant);
    if (subject !== undefined) return { subject };
  }
  return undefined;
}
