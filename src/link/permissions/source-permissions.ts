/**
 * Reads the ACLs and quotas of a link's source cluster. Those that this cluster could not store or enforce are listed separately, as
 * `unusable`.
 */

import { canonicalAddressOrLocalhost } from "../../base/ip-address.ts";
import { listSome } from "../../base/text/list-some.ts";
import { escapeControls, keepTrouble } from "../../base/trouble.ts";
import { everythingOf, findAcls } from "../../client/admin/acl-requests.ts";
import { expectNone } from "../../client/client-troubles.ts";
import type { KafkaClient } from "../../client/kafka-client.ts";
import type { Right, RightKey } from "../../metadata/links/linked-permissions.ts";
import type { MapLayout } from "../../metadata/maps/metadata-map.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import type { LinkProblem } from "../../protocol/links/link-reports.ts";
import { describeClientQuotasApi, type EntryData, newDescribeClientQuotasRequest } from "../../protocol/messages/describe-client-quotas.ts";
import { type Acl, PatternType, Permission } from "../../security/acl.ts";
import { findAclHostError } from "../../security/acl-host.ts";
import { describe } from "../../security/acl-text.ts";
import { AclResource, Operation } from "../../security/authorizer.ts";
import { isQuotaEntityType, type QuotaEntity, QuotaKey } from "../../security/quota-entity.ts";

export interface Quota {
  readonly entity: QuotaEntity;
  readonly key: string;
  readonly value: number;
}

/**
 * The ACLs or quotas that a cluster link has read from its source cluster. "absent" means that the source has no authorizer, or no API for
 * quotas. "denied" means that the link may not read them.
 */
export type Listing<Item> = { readonly items: readonly Item[]; readonly unusable: readonly string[] } | "absent" | "denied";

const MAX_NAME_LENGTH = 4_096;
const SHOWN_NAMES = 10;

/** Reads all ACLs of the source cluster. Rejects with a Trouble. */
export async function readSourceAcls(source: KafkaClient): Promise<Listing<Acl>> {
  try {
    const all = await findAcls(source, [everythingOf(null)]);
    return { items: all.filter(isUsableAcl), unusable: all.filter((acl) => !isUsableAcl(acl)).map(describe) };
  } catch (error) {
    const { code } = keepTrouble(error);
    if (code === "security-disabled") return "absent";
    if (code === "cluster-authorization-failed" || code === "source-too-old") return "denied";
    throw error;
  }
}

/** Reads all client quotas of the source cluster. Rejects with a Trouble. */
export async function readSourceQuotas(source: KafkaClient): Promise<Listing<Quota>> {
  const connection = await source.any();
  if (!connection.serves(describeClientQuotasApi)) return "absent";
  const answer = await connection.request(describeClientQuotasApi, newDescribeClientQuotasRequest({ components: [], strict: false }));
  if (answer.errorCode === ErrorCodes.CLUSTER_AUTHORIZATION_FAILED) return "denied";
  expectNone(answer.errorCode, "the source's quotas cannot be listed", answer.errorMessage);
  const [items, unusable]: [Quota[], string[]] = [[], []];
  for (const entry of answer.entries ?? []) {
    const entity = tryReadEntity(entry);
    for (const { key, value } of entry.values) {
      const isKnown = Object.values<string>(QuotaKey).includes(key) && (key === QuotaKey.CONNECTION_CREATION_RATE) === entity?.has("ip");
      if (entity !== undefined && isKnown && value > 0 && Number.isFinite(value)) items.push({ entity, key, value });
      else unusable.push(`${key}=${value} of ${entry.entity.map((part) => `${part.entityType} ${part.entityName}`).join(" and ")}`);
    }
  }
  return { items, unusable };
}

export function describeQuota({ entity, key, value }: Quota): string {
  return `${key}=${value} of ${Array.from(entity, ([type, name]) => (name === null ? `each ${type}` : `${type} ${name}`)).join(" and ")}`;
}

export const idOf = ({ type, resource, name }: RightKey): string => JSON.stringify([type, resource, name]);

export function toRight<Key, Value>({ type, resource, name, codec }: MapLayout<Key, Value>, key: Key, value: Value): Right {
  return { type, resource: resource(key), name: name(key), value: codec.format(value) };
}

export function itemsOf<Item>(listing: Listing<Item>): readonly Item[] {
  return typeof listing === "string" ? [] : listing.items;
}

/** Returns why this link cannot copy the source's ACLs. */
export function findAclObstacle(acls: Listing<Acl>, hasAuthorizer: boolean): LinkProblem | undefined {
  if (acls === "denied") {
    const remedy = "allow the link DESCRIBE on the source's cluster, or use --acls none";
    return { code: "source-acls-unreadable", message: "the link may not read the ACLs of the source", remedy };
  }
  if (acls === "absent" || hasAuthorizer || acls.items.length + acls.unusable.length === 0) return undefined;
  return {
    code: "acls-not-enforced",
    message: "the source has ACLs and this cluster has no authorizer, so every client could use the copies",
    remedy: "set authorizer.class.name on every broker, or accept that with --acls none",
  };
}

export function warnOfLeftPermissions(acls: Listing<Acl>, quotas: Listing<Quota>): LinkProblem[] {
  const unusable = [acls, quotas].flatMap((listing) => (typeof listing === "string" ? [] : listing.unusable));
  const remedy = "allow the link DESCRIBE_CONFIGS on the source's cluster, or set them in the console";
  return [
    ...(quotas === "denied" ? [{ code: "source-quotas-unreadable", message: "the link may not read the source's quotas", remedy }] : []),
    ...(unusable.length === 0
      ? []
      : [{ code: "rights-dropped", message: `Weir cannot use these ACLs or quotas: ${listEscaped(unusable)}` }]),
  ];
}

/** Lists names for a message. They come from the source cluster, so they are truncated and their control characters are escaped. */
export function listEscaped(names: readonly string[]): string {
  return listSome(names, SHOWN_NAMES, { show: (name) => escapeControls(name.slice(0, 300)) });
}

function isUsableAcl({ resourceType, resourceName, patternType, operation, permission, principal, host }: Acl): boolean {
  const isKnown = (table: Readonly<Record<string, number>>, value: number): boolean => value > 1 && Object.values(table).includes(value);
  return (
    [resourceName, principal, host].every(isUsableName) &&
    isKnown(AclResource, resourceType) &&
    isKnown(Operation, operation) &&
    isKnown(Permission, permission) &&
    (patternType === PatternType.LITERAL || patternType === PatternType.PREFIXED) &&
    /^[^:]+:./s.test(principal) &&
    findAclHostError(host) === undefined
  );
}

const isUsableName = (name: string): boolean => name !== "" && name.length <= MAX_NAME_LENGTH && name.isWellFormed();

function tryReadEntity({ entity: parts }: EntryData): QuotaEntity | undefined {
  const usable = parts.flatMap(({ entityType: type, entityName: name }) =>
    isQuotaEntityType(type) && (name === null || isUsableName(name)) ? [[type, name] as const] : [],
  );
  const entity = new Map(usable);
  if (entity.size === 0 || entity.size < parts.length) return undefined;
  const address = entity.get("ip");
  if (address === undefined) return entity;
  return entity.size === 1 && (address === null || canonicalAddressOrLocalhost(address) !== undefined) ? entity : undefined;
}
