/**
 * CreateDelegationToken (key 38), versions 1-3 (KIP-48, KIP-373).
 *
 * It creates a token with which clients can authenticate as the token's owner. The HMAC is returned here and by DescribeDelegationToken,
 * and is stored nowhere. The response is sent when the other brokers know the token.
 *
 * Unlike Kafka, Weir has limits, because all brokers keep the tokens in memory. At most `MAX_TOKENS` tokens may exist for one requesting
 * user, or for all users of a tenant together. The total length of the owner's and renewers' names is limited too.
 */
import { randomUuid } from "../../base/random.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import {
  type CreateDelegationTokenRequest,
  type CreateDelegationTokenResponse,
  createDelegationTokenApi,
  newCreateDelegationTokenResponse,
} from "../../protocol/messages/create-delegation-token.ts";
import type { Who } from "../../security/authorizer.ts";
import type { DelegationToken } from "../../security/token-store.ts";
import { formatPrincipal, isWithinReach, mayUseTokens, parsePrincipal, UNKNOWN_MS } from "../delegation-tokens.ts";
import { BaseHandler, type RequestContext } from "../handler.ts";
import { isAllowed, PERMISSIONS } from "../permissions.ts";
import { awaitGrant } from "../propagation.ts";
import { retryConflicts } from "../retry-conflicts.ts";
import type { ApiServices } from "../services.ts";

type Services = Pick<ApiServices, "admin" | "authorizer" | "clock" | "config" | "logger" | "metadata" | "random" | "tokens">;

const MAX_TOKENS = 10_000;
/** The maximum total length of the names of the owner and the renewers. */
const MAX_NAMES_LENGTH = 10_000;

export class CreateDelegationTokenHandler extends BaseHandler<Services, CreateDelegationTokenRequest, CreateDelegationTokenResponse> {
  readonly api = createDelegationTokenApi;
  readonly minVersion = 1;
  readonly maxVersion = 3;

  async handle(request: CreateDelegationTokenRequest, context: RequestContext): Promise<CreateDelegationTokenResponse> {
    const requester = context.connection.principal;
    const { ownerPrincipalType, ownerPrincipalName } = request;
    const owner = ownerPrincipalName ? `${ownerPrincipalType ?? ""}:${ownerPrincipalName}` : requester;
    const created = this.#findError(request, context, owner) ?? (await this.#create(request, owner, context.connection));
    const { principalType, principalName } = parsePrincipal(requester);
    return newCreateDelegationTokenResponse({
      ...parsePrincipal(owner),
      ...(context.apiVersion >= 3 ? { tokenRequesterPrincipalType: principalType, tokenRequesterPrincipalName: principalName } : {}),
      ...(typeof created === "number"
        ? { errorCode: created, issueTimestampMs: UNKNOWN_MS, expiryTimestampMs: UNKNOWN_MS, maxTimestampMs: UNKNOWN_MS }
        : created),
    });
  }

  #findError({ renewers }: CreateDelegationTokenRequest, context: RequestContext, owner: string): number | undefined {
    const requester = context.connection.principal;
    const { tokens, authorizer } = this.services;
    if (!mayUseTokens(context.connection)) return ErrorCodes.DELEGATION_TOKEN_REQUEST_NOT_ALLOWED;
    if (owner !== requester && !isAllowed(this.services, context, PERMISSIONS[38].owner, owner)) return PERMISSIONS[38].owner.refusal;
    if (renewers.some(({ principalType }) => principalType !== "User")) return ErrorCodes.INVALID_PRINCIPAL_TYPE;
    if (!renewers.every((renewer) => isWithinReach(this.services, requester, formatPrincipal(renewer))))
      return PERMISSIONS[38].owner.refusal;
    if (!tokens.isEnabled) return ErrorCodes.DELEGATION_TOKEN_AUTH_DISABLED;
    if (JSON.stringify([owner, renewers]).length > MAX_NAMES_LENGTH) return ErrorCodes.INVALID_REQUEST;
    const payerOf = (principal: string): string => authorizer.findTenant({ principal })?.name ?? principal;
    const payer = payerOf(requester);
    const count = [...tokens.list()].filter(([, token]) => payerOf(token.requester) === payer).length;
    return count >= MAX_TOKENS ? ErrorCodes.POLICY_VIOLATION : undefined;
  }

  async #create({ renewers, maxLifetimeMs }: CreateDelegationTokenRequest, owner: string, { principal: requester, groups }: Who) {
    const { tokens, config, clock, random, logger } = this.services;
    const longestMs = config.getNumber("delegation.token.max.lifetime.ms");
    const issuedMs = clock.latestWallMs();
    const lifetimeMs = maxLifetimeMs > 0n ? Math.min(Number(maxLifetimeMs), longestMs) : longestMs;
    const maxMs = Math.min(issuedMs + lifetimeMs, Number.MAX_SAFE_INTEGER);
    const expiresMs = Math.min(maxMs, issuedMs + config.getNumber("delegation.token.expiry.time.ms"));
    const ofGroups = owner === requester && groups !== undefined ? ({ hasUnknownGroups: true } as const) : {};
    const token: DelegationToken = { owner, requester, renewers: renewers.map(formatPrincipal), issuedMs, expiresMs, maxMs, ...ofGroups };
    const tokenId = randomUuid(random);
    const attempts = { subject: "delegation tokens", failedEvent: "token.change-failed" } as const;
    const error = await retryConflicts(this.services, attempts, async ({ deadlineMs, endMs }) => {
      if ((await tokens.change([tokenId], token, deadlineMs)) === "conflict") return "conflict";
      logger.info("token.created", `${JSON.stringify(requester)} created a delegation token`, { token: tokenId, owner });
      await awaitGrant(this.services, endMs);
      return undefined;
    });
    if (error !== undefined) return error.code;
    return {
      tokenId,
      hmac: tokens.makeHmac(tokenId),
      issueTimestampMs: BigInt(issuedMs),
      expiryTimestampMs: BigInt(expiresMs),
      maxTimestampMs: BigInt(maxMs),
    };
  }
}
