/**
 * DescribeClientQuotas (key 48), versions 0-1 (KIP-546): returns the quotas whose users, client ids or addresses match a filter. The
 * validation and the error messages follow Kafka's class ClientQuotasImage.
 */
import { ErrorCodes } from "../../protocol/error-codes.ts";
import { type Lazy, lazyList } from "../../protocol/lists/lazy-list.ts";
import {
  type ComponentData,
  type DescribeClientQuotasRequest,
  type DescribeClientQuotasResponse,
  describeClientQuotasApi,
  newDescribeClientQuotasResponse,
} from "../../protocol/messages/describe-client-quotas.ts";
import { isQuotaEntityType, type QuotaEntity, type QuotaEntityType, readQuotas } from "../../security/quota-entity.ts";
import type { ApiError } from "../answers.ts";
import { invalidRequest } from "../config-alteration.ts";
import { BaseHandler } from "../handler.ts";
import type { ApiServices } from "../services.ts";

type Services = Pick<ApiServices, "metadata">;

const MatchType = { EXACT: 0, DEFAULT: 1, SPECIFIED: 2 } as const;

/** Matches one name, or the default entity (null), or all entities ("any"). */
type Match = { readonly name: string | null } | "any";
type Filter = ReadonlyMap<QuotaEntityType, Match>;

export class DescribeClientQuotasHandler extends BaseHandler<Services, DescribeClientQuotasRequest, Lazy<DescribeClientQuotasResponse>> {
  readonly api = describeClientQuotasApi;
  readonly minVersion = 0;
  readonly maxVersion = 1;

  handle({ components, strict }: DescribeClientQuotasRequest): Lazy<DescribeClientQuotasResponse> {
    const filter = parseFilter(components);
    if (!(filter instanceof Map)) return this.refuse(undefined, filter);
    const entries = lazyList(readQuotas(this.services.metadata.image), ({ entity, values }) => {
      if (!matches(entity, filter, strict)) return undefined;
      return {
        entity: Array.from(entity, ([entityType, entityName]) => ({ entityType, entityName })),
        values: Array.from(values, ([key, value]) => ({ key, value })),
      };
    });
    return { ...newDescribeClientQuotasResponse({ errorMessage: "" }), entries };
  }

  override refuse(_request: unknown, { code: errorCode, message: errorMessage }: ApiError): DescribeClientQuotasResponse {
    return newDescribeClientQuotasResponse({ errorCode, errorMessage, entries: null });
  }
}

function parseFilter(components: readonly ComponentData[]): Map<QuotaEntityType, Match> | ApiError {
  const filter = new Map<QuotaEntityType, Match>();
  for (const { entityType, matchType, match } of components) {
    if (entityType === "") return invalidRequest("Invalid empty entity type.");
    if (!isQuotaEntityType(entityType)) return { code: ErrorCodes.UNSUPPORTED_VERSION, message: `Unsupported entity type ${entityType}` };
    if (filter.has(entityType)) return invalidRequest(`Entity type ${entityType} cannot appear more than once in the filter.`);
    if (matchType === MatchType.EXACT) {
      if (match === null) return invalidRequest("Request specified MATCH_TYPE_EXACT, but set match string to null.");
      filter.set(entityType, { name: match });
    } else if (matchType === MatchType.DEFAULT) {
      if (match !== null) return invalidRequest("Request specified MATCH_TYPE_DEFAULT, but also specified a match string.");
      filter.set(entityType, { name: null });
    } else if (matchType === MatchType.SPECIFIED) {
      if (match !== null) return invalidRequest("Request specified MATCH_TYPE_SPECIFIED, but also specified a match string.");
      filter.set(entityType, "any");
    } else return invalidRequest(`Unknown match type ${matchType}`);
  }
  if (!filter.has("ip") || filter.size === 1) return filter;
  return invalidRequest(
    "Invalid entity filter component combination. IP filter component should not be used with user or clientId filter component.",
  );
}

/** Returns whether a quota's entity matches the filter. With `isStrict`, the entity must have no entity types other than the filter's. */
function matches(entity: QuotaEntity, filter: Filter, isStrict: boolean): boolean {
  if (isStrict && entity.size !== filter.size) return false;
  return [...filter].every(([type, match]) => {
    const name = entity.get(type);
    return name !== undefined && (match === "any" || match.name === name);
  });
}
