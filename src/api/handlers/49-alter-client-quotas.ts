/**
 * AlterClientQuotas (key 49), versions 0-1 (KIP-546): sets and removes quotas of users, client ids and addresses. The response is sent when
 * the change is in the metadata log. The checks and messages are those of Kafka's ClientQuotaControlManager.
 *
 * An address must be an IP address. Host names are not resolved.
 */
import { canonicalAddressOrLocalhost } from "../../base/ip-address.ts";
import {
  type AlterClientQuotasRequest,
  type AlterClientQuotasRequestEntryData,
  type AlterClientQuotasResponse,
  type AlterClientQuotasResponseEntryData,
  alterClientQuotasApi,
  newAlterClientQuotasResponse,
  type OpData,
} from "../../protocol/messages/alter-client-quotas.ts";
import {
  isQuotaEntityType,
  nameQuotaEntity,
  QUOTAS,
  type QuotaEntity,
  type QuotaEntityType,
  QuotaKey,
} from "../../security/quota-entity.ts";
import { type ApiError, errorFieldsOf } from "../answers.ts";
import { invalidRequest } from "../config-alteration.ts";
import { BaseHandler } from "../handler.ts";
import { retryConflicts } from "../retry-conflicts.ts";
import type { ApiServices } from "../services.ts";

type Services = Pick<ApiServices, "clock" | "config" | "logger" | "metadata">;

const MAX_LONG = 2 ** 63;
const MAX_INT = 2 ** 31 - 1;
/** The maximum distance from an integer at which a quota's value still counts as an integer, as in Kafka. */
const WHOLE_WITHIN = 1e-6;

/**
 * Maps each quota of users and client ids to its maximum, if the quota must be an integer. Undefined means that it can be any positive
 * number.
 */
const CLIENT_KEYS: ReadonlyMap<string, number | undefined> = new Map([
  [QuotaKey.PRODUCER_BYTE_RATE, MAX_LONG],
  [QuotaKey.CONSUMER_BYTE_RATE, MAX_LONG],
  [QuotaKey.REQUEST_PERCENTAGE, undefined],
  [QuotaKey.CONTROLLER_MUTATION_RATE, undefined],
]);
const ADDRESS_KEYS: ReadonlyMap<string, number | undefined> = new Map([[QuotaKey.CONNECTION_CREATION_RATE, MAX_INT]]);

export class AlterClientQuotasHandler extends BaseHandler<Services, AlterClientQuotasRequest, AlterClientQuotasResponse> {
  readonly api = alterClientQuotasApi;
  readonly minVersion = 0;
  readonly maxVersion = 1;

  async handle({ entries, validateOnly }: AlterClientQuotasRequest): Promise<AlterClientQuotasResponse> {
    const answers = new Map<string, AlterClientQuotasResponseEntryData>();
    for (const { entity: parts, ops } of entries) {
      // If an entity type is named twice, the last one counts.
      const entity = new Map(parts.map(({ entityType, entityName }) => [entityType, entityName]));
      const key = JSON.stringify([...entity].sort());
      const isRepeated = answers.has(key) || new Set(ops.map((op) => op.key)).size < ops.length;
      const error = isRepeated
        ? invalidRequest(`Ignoring duplicate entity ClientQuotaEntity(entries=${describeEntity(entity)})`)
        : await this.#alter(entity, ops, validateOnly);
      answers.set(key, describeAnswer(entity, error));
    }
    return newAlterClientQuotasResponse({ entries: [...answers.values()] });
  }

  override refuse({ entries }: AlterClientQuotasRequest, error: ApiError): AlterClientQuotasResponse {
    const answers = entries.map(({ entity }) =>
      describeAnswer(new Map(entity.map(({ entityType, entityName }) => [entityType, entityName])), error),
    );
    return newAlterClientQuotasResponse({ entries: answers });
  }

  async #alter(named: ReadonlyMap<string, string | null>, ops: AlterClientQuotasRequestEntryData["ops"], isDryRun: boolean) {
    const entity = checkEntity(named);
    if ("code" in entity) return entity;
    const keys = entity.has("ip") ? ADDRESS_KEYS : CLIENT_KEYS;
    const error = ops.map((op) => findValueError(keys, op)).find(Boolean);
    return error !== undefined || isDryRun ? error : this.#store(entity, ops);
  }

  async #store(entity: QuotaEntity, ops: readonly OpData[]): Promise<ApiError | undefined> {
    const { metadata, logger } = this.services;
    const name = nameQuotaEntity(entity);
    const attempts = { subject: "quotas", failedEvent: "quota.alter-failed", fields: { entity: name } } as const;
    return retryConflicts(this.services, attempts, async ({ deadlineMs }) => {
      const edits = ops.map(({ key, value, remove }) => [[entity, key], remove ? undefined : value] as const);
      const [change] = QUOTAS.planChanges(metadata.image, edits);
      if (change === undefined) return undefined;
      const [outcome] = await metadata.alterConfigs([change], deadlineMs);
      if (outcome !== "done") return "conflict";
      logger.info("quota.altered", "client quotas were changed", { entity: name, keys: change.sets.map((set) => set.name).join(",") });
      return undefined;
    });
  }
}

function checkEntity(named: ReadonlyMap<string, string | null>): Map<QuotaEntityType, string | null> | ApiError {
  if (named.size === 0) return invalidRequest("Invalid empty client quota entity");
  const entity = new Map<QuotaEntityType, string | null>();
  for (const [type, name] of named) {
    if (!isQuotaEntityType(type)) return invalidRequest(`Unhandled client quota entity type: ${type}`);
    if (name === "") return invalidRequest(`Empty ${type} not supported`);
    entity.set(type, name);
  }
  const address = entity.get("ip");
  if (address === undefined) return entity;
  if (entity.size > 1) return invalidRequest("Invalid quota entity combination, IP entity shouldnot be combined with User or ClientId");
  if (address !== null && canonicalAddressOrLocalhost(address) === undefined) {
    return invalidRequest(`${address} is not a valid IP or resolvable host.`);
  }
  return entity;
}

function findValueError(keys: ReadonlyMap<string, number | undefined>, { key, value, remove }: OpData): ApiError | undefined {
  if (remove) return undefined;
  if (!keys.has(key)) return invalidRequest(`Invalid configuration key ${key}`);
  // The comparison is negated, and not written as `value <= 0`, so that NaN is rejected too.
  if (!(value > 0)) return invalidRequest(`Quota ${key} must be greater than 0`);
  const max = keys.get(key);
  if (max === undefined) return undefined;
  if (value > max) return invalidRequest(`Proposed value for ${key} is too large for ${max === MAX_INT ? "an INT" : "a LONG"}.`);
  return Math.abs(value - Math.round(value)) > WHOLE_WITHIN ? invalidRequest(`${key} cannot be a fractional value.`) : undefined;
}

/** Formats the entity as Java formats a map. */
function describeEntity(entity: ReadonlyMap<string, string | null>): string {
  return `{${Array.from(entity, ([type, name]) => `${type}=${name}`).join(", ")}}`;
}

function describeAnswer(entity: ReadonlyMap<string, string | null>, error: ApiError | undefined): AlterClientQuotasResponseEntryData {
  return { ...errorFieldsOf(error), entity: Array.from(entity, ([entityType, entityName]) => ({ entityType, entityName })) };
}
