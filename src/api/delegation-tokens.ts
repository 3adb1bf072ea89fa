/**
 * Shared code of the four delegation token APIs. Checks and their order are those of Kafka's KafkaApis and DelegationTokenControlManager.
 */
import { ErrorCodes } from "../protocol/error-codes.ts";
import type { DelegationToken, TokenStore } from "../security/token-store.ts";
import { TIMED_OUT } from "./answers.ts";
import type { ConnectionView } from "./handler.ts";
import { awaitGrant, awaitPropagation } from "./propagation.ts";
import { retryConflicts } from "./retry-conflicts.ts";
import type { ApiServices } from "./services.ts";

type Services = Pick<ApiServices, "admin" | "authorizer" | "clock" | "config" | "logger" | "metadata" | "tokens">;

/** The value of a timestamp field that has no timestamp. */
export const UNKNOWN_MS = -1n;

export interface Principal {
  readonly principalType: string;
  readonly principalName: string;
}

/** Parses a principal such as "User:alice". */
export function parsePrincipal(principal: string): Principal {
  const colon = principal.indexOf(":");
  return { principalType: principal.slice(0, colon), principalName: principal.slice(colon + 1) };
}

export const formatPrincipal = ({ principalType, principalName }: Principal): string => `${principalType}:${principalName}`;

/** Anonymous clients and clients that have authenticated with a token may not use the token APIs. */
export function mayUseTokens({ principal, login }: ConnectionView): boolean {
  return login === undefined ? principal !== "User:ANONYMOUS" : !login.isByToken;
}

/**
 * Returns whether the user `asker` may see or name `principal` as a delegation token's owner, requester or renewer. If `asker` belongs to a
 * tenant, `principal` must belong to the same tenant. The reason is that anyone who sees a token can authenticate as its owner.
 */
export function isWithinReach({ authorizer }: Pick<ApiServices, "authorizer">, asker: string, principal: string): boolean {
  const tenant = authorizer.findTenant({ principal: asker });
  return tenant === undefined || authorizer.findTenant({ principal })?.name === tenant.name;
}

/** Computes a token's new expiry time, or returns an error code. If `expiresMs` is undefined, the token is removed at once. */
export type ExpiryRule = (token: DelegationToken, nowMs: number) => { readonly expiresMs: number | undefined } | number;

export const mayRenew = ({ owner, renewers }: DelegationToken, principal: string): boolean =>
  owner === principal || renewers.includes(principal);

/** Implements RenewDelegationToken and ExpireDelegationToken. */
export async function changeExpiry(
  services: Services,
  connection: ConnectionView,
  hmac: Uint8Array,
  rule: ExpiryRule,
): Promise<{ readonly errorCode: number; readonly expiryTimestampMs: bigint }> {
  const refuse = (errorCode: number, expiryTimestampMs = 0n) => ({ errorCode, expiryTimestampMs });
  if (!mayUseTokens(connection)) return refuse(ErrorCodes.DELEGATION_TOKEN_REQUEST_NOT_ALLOWED, UNKNOWN_MS);
  const { tokens, metadata, clock, logger } = services;
  if (!tokens.isEnabled) return refuse(ErrorCodes.DELEGATION_TOKEN_AUTH_DISABLED);
  await metadata.readOn();
  const attempts = { subject: "delegation tokens", failedEvent: "token.change-failed" } as const;
  const outcome = await retryConflicts(services, attempts, async ({ deadlineMs, endMs }) => {
    const found = findByHmac(tokens, hmac);
    if (found === undefined || !isWithinReach(services, connection.principal, found.token.owner))
      return refuse(ErrorCodes.DELEGATION_TOKEN_NOT_FOUND);
    const { tokenId, token } = found;
    const nowMs = clock.latestWallMs();
    const wanted = rule(token, nowMs);
    if (typeof wanted === "number") return refuse(wanted);
    const { expiresMs } = wanted;
    const changed = expiresMs === undefined ? undefined : { ...token, expiresMs };
    if ((await tokens.change([tokenId], changed, deadlineMs)) === "conflict") return "conflict";
    const event = expiresMs === undefined ? "token.removed" : "token.renewed";
    const what = expiresMs === undefined ? "removed a delegation token" : "changed the expiry of a delegation token";
    logger.info(event, `${JSON.stringify(connection.principal)} ${what}`, { token: tokenId, owner: token.owner });
    const isLonger = expiresMs !== undefined && expiresMs >= token.expiresMs;
    if (isLonger) await awaitGrant(services, endMs);
    else if (!(await awaitPropagation(services, endMs))) return TIMED_OUT;
    return { errorCode: ErrorCodes.NONE, expiryTimestampMs: BigInt(expiresMs ?? nowMs) };
  });
  return "code" in outcome ? refuse(outcome.code) : outcome;
}

function findByHmac(tokens: TokenStore, hmac: Uint8Array): { readonly tokenId: string; readonly token: DelegationToken } | undefined {
  const tokenId = tokens.findId(hmac);
  const token = tokenId === undefined ? undefined : tokens.find(tokenId);
  return tokenId === undefined || token === undefined ? undefined : { tokenId, token };
}
