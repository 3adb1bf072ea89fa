/**
 * ACLs as the metadata log keeps them.
 *
 * | part          | content                               | example                     |
 * |---------------|---------------------------------------|-----------------------------|
 * | resource name | `TYPE:PATTERN:NAME`                   | `2:4:orders-`               |
 * | setting name  | `OPERATION:PERMISSION:HOST:PRINCIPAL` | `3:3:*:User:alice`          |
 * | value         | `1` or `offered`                      |                             |
 *
 * The numbers are the codes of Kafka's protocol. HOST is percent-encoded, because IPv6 addresses have colons. NAME and PRINCIPAL come last,
 * so they need no encoding. The value `offered` means that a tenant has offered to share a topic, and the reader has not accepted yet
 * (`tenants/shared-topics.ts`).
 */
import { AssertionFailure } from "../base/assert.ts";
import { MetadataMap, type ResourceSource } from "../metadata/maps/metadata-map.ts";
import { OwnResourceType } from "../metadata/own-resources.ts";
import { type Acl, type AclPattern, WILDCARD } from "./acl.ts";

export const storedResourceName = ({ resourceType, patternType, resourceName }: AclPattern): string =>
  `${resourceType}:${patternType}:${resourceName}`;

export const OFFERED = "offered";
export type AclState = true | typeof OFFERED;

export const ACLS = new MetadataMap<Acl, AclState>({
  type: OwnResourceType.ACL,
  resource: storedResourceName,
  name: ({ operation, permission, host, principal }) => `${operation}:${permission}:${encodeURIComponent(host)}:${principal}`,
  codec: { format: (state) => (state === OFFERED ? OFFERED : "1"), parse: (text) => (text === OFFERED ? OFFERED : true) },
});

export function* readAcls(source: ResourceSource): Generator<Acl> {
  for (const resource of ACLS.resources(source)) {
    const pattern = parsePattern(resource);
    for (const entry of ACLS.getTexts(source, resource).keys()) yield { ...pattern, ...parseEntry(entry) };
  }
}

/**
 * Parses the stored name of a resource pattern, such as `2:4:orders-`. Only this file writes such names, so a malformed one is a bug. It
 * must not be skipped, because it may belong to a DENY.
 */
export function parsePattern(text: string): AclPattern {
  const [, resourceType, patternType, resourceName] = /^(\d+):(\d+):(.+)$/s.exec(text) ?? [];
  if (resourceName === undefined) return refuse(text);
  return { resourceType: Number(resourceType), patternType: Number(patternType), resourceName };
}

export function parseEntry(text: string): Omit<Acl, keyof AclPattern> {
  const [, operation, permission, host, principal] = /^(\d+):(\d+):([^:]+):(.+)$/s.exec(text) ?? [];
  if (host === undefined || principal === undefined) return refuse(text);
  return {
    operation: Number(operation),
    permission: Number(permission),
    host: host === WILDCARD ? host : decodeURIComponent(host),
    principal,
  };
}

function refuse(text: string): never {
  throw new AssertionFailure(`stored ACL ${JSON.stringify(text)}`);
}
