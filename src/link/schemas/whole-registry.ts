/**
 * Decides whether a link without `--tenant` may copy the topic `_schemas`. That copy replaces this cluster's whole schema registry. All
 * tenants would then inherit the source's registry settings, and could not register schemas.
 */
import type { KafkaClient } from "../../client/kafka-client.ts";
import { SCHEMAS_TOPIC } from "../../config/topics/topic-names.ts";
import type { ResourceSource } from "../../metadata/maps/metadata-map.ts";
import { listLiveTenants } from "../../metadata/maps/tenants.ts";
import type { LinkProblem } from "../../protocol/links/link-reports.ts";
import { readSourceTenants } from "../permissions/missing-tenants.ts";

/**
 * Returns why `_schemas` must not be copied. Returns undefined if the source has all tenants of this cluster, so that its registry is
 * theirs too. Rejects with a Trouble.
 */
export async function findRegistryRefusal(source: KafkaClient, image: ResourceSource): Promise<LinkProblem | undefined> {
  const tenants = listLiveTenants(image).map(({ name }) => name);
  const atSource = await readSourceTenants(source, tenants);
  const other = tenants.find((name) => !atSource.has(name));
  if (other === undefined) return undefined;
  return {
    code: "link-registry-shared",
    message: `${SCHEMAS_TOPIC} is not copied, because it would replace the schema registry of the tenant ${other}, which the source lacks`,
    remedy: `create the link with --tenant, or leave the topic out with --exclude ${SCHEMAS_TOPIC} and run \`weir schema import\``,
  };
}
