/**
 * The entity to which a client quota applies, and how quotas are stored in the metadata log. They are `config` records of type
 * CLIENT_QUOTA. The resource name is the entity as JSON with sorted keys, such as {"client-id":"a","user":null}, where null means the
 * default entity. Each quota is one setting of that resource, under Kafka's name for it.
 */

import { type MapSource, MetadataMap, NUMBER } from "../metadata/maps/metadata-map.ts";
import { OwnResourceType } from "../metadata/own-resources.ts";

export const QUOTA_ENTITY_TYPES = ["client-id", "ip", "user"] as const;
export type QuotaEntityType = (typeof QUOTA_ENTITY_TYPES)[number];

/** A null name means the default, for all entities of this type without their own quotas. */
export type QuotaEntity = ReadonlyMap<QuotaEntityType, string | null>;

export const QuotaKey = {
  PRODUCER_BYTE_RATE: "producer_byte_rate",
  CONSUMER_BYTE_RATE: "consumer_byte_rate",
  REQUEST_PERCENTAGE: "request_percentage",
  CONTROLLER_MUTATION_RATE: "controller_mutation_rate",
  CONNECTION_CREATION_RATE: "connection_creation_rate",
} as const;

export interface StoredQuotas {
  readonly entity: QuotaEntity;
  readonly values: ReadonlyMap<string, number>;
}

export function isQuotaEntityType(type: string): type is QuotaEntityType {
  return (QUOTA_ENTITY_TYPES as readonly string[]).includes(type);
}

export function nameQuotaEntity(entity: QuotaEntity): string {
  return JSON.stringify(Object.fromEntries([...entity].sort(([left], [right]) => (left < right ? -1 : 1))));
}

export const QUOTAS = new MetadataMap<readonly [entity: QuotaEntity, quota: string], number>({
  type: OwnResourceType.CLIENT_QUOTA,
  resource: ([entity]) => nameQuotaEntity(entity),
  name: ([, quota]) => quota,
  codec: NUMBER,
});

function parseQuotaEntity(name: string): QuotaEntity {
  return new Map(Object.entries(JSON.parse(name) as Record<QuotaEntityType, string | null>)) as QuotaEntity;
}

/** Entities without quotas are left out. */
export function* readQuotas(image: MapSource): Generator<StoredQuotas> {
  for (const name of QUOTAS.resources(image)) {
    const settings = QUOTAS.getTexts(image, name);
    if (settings.size === 0) continue;
    yield { entity: parseQuotaEntity(name), values: new Map([...settings].map(([key, value]) => [key, Number(value)])) };
  }
}
