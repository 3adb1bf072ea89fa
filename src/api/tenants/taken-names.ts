/** Finds existing Iceberg tables and schema subjects whose names begin with the prefix of a tenant that is being created. */

import { SCHEMAS_TOPIC } from "../../config/topics/topic-names.ts";
import { findTableInTheWay } from "../../metadata/maps/tenant-tables.ts";
import type { TenantAnswer } from "../../protocol/tenants/tenant-call.ts";
import { refuse } from "../own/tenant-checks.ts";
import type { ApiServices } from "../services.ts";

type Services = Pick<ApiServices, "config" | "links" | "metadata" | "registry">;

/** A link may be in the way too. With `adopts`, the tenant gets the subjects. It cannot get a table without its topic. */
export async function findTakenName(services: Services, tenant: string, adopts: boolean): Promise<TenantAnswer | undefined> {
  const { metadata, registry, config } = services;
  const ofLink = await services.links.commands.findTenantObstacle(tenant);
  if (ofLink !== undefined) return refuse(ofLink.code, ofLink.message, ofLink.remedy ?? "");
  const found = findTableInTheWay(metadata.image, tenant);
  if (found !== undefined) {
    const remedy = "Choose another name, or give that topic another weir.table.name and rebuild its table with `weir table drop`.";
    return refuse(
      "tenant-table-exists",
      `The prefix ${tenant}_ is in use by the table ${found.table} of the topic ${found.topic}.`,
      remedy,
    );
  }
  if (adopts || metadata.image.getTopic(SCHEMAS_TOPIC) === undefined || !config.getBoolean("schema.registry.enable")) return undefined;
  for (const prefix of [`:.${tenant}:`, `${tenant}.`]) {
    const target = `/subjects?deleted=true&subjectPrefix=${prefix}`;
    const { status, body } = await registry.ask({ method: "GET", target, body: new Uint8Array() }, "broker");
    if (status !== 200)
      return refuse(
        "registry-unavailable",
        `The schema registry cannot list the subjects ${prefix}*.`,
        "Try again, or add --adopt --accept-conflicts.",
      );
    const subjects: readonly string[] = JSON.parse(Buffer.from(body).toString());
    const subject = subjects.find((each) => each.startsWith(":") || /-(?:key|value)$/.test(each));
    if (subject === undefined) continue;
    const remedy = "Choose another name, or give such subjects to the tenant with --adopt.";
    return refuse("tenant-prefix-used", `The subject ${JSON.stringify(subject)} would belong to the tenant.`, remedy);
  }
  return undefined;
}
