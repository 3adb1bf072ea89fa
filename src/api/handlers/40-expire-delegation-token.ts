/**
 * ExpireDelegationToken (key 40), versions 1-2 (KIP-48).
 *
 * The owner or a renewer sets the time after which a token expires. A negative period removes the token at once. When a token expires or is
 * removed, the connections that have authenticated with it are closed.
 */
import { ErrorCodes } from "../../protocol/error-codes.ts";
import {
  type ExpireDelegationTokenRequest,
  type ExpireDelegationTokenResponse,
  expireDelegationTokenApi,
  newExpireDelegationTokenResponse,
} from "../../protocol/messages/expire-delegation-token.ts";
import { changeExpiry, mayRenew } from "../delegation-tokens.ts";
import { BaseHandler, type RequestContext } from "../handler.ts";
import type { ApiServices } from "../services.ts";

type Services = Pick<ApiServices, "admin" | "authorizer" | "clock" | "config" | "logger" | "metadata" | "tokens">;

export class ExpireDelegationTokenHandler extends BaseHandler<Services, ExpireDelegationTokenRequest, ExpireDelegationTokenResponse> {
  readonly api = expireDelegationTokenApi;
  readonly minVersion = 1;
  readonly maxVersion = 2;

  async handle(request: ExpireDelegationTokenRequest, { connection }: RequestContext): Promise<ExpireDelegationTokenResponse> {
    const { hmac, expiryTimePeriodMs: periodMs } = request;
    const answer = await changeExpiry(this.services, connection, hmac, (token, nowMs) => {
      if (!mayRenew(token, connection.principal)) return ErrorCodes.DELEGATION_TOKEN_OWNER_MISMATCH;
      if (periodMs < 0n) return { expiresMs: undefined };
      if (this.services.tokens.hasExpired(token)) return ErrorCodes.DELEGATION_TOKEN_EXPIRED;
      return { expiresMs: Math.min(token.maxMs, nowMs + Number(periodMs)) };
    });
    return newExpireDelegationTokenResponse(answer);
  }
}
