/**
 * DescribeDelegationToken (key 41), versions 1-3 (KIP-48, KIP-373).
 *
 * It lists the tokens that the client owns, has requested or can renew, and other tokens that ACLs let it see. The request's owner filter
 * matches a token's owner, requester and renewers. Anyone who sees a token sees its HMAC, and can authenticate with it. An expired token is
 * listed until it is removed.
 */
import { ErrorCodes } from "../../protocol/error-codes.ts";
import {
  type DescribeDelegationTokenRequest,
  type DescribeDelegationTokenResponse,
  describeDelegationTokenApi,
  newDescribeDelegationTokenResponse,
  newDescribedDelegationToken,
  newDescribedDelegationTokenRenewer,
} from "../../protocol/messages/describe-delegation-token.ts";
import type { DelegationToken } from "../../security/token-store.ts";
import { formatPrincipal, isWithinReach, mayRenew, mayUseTokens, parsePrincipal } from "../delegation-tokens.ts";
import { BaseHandler, type RequestContext } from "../handler.ts";
import { isAllowed, PERMISSIONS } from "../permissions.ts";
import type { ApiServices } from "../services.ts";

type Services = Pick<ApiServices, "authorizer" | "metadata" | "tokens">;

export class DescribeDelegationTokenHandler extends BaseHandler<Services, DescribeDelegationTokenRequest, DescribeDelegationTokenResponse> {
  readonly api = describeDelegationTokenApi;
  readonly minVersion = 1;
  readonly maxVersion = 3;

  async handle({ owners }: DescribeDelegationTokenRequest, context: RequestContext): Promise<DescribeDelegationTokenResponse> {
    const { tokens, metadata } = this.services;
    if (!mayUseTokens(context.connection))
      return newDescribeDelegationTokenResponse({ errorCode: ErrorCodes.DELEGATION_TOKEN_REQUEST_NOT_ALLOWED });
    if (!tokens.isEnabled) return newDescribeDelegationTokenResponse({ errorCode: ErrorCodes.DELEGATION_TOKEN_AUTH_DISABLED });
    await metadata.readOn();
    const wanted = owners?.map(formatPrincipal);
    const shown = this.#listFor(context.connection.principal).filter(
      ([tokenId, token]) => (wanted === undefined || wanted.some((each) => isOf(token, each))) && this.#maySee(context, tokenId, token),
    );
    return newDescribeDelegationTokenResponse({
      tokens: shown.map(([tokenId, token]) => this.#describe(tokenId, token, context.apiVersion)),
    });
  }

  /**
   * Lists the tokens whose owner `asker` may see. For a tenant's user, requesters and renewers outside the tenant are hidden, such as an
   * operator who has requested the token.
   */
  #listFor(asker: string): (readonly [string, DelegationToken])[] {
    const isKnown = (principal: string): boolean => isWithinReach(this.services, asker, principal);
    return [...this.services.tokens.list()]
      .filter(([, { owner }]) => isKnown(owner))
      .map(([tokenId, token]) => [
        tokenId,
        { ...token, requester: isKnown(token.requester) ? token.requester : "User:", renewers: token.renewers.filter(isKnown) },
      ]);
  }

  #maySee(context: RequestContext, tokenId: string, token: DelegationToken): boolean {
    if (isOf(token, context.connection.principal)) return true;
    const permissions = PERMISSIONS[41];
    return (
      isAllowed(this.services, context, permissions.token, tokenId, true) ||
      isAllowed(this.services, context, permissions.owner, token.owner, true)
    );
  }

  #describe(tokenId: string, { owner, requester, renewers, issuedMs, expiresMs, maxMs }: DelegationToken, version: number) {
    const { principalType, principalName } = parsePrincipal(requester);
    return newDescribedDelegationToken({
      ...parsePrincipal(owner),
      ...(version >= 3 ? { tokenRequesterPrincipalType: principalType, tokenRequesterPrincipalName: principalName } : {}),
      issueTimestamp: BigInt(issuedMs),
      expiryTimestamp: BigInt(expiresMs),
      maxTimestamp: BigInt(maxMs),
      tokenId,
      hmac: this.services.tokens.makeHmac(tokenId),
      renewers: renewers.map((renewer) => newDescribedDelegationTokenRenewer(parsePrincipal(renewer))),
    });
  }
}

const isOf = (token: DelegationToken, principal: string): boolean => token.requester === principal || mayRenew(token, principal);
