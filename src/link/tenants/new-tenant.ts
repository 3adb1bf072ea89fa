/**
 * Checks whether a new tenant may be created. It may not if a cluster link has copied ACLs, quotas or a schema registry that would also
 * apply to that tenant.
 */
import { ignoreTrouble } from "../../base/trouble.ts";
import { SCHEMAS_TOPIC } from "../../config/topics/topic-names.ts";
import type { ImageView } from "../../metadata/cluster-metadata.ts";
import { type Link, listLinks } from "../../metadata/links/link-maps.ts";
import { isOwnTenant } from "../../metadata/links/link-scope.ts";
import { listCopiedPermissions } from "../../metadata/links/linked-permissions.ts";
import { findCopy } from "../../metadata/topics/copied-topics.ts";
import type { LinkProblem } from "../../protocol/links/link-reports.ts";
import { ACLS, readAcls } from "../../security/acl-store.ts";
import { describe } from "../../security/acl-text.ts";
import { QUOTAS, readQuotas } from "../../security/quota-entity.ts";
import type { Sources } from "../link-ports.ts";
import { describeQuota, idOf, listEscaped, toRight } from "../permissions/source-permissions.ts";
import { findOwnTenants } from "./own-tenants.ts";
import { aclReaches, quotaReaches } from "./tenant-reach.ts";

function listWritten(image: ImageView, link: Link, tenant: string): string[] {
  const added = new Set(listCopiedPermissions(image, link.name).map(idOf));
  const acls = [...readAcls(image)].filter((acl) => aclReaches(acl, [tenant]) && added.has(idOf(toRight(ACLS.layout, acl, true))));
  const quotas = [...readQuotas(image)]
    .flatMap(({ entity, values }) => Array.from(values, ([key, value]) => ({ entity, key, value })))
    .filter(({ entity, key, value }) => quotaReaches(entity, [tenant]) && added.has(idOf(toRight(QUOTAS.layout, [entity, key], value))));
  const hasRegistry = findCopy(image, image.getTopic(SCHEMAS_TOPIC)?.topicId ?? "")?.link === link.name;
  return [...acls.map(describe), ...quotas.map(describeQuota), ...(hasRegistry ? [`the schema registry in ${SCHEMAS_TOPIC}`] : [])];
}

export async function findTenantObstacle(image: ImageView, sources: Sources, tenant: string): Promise<LinkProblem | undefined> {
  for (const link of listLinks(image)) {
    const written = link.tenant !== undefined || isOwnTenant(link, tenant) ? [] : listWritten(image, link, tenant);
    if (written.length === 0) continue;
    const ask = async (): Promise<readonly string[]> => {
      const source = sources.open(link);
      return findOwnTenants(image, link, source, [tenant]).finally(() => source.close());
    };
    if ((await ask().catch(ignoreTrouble))?.includes(tenant) === true) continue;
    return {
      code: "tenant-reached-by-link",
      message: `The link ${link.name} has copied these from its source, and they would apply to the tenant: ${listEscaped(written)}.`,
      remedy:
        "If the source is another region, create the tenant there first. Otherwise replace those ACLs and quotas by narrower ones, " +
        `and promote ${SCHEMAS_TOPIC} if it is named.`,
    };
  }
  return undefined;
}
