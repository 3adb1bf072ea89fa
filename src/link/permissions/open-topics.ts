/**
 * Keeps a link from creating a copy that is more open than its original. The source's ACLs are read after its topics were listed, so they
 * include each ACL that was made before a topic. A topic waits until this cluster has those that protect it.
 */
import type { KafkaClient } from "../../client/kafka-client.ts";
import { moveAclsIntoTenant } from "../../client/links/tenant-permissions.ts";
import type { ClusterMetadata } from "../../metadata/cluster-metadata.ts";
import type { Link } from "../../metadata/links/link-maps.ts";
import { listCopiedPermissions } from "../../metadata/links/linked-permissions.ts";
import type { LinkProblem } from "../../protocol/links/link-reports.ts";
import { type Acl, type AclPattern, PatternType, Permission, WILDCARD } from "../../security/acl.ts";
import { ACLS, readAcls } from "../../security/acl-store.ts";
import { describe } from "../../security/acl-text.ts";
import { AclResource, type Authorizer, Operation } from "../../security/authorizer.ts";
import { findAclObstacle, idOf, itemsOf, listEscaped, readSourceAcls, toRight } from "./source-permissions.ts";

export interface OpenTopicsOptions {
  readonly metadata: Pick<ClusterMetadata, "image">;
  readonly authorizer: Pick<Authorizer, "isEnabled" | "isAllowed">;
}

/** A client that no ACL names. */
const STRANGER = { principal: "User:", host: "" };

const idOfAcl = (acl: Acl): string => idOf(toRight(ACLS.layout, acl, true));

/** Returns those of `topics` to which an ACL applies. */
export function listCovered({ resourceType, patternType, resourceName }: AclPattern, topics: ReadonlySet<string>): string[] {
  if (resourceType !== AclResource.TOPIC) return [];
  if (patternType === PatternType.PREFIXED) return [...topics].filter((topic) => topic.startsWith(resourceName));
  return resourceName === WILDCARD ? [...topics] : topics.has(resourceName) ? [resourceName] : [];
}

/** Returns the reason for each of the source's `topics` whose copy would be more open than the original. Rejects with a Trouble. */
export async function findOpenTopics(
  { metadata, authorizer }: OpenTopicsOptions,
  link: Link,
  source: KafkaClient,
  topics: ReadonlySet<string>,
): Promise<ReadonlyMap<string, LinkProblem>> {
  if (link.acls === "none" || topics.size === 0) return new Map();
  const listing = await readSourceAcls(source);
  const obstacle = findAclObstacle(listing, authorizer.isEnabled);
  if (obstacle !== undefined) return new Map(Array.from(topics, (topic) => [topic, obstacle]));
  if (listing === "absent") return new Map();

  const { image } = metadata;
  const wanted = link.tenant === undefined ? itemsOf(listing) : moveAclsIntoTenant(itemsOf(listing), link.tenant).acls;
  const dropped = new Set(listCopiedPermissions(image, link.name).map(idOf)).difference(new Set(wanted.map(idOfAcl)));
  const differences = new Map<string, string[]>();
  for (const acl of wanted.filter((each) => ACLS.get(image, each) === undefined)) {
    // With `allow.everyone.if.no.acl.found`, a missing ALLOW opens a topic too.
    const opens = (topic: string): boolean =>
      acl.permission === Permission.DENY || authorizer.isAllowed(STRANGER, Operation.READ, AclResource.TOPIC, topic, true);
    for (const topic of listCovered(acl, topics).filter(opens)) differences.getOrInsert(topic, []).push(`missing here: ${describe(acl)}`);
  }
  for (const acl of dropped.size === 0 ? [] : readAcls(image)) {
    if (acl.permission !== Permission.ALLOW || !dropped.has(idOfAcl(acl))) continue;
    for (const topic of listCovered(acl, topics)) differences.getOrInsert(topic, []).push(`removed at the source: ${describe(acl)}`);
  }
  const byHand = "change those ACLs here with `weir acl`";
  const remedy = link.acls === "once" ? `run \`weir link update ${link.name} --acls follow\`, or ${byHand}` : `if this lasts, ${byHand}`;
  const toProblem = (acls: readonly string[]): LinkProblem => {
    const message = `its copy would be more open than the original, because ACLs differ: ${listEscaped(acls)}`;
    return { code: "link-acls-differ", message, remedy };
  };
  return new Map(Array.from(differences, ([topic, acls]) => [topic, toProblem(acls)]));
}
