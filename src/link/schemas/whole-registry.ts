/**
 * Decides whether a link without `--tenant` may copy the topic `_schemas`. The risk is that the copy replaces this cluster's whole schema
 * registry. All tenants would inherit the source's registry settings, and could no longer register schemas.
 */
import type { KafkaClient } from "../../client/kafka-client.ts";
import { SCHEMAS_TOPIC } from "../../config/topics/topic-names.ts";
import type { ResourceSource } from "../../metadata/maps/metadata-map.ts";
import { listLiveTenants } from "../../metadata/maps/tenants.ts";
import type { LinkProblem } from "../../protocol/links/link-reports.ts";
import { readSourceTenants } from "../permissions/missing-tenants.ts";

/**
 * Returns why a cluster link must not copy the topic `_schemas`, or undefined if it may. It may if every tenant of this cluster also exists
 * at the source, because the source's schema registry then serves the same tenants. Rejects with a Trouble.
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
