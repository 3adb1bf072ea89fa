/**
 * RenewDelegationToken (key 39), versions 1-2 (KIP-48).
 *
 * The owner or a renewer extends a token's expiry, but not beyond the token's maximum lifetime. The renewal period is capped at
 * `delegation.token.expiry.time.ms`. If the request's period is 0 or less, that setting's value is used.
 */
import { ErrorCodes } from "../../protocol/error-codes.ts";
import {
  newRenewDelegationTokenResponse,
  type RenewDelegationTokenRequest,
  type RenewDelegationTokenResponse,
  renewDelegationTokenApi,
} from "../../protocol/messages/renew-delegation-token.ts";
import { changeExpiry, mayRenew } from "../delegation-tokens.ts";
import { BaseHandler, type RequestContext } from "../handler.ts";
import type { ApiServices } from "../services.ts";

type Services = Pick<ApiServices, "admin" | "authorizer" | "clock" | "config" | "logger" | "metadata" | "tokens">;

export class RenewDelegationTokenHandler extends BaseHandler<Services, RenewDelegationTokenRequest, RenewDelegationTokenResponse> {
  readonly api = renewDelegationTokenApi;
  readonly minVersion = 1;
  readonly maxVersion = 2;

  async handle(
    { hmac, renewPeriodMs }: RenewDelegationTokenRequest,
    { connection }: RequestContext,
  ): Promise<RenewDelegationTokenResponse> {
    const { tokens, config } = this.services;
    const longestMs = config.getNumber("delegation.token.expiry.time.ms");
    const periodMs = renewPeriodMs > 0n ? Math.min(Number(renewPeriodMs), longestMs) : longestMs;
    const answer = await changeExpiry(this.services, connection, hmac, (token, nowMs) => {
      if (tokens.hasExpired(token)) return ErrorCodes.DELEGATION_TOKEN_EXPIRED;
      if (!mayRenew(token, connection.principal)) return ErrorCodes.DELEGATION_TOKEN_OWNER_MISMATCH;
      return { expiresMs: Math.min(token.maxMs, nowMs + periodMs) };
    });
    return newRenewDelegationTokenResponse(answer);
  }
}
