/**
 * Finds ACLs that a broker would store, although they apply to nobody. A mistyped DENY is a leak, because it looks like protection and
 * nothing ever fails. The command line and the HTTP API refuse such ACLs. CreateAcls accepts them, as in Kafka.
 */
import { findNameDoubt, spellName } from "../../base/text/name-doubt.ts";
import { type Acl, EVERY_USER, PatternType, Permission, WILDCARD } from "../../security/acl.ts";
import { findAclHostError, parseAclHost } from "../../security/acl-host.ts";
import { isGroup } from "../../security/sasl/token-groups.ts";
import { OUTSIDE, tryReadSharing } from "../../security/tenants/shared-topics.ts";

/**
 * Returns a sentence about the first mistake. A mistyped name in an ALLOW does not count, because its client is denied and says so.
 * `tenants` are those that the caller knows.
 */
export function findAclMistake(acls: readonly Acl[], tenants: readonly { readonly name: string }[] = []): string | undefined {
  for (const acl of acls) {
    if (findAclHostError(acl.host) === undefined && parseAclHost(acl.host) === "none")
      return `the host ${spellName(acl.host)} matches no client, because it is neither an IP address nor a network such as 10.0.0.0/8`;
    const cause = acl.permission === Permission.DENY ? findNameMistake(acl, tenants) : undefined;
    if (cause !== undefined) return `this DENY would protect nothing: ${cause}`;
  }
  return undefined;
}

function findNameMistake(acl: Acl, tenants: readonly { readonly name: string }[]): string | undefined {
  const { resourceName, patternType, principal } = acl;
  if (!principal.startsWith("User:") && !isGroup(principal)) return `${spellName(principal)} begins with neither User: nor Group:`;
  const isEveryResource = resourceName === WILDCARD && patternType === PatternType.LITERAL;
  // On a shared topic, `User:pay.*` stands for all members of the tenant `pay`. A tenant's administrator does not know the other tenants.
  const sharing = tryReadSharing(acl);
  const isShare = sharing !== undefined && (sharing.owner !== OUTSIDE || tenants.some(({ name }) => name === sharing.reader));
  const isManyUsers = principal === EVERY_USER || (principal.endsWith(`.${WILDCARD}`) && isShare);
  for (const name of [...(isEveryResource ? [] : [resourceName]), ...(isManyUsers ? [] : [principal])]) {
    if (name.includes(WILDCARD)) return `the star in ${spellName(name)} is taken as part of the name`;
    const doubt = findNameDoubt(name);
    if (doubt !== undefined) return `${spellName(name)} ${doubt.text}`;
  }
  return undefined;
}
