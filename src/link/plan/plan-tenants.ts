/** For the dry run of a cluster link: where the tenants of the two clusters differ, for the topics and ACLs that it would copy. */
import type { KafkaClient } from "../../client/kafka-client.ts";
import type { ConfigSource } from "../../metadata/maps/metadata-map.ts";
import { TENANTS, tryReadTenantName } from "../../metadata/maps/tenants.ts";
import type { LinkProblem } from "../../protocol/links/link-reports.ts";
import type { Acl } from "../../security/acl.ts";
import { describeMissingTenants, readSourceTenants, tryReadMembership } from "../permissions/missing-tenants.ts";
import { listSome } from "../permissions/source-permissions.ts";
import type { Findings } from "./findings.ts";

/** Rejects with a Trouble. */
export async function planTenants(
  image: ConfigSource,
  source: KafkaClient,
  acls: readonly Acl[],
  topics: readonly string[],
): Promise<Findings> {
  const ofMembers = new Set(acls.map(tryReadMembership));
  const prefixes = [...new Set([...ofMembers, ...topics.map(tryReadTenantName)])].filter((name) => name !== undefined).sort();
  const there = await readSourceTenants(source, prefixes);
  const isHere = (name: string): boolean => TENANTS.get(image, name) !== undefined;
  const missing = new Set(prefixes.filter((name) => there.has(name) && !isHere(name)));
  const [withoutAcls, onlyHere] = [[...missing.difference(ofMembers)], prefixes.filter((name) => isHere(name) && !there.has(name))];
  const warnings: LinkProblem[] = [];
  if (withoutAcls.length > 0) {
    const message = `this cluster lacks these tenants of the source, so their topics and members would be ordinary ones here: ${listSome(withoutAcls)}`;
    warnings.push({ code: "topics-without-tenant", message, remedy: "create each with `weir tenant create`, or exclude its topics" });
  }
  if (onlyHere.length > 0) {
    const message = `the source shows no such tenants, and these tenants here get its topics and principals with their prefix: ${listSome(onlyHere)}`;
    warnings.push({ code: "tenants-adopt-copies", message, remedy: "exclude the topics that are not theirs" });
  }
  return { warnings, obstacles: describeMissingTenants(missing.intersection(ofMembers) as Set<string>) };
}
