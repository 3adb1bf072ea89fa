/**
 * An index of ACLs by resource type, pattern and principal. A check costs a few look-ups, however many ACLs there are: one for the name,
 * one for the wildcard, and one for each prefix length. After a change only the affected resources are read again.
 *
 * The rules are those of Kafka's StandardAuthorizerData:
 * - A DENY that applies wins over every ALLOW.
 * - Once a resource has any ACL, every operation on it that no ACL allows is denied.
 * - ALLOW of READ, WRITE, DELETE or ALTER implies DESCRIBE, and ALTER_CONFIGS implies DESCRIBE_CONFIGS. DENY implies nothing.
 *
 * Unlike in Kafka, the ACLs of a user's groups apply to the user. If some of its groups are unknown (`UNKNOWN_GROUPS`), the DENY of every
 * group applies to it.
 */
import { assert } from "../base/assert.ts";
import { isInNetwork, tryParseAddress } from "../base/ip-address.ts";
import type { MapSource } from "../metadata/maps/metadata-map.ts";
import { tryListChangedResources } from "../metadata/resource-configs.ts";
import { type Acl, EVERY_USER, PatternType, Permission, WILDCARD } from "./acl.ts";
import { type AclHost, parseAclHost } from "./acl-host.ts";
import { ACLS, parseEntry, parsePattern } from "./acl-store.ts";
import { type AclResource, Operation, type StatedVerdict, type Who } from "./authorizer.ts";
import { isGroup, UNKNOWN_GROUPS } from "./sasl/token-groups.ts";

const IMPLIES_DESCRIBE: ReadonlySet<number> = new Set([
  Operation.DESCRIBE,
  Operation.READ,
  Operation.WRITE,
  Operation.DELETE,
  Operation.ALTER,
]);

/** The result of checking a request against ACLs. "none" means that the resource has no ACL at all. */
export type AclVerdict = "allowed" | "denied" | "none";

interface IndexedAcl extends Acl {
  readonly hosts: AclHost;
}

/**
 * The client that is being authorized. `address` is undefined if no ACL needs it, or if the connection was reset before its address was
 * known.
 */
interface Asker {
  readonly principal: string;
  readonly groups: Who["groups"];
  readonly address: Uint8Array | undefined;
}

/** ACLs of one pattern, by principal. */
type ByPrincipal = Map<string, IndexedAcl[]>;

interface TypeIndex {
  readonly literal: Map<string, ByPrincipal>;
  readonly prefixed: Map<string, ByPrincipal>;
  /** Maps a prefix length to the number of names in `prefixed` that have it. */
  readonly prefixLengths: Map<number, number>;
  /** All ACLs of the resource type, by principal. */
  readonly byPrincipal: Map<string, Set<IndexedAcl>>;
}

/** The ACLs of one resource pattern as they were last read from the metadata, in stored and in parsed form. */
interface ReadResource {
  readonly configs: ReadonlyMap<string, string>;
  readonly acls: ReadonlyMap<string, IndexedAcl>;
}

const NOTHING_READ: ReadResource = { configs: new Map(), acls: new Map() };

export class AclIndex {
  readonly #byType = new Map<number, TypeIndex>();
  readonly #read = new Map<string, ReadResource>();
  readonly #hostless = new Set<Acl>();
  /** The number of ACLs for each `Group:` principal. */
  readonly #groupCounts = new Map<string, number>();
  #hostCount = 0;
  /**
   * An object that identifies the version of the ACLs that was indexed last. Comparing it with the current one tells which resources have
   * changed.
   */
  #token: object = {};

  constructor(acls: Iterable<Acl> = []) {
    for (const acl of acls) this.#add(acl);
  }

  /**
   * The ACLs that apply to no client, because their host is neither an IP address nor a network. An ACL is represented by the same object
   * for as long as it exists, so a caller can remember which ones it has reported.
   */
  get hostless(): ReadonlySet<Acl> {
    return this.#hostless;
  }

  /** Whether an ACL is for some hosts only. */
  get hasHosts(): boolean {
    return this.#hostCount > 0;
  }

  /** The `Group:` principals that have an ACL. */
  get groups(): Pick<ReadonlySet<string>, "has" | "size"> {
    return this.#groupCounts;
  }

  /** Updates the index from the current cluster metadata. Only resource patterns whose ACLs have changed are parsed again. */
  follow(source: MapSource): void {
    const before = this.#token;
    this.#token = ACLS.getToken(source);
    const changed = tryListChangedResources(before, this.#token);
    if (changed === undefined) this.#compareAll(source);
    else for (const resource of changed) this.#readAgain(resource, ACLS.getTexts(source, resource));
  }

  #compareAll(source: MapSource): void {
    let count = 0;
    for (const resource of ACLS.resources(source)) {
      const configs = ACLS.getTexts(source, resource);
      if (this.#read.get(resource)?.configs !== configs) this.#readAgain(resource, configs);
      count++;
    }
    if (count === this.#read.size) return;
    for (const resource of [...this.#read.keys()]) {
      const configs = ACLS.getTexts(source, resource);
      if (configs.size === 0) this.#readAgain(resource, configs);
    }
  }

  #readAgain(resource: string, configs: ReadonlyMap<string, string>): void {
    const before = this.#read.get(resource) ?? NOTHING_READ;
    for (const [entry, acl] of before.acls) if (!configs.has(entry)) this.#remove(acl);
    if (configs.size === 0) {
      this.#read.delete(resource);
      return;
    }
    const acls = new Map<string, IndexedAcl>();
    const pattern = parsePattern(resource);
    for (const entry of configs.keys()) {
      const known = before.acls.get(entry);
      acls.set(entry, known ?? this.#add({ ...pattern, ...parseEntry(entry) }));
    }
    this.#read.set(resource, { configs, acls });
  }

  #add(given: Acl): IndexedAcl {
    const acl = { ...given, hosts: parseAclHost(given.host) };
    if (acl.hosts === "none") this.#hostless.add(acl);
    if (acl.host !== WILDCARD) this.#hostCount++;
    const { resourceType, resourceName, principal } = acl;
    if (isGroup(principal)) this.#countGroup(principal, 1);
    const index = this.#byType.getOrInsertComputed(resourceType, makeTypeIndex);
    const patterns = patternsOf(index, acl);
    if (patterns === index.prefixed && !patterns.has(resourceName)) {
      index.prefixLengths.set(resourceName.length, (index.prefixLengths.get(resourceName.length) ?? 0) + 1);
    }
    patterns.getOrInsertComputed(resourceName, makeByPrincipal).getOrInsert(principal, []).push(acl);
    index.byPrincipal.getOrInsertComputed(principal, makeSet).add(acl);
    return acl;
  }

  /**
   * Removes an ACL from the index. `acl` must be an object that `#add` has returned. A resource pattern that has no ACL left is removed
   * too, so that the default for resources without ACLs applies to it again.
   */
  #remove(acl: IndexedAcl): void {
    const { resourceType, resourceName, principal } = acl;
    const index = this.#byType.get(resourceType);
    const patterns = index && patternsOf(index, acl);
    const ofPattern = patterns?.get(resourceName);
    const ofPrincipal = ofPattern?.get(principal);
    assert(index !== undefined && patterns !== undefined && ofPattern !== undefined && ofPrincipal !== undefined, "an ACL is indexed");
    if (acl.host !== WILDCARD) this.#hostCount--;
    if (isGroup(principal)) this.#countGroup(principal, -1);
    this.#hostless.delete(acl);
    const allOfPrincipal = index.byPrincipal.get(principal);
    allOfPrincipal?.delete(acl);
    if (allOfPrincipal?.size === 0) index.byPrincipal.delete(principal);
    ofPrincipal.splice(ofPrincipal.indexOf(acl), 1);
    if (ofPrincipal.length === 0) ofPattern.delete(principal);
    if (ofPattern.size > 0) return;
    patterns.delete(resourceName);
    if (patterns !== index.prefixed) return;
    const others = (index.prefixLengths.get(resourceName.length) ?? 0) - 1;
    if (others > 0) index.prefixLengths.set(resourceName.length, others);
    else index.prefixLengths.delete(resourceName.length);
  }

  #countGroup(group: string, change: number): void {
    const count = (this.#groupCounts.get(group) ?? 0) + change;
    if (count > 0) this.#groupCounts.set(group, count);
    else this.#groupCounts.delete(group);
  }

  judge(who: Who, operation: Operation, type: AclResource, name: string): AclVerdict {
    const verdict = this.#judgePatterns(who, operation, type, name);
    return verdict === "unmatched" ? "denied" : verdict;
  }

  /**
   * Returns the verdict of the matching ACLs, without applying any default. If none matches, the result is "silent". With `isLiteral`, an
   * ALLOW counts only if it is for exactly `name`, and not for a prefix or the wildcard.
   */
  findStated(who: Who, operation: Operation, type: AclResource, name: string, isLiteral: boolean): StatedVerdict {
    let verdict = this.#judgePatterns(who, operation, type, name);
    if (verdict === "allowed" && isLiteral)
      verdict = judgePattern(this.#byType.get(type)?.literal.get(name), this.#identify(who), operation);
    return verdict === "allowed" || verdict === "denied" ? verdict : "silent";
  }

  #judgePatterns(who: Who, operation: Operation, type: AclResource, name: string): PatternVerdict {
    const index = this.#byType.get(type);
    if (index === undefined) return "none";
    const asker = this.#identify(who);
    let verdict = judgePattern(index.literal.get(name), asker, operation);
    if (verdict !== "denied" && name !== WILDCARD) verdict = join(verdict, judgePattern(index.literal.get(WILDCARD), asker, operation));
    for (const length of index.prefixLengths.keys()) {
      if (verdict === "denied") return "denied";
      if (length <= name.length) verdict = join(verdict, judgePattern(index.prefixed.get(name.slice(0, length)), asker, operation));
    }
    return verdict;
  }

  /**
   * Returns whether `who` may do the operation on at least one resource of the type, which need not exist (Kafka's
   * Authorizer.authorizeByResourceType). As in Kafka, no operation implies another here. The ACL must name this operation or ALL.
   */
  isAllowedOnAny(who: Who, operation: Operation, type: AclResource): boolean {
    const index = this.#byType.get(type);
    if (index === undefined) return false;
    const asker = this.#identify(who);
    const applying = [who.principal, EVERY_USER, ...(who.groups ?? [])]
      .flatMap((principal) => [...(findAcls(index.byPrincipal, principal) ?? [])])
      .filter((acl) => isForHost(acl, asker) && (acl.operation === operation || acl.operation === Operation.ALL));
    const denied = applying.filter(({ permission }) => permission === Permission.DENY);
    const namesOf = (patternType: number) =>
      new Set(denied.filter((acl) => acl.patternType === patternType).map(({ resourceName }) => resourceName));
    const literals = namesOf(PatternType.LITERAL);
    const prefixes = namesOf(PatternType.PREFIXED);
    if (literals.has(WILDCARD)) return false;
    return applying.some(({ permission, patternType, resourceName }) => {
      if (permission !== Permission.ALLOW) return false;
      if (patternType === PatternType.LITERAL && resourceName === WILDCARD) return true;
      if (patternType === PatternType.LITERAL && literals.has(resourceName)) return false;
      for (let length = 1; length <= resourceName.length; length++) if (prefixes.has(resourceName.slice(0, length))) return false;
      return true;
    });
  }

  #identify({ principal, groups, host }: Who): Asker {
    return { principal, groups, address: this.hasHosts ? tryParseAddress(host) : undefined };
  }
}

/** "unmatched" means that there are ACLs, but none of them matches this principal, host and operation. */
type PatternVerdict = AclVerdict | "unmatched";

function judgePattern(acls: ByPrincipal | undefined, who: Asker, operation: Operation): PatternVerdict {
  if (acls === undefined) return "none";
  const own = judgeList(acls.get(who.principal), who, operation);
  let verdict = own === "denied" ? own : join(own, judgeList(acls.get(EVERY_USER), who, operation));
  if (who.groups !== undefined) for (const group of who.groups) verdict = join(verdict, judgeList(findAcls(acls, group), who, operation));
  return verdict;
}

function findAcls(byPrincipal: ReadonlyMap<string, Iterable<IndexedAcl>>, principal: string): Iterable<IndexedAcl> | undefined {
  if (principal !== UNKNOWN_GROUPS) return byPrincipal.get(principal);
  return [...byPrincipal].flatMap(([each, acls]) => (isGroup(each) ? [...acls] : [])).filter((acl) => acl.permission === Permission.DENY);
}

function judgeList(acls: Iterable<IndexedAcl> | undefined, who: Asker, operation: Operation): PatternVerdict {
  let verdict: PatternVerdict = "unmatched";
  if (acls === undefined) return verdict;
  for (const acl of acls) {
    if (!isForHost(acl, who) || !isForOperation(acl, operation)) continue;
    if (acl.permission === Permission.DENY) return "denied";
    verdict = "allowed";
  }
  return verdict;
}

/** Combines the verdicts of two sets of ACLs for the same resource. The order of precedence is "denied", "allowed", "unmatched", "none". */
function join(left: PatternVerdict, right: PatternVerdict): PatternVerdict {
  if (left === "denied" || right === "denied") return "denied";
  if (left === "allowed" || right === "allowed") return "allowed";
  return left === "unmatched" || right === "unmatched" ? "unmatched" : "none";
}

function isForHost({ hosts }: IndexedAcl, { address }: Asker): boolean {
  return hosts === "every" || (hosts !== "none" && address !== undefined && isInNetwork(address, hosts));
}

function isForOperation(acl: Acl, operation: Operation): boolean {
  if (acl.operation === Operation.ALL || acl.operation === operation) return true;
  if (acl.permission !== Permission.ALLOW) return false;
  if (operation === Operation.DESCRIBE) return IMPLIES_DESCRIBE.has(acl.operation);
  return operation === Operation.DESCRIBE_CONFIGS && acl.operation === Operation.ALTER_CONFIGS;
}

const makeByPrincipal = (): ByPrincipal => new Map();
const makeSet = (): Set<IndexedAcl> => new Set();
const patternsOf = ({ literal, prefixed }: TypeIndex, { patternType }: Acl): Map<string, ByPrincipal> =>
  patternType === PatternType.PREFIXED ? prefixed : literal;
const makeTypeIndex = (): TypeIndex => ({
  literal: new Map(),
  prefixed: new Map(),
  prefixLengths: new Map(),
  byPrincipal: new Map(),
});
