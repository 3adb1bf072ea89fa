/**
 * Finds the tenants that a link without `--tenant` may copy into (`metadata/links/link-scope.ts`), and records them in the link's metadata
 * entry.
 */
import { Trouble } from "../../base/trouble.ts";
import type { KafkaClient } from "../../client/kafka-client.ts";
import { tryReadTenantName } from "../../config/topics/tenant-names.ts";
import type { ClusterMetadata, ImageView } from "../../metadata/cluster-metadata.ts";
import type { LinkEditor } from "../../metadata/links/link-edits.ts";
import { LINKS, type Link } from "../../metadata/links/link-maps.ts";
import { listOtherTenants, listTopicPrefixes } from "../../metadata/links/link-scope.ts";
import type { LinkProblem } from "../../protocol/links/link-reports.ts";
import { EDIT_DEADLINE_MS } from "../link-ports.ts";
import type { PlannedLink } from "../link-services.ts";
import { readSourceTenants } from "../permissions/missing-tenants.ts";

/**
 * Returns the tenants among `names` that the link may copy into. A tenant qualifies if the source cluster has it too. It also qualifies if
 * it already owns some of the link's topics, for example because it has adopted them. Rejects with a Trouble.
 */
export async function findOwnTenants(
  image: ImageView,
  link: PlannedLink,
  source: KafkaClient,
  names: readonly string[],
): Promise<string[]> {
  if (link.tenant !== undefined || names.length === 0) return [];
  const linked = listTopicPrefixes(image, link.name);
  const atSource = await readSourceTenants(
    source,
    names.filter((name) => !linked.has(name)),
  );
  return names.filter((name) => linked.has(name) || atSource.has(name));
}

/** Adds to the link's metadata any further tenants that it may copy into, and returns the updated link. Rejects with a Trouble. */
export async function updateOwnTenants(
  { metadata, editor }: { readonly metadata: Pick<ClusterMetadata, "image">; readonly editor: LinkEditor },
  link: Link,
  source: KafkaClient,
): Promise<Link> {
  const found = await findOwnTenants(metadata.image, link, source, listOtherTenants(metadata.image, link));
  if (found.length === 0) return link;
  const tenants = [...new Set([...(LINKS.get(metadata.image, link.name)?.tenants ?? []), ...found])];
  const refusal = await editor.editLinks({ op: "update", name: link.name, set: { tenants } }, EDIT_DEADLINE_MS);
  if (refusal !== undefined) throw new Trouble({ ...refusal, retryable: true });
  return { ...link, tenants };
}

export function describeOtherTenantsTopic(topic: string): LinkProblem {
  const tenant = tryReadTenantName(topic);
  return {
    code: "link-topic-of-tenant",
    message: `${topic} would belong to the tenant ${tenant}, which the source lacks`,
    remedy: `leave it out with --exclude, or create the link with --tenant. If it is that tenant's, add --topic '${tenant}.*'`,
  };
}
