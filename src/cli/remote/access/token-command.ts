/** `weir token`: delegation tokens, with which clients authenticate as a user without the user's password. */

import { renderTime } from "../../../base/text/render-time.ts";
import { usage } from "../../../base/trouble.ts";
import { expectNone } from "../../../client/client-troubles.ts";
import { ErrorCodes } from "../../../protocol/error-codes.ts";
import {
  createDelegationTokenApi,
  newCreatableRenewers,
  newCreateDelegationTokenRequest,
} from "../../../protocol/messages/create-delegation-token.ts";
import {
  type DescribedDelegationToken,
  describeDelegationTokenApi,
  newDescribeDelegationTokenOwner,
  newDescribeDelegationTokenRequest,
} from "../../../protocol/messages/describe-delegation-token.ts";
import { expireDelegationTokenApi, newExpireDelegationTokenRequest } from "../../../protocol/messages/expire-delegation-token.ts";
import { newRenewDelegationTokenRequest, renewDelegationTokenApi } from "../../../protocol/messages/renew-delegation-token.ts";
import { renderJson, renderTable } from "../../output.ts";
import type { BrokerSession } from "../broker-session.ts";

/** The value that asks for the broker's maximum lifetime or renewal period of a token. */
const DEFAULT_PERIOD = -1n;
const AT_ONCE = -1n;

export interface TokenRequest {
  readonly ownerPrincipal: readonly string[];
  readonly renewerPrincipal: readonly string[];
  readonly maxLifeTimePeriod?: number;
}

export async function createToken(
  session: BrokerSession,
  { ownerPrincipal, renewerPrincipal, maxLifeTimePeriod }: TokenRequest,
): Promise<void> {
  if (ownerPrincipal.length > 1) throw usage("a token has one owner", "name --owner-principal once");
  const [owner] = ownerPrincipal.map(parsePrincipal);
  const request = newCreateDelegationTokenRequest({
    ...(owner && { ownerPrincipalType: owner.principalType, ownerPrincipalName: owner.principalName }),
    renewers: renewerPrincipal.map((renewer) => newCreatableRenewers(parsePrincipal(renewer))),
    maxLifetimeMs: maxLifeTimePeriod === undefined ? DEFAULT_PERIOD : BigInt(maxLifeTimePeriod),
  });
  // The request is not retried, because that could create a second token that nobody knows of.
  const answer = await (await session.client.any()).request(createDelegationTokenApi, request, { min: owner === undefined ? 1 : 3 });
  expectNone(answer.errorCode, "no token was created");
  const [token] = (await describeTokens(session, null)).filter(({ tokenId }) => tokenId === answer.tokenId);
  await show(session, token === undefined ? [] : [token]);
}

export async function listTokens(session: BrokerSession, owners: readonly string[]): Promise<void> {
  await show(session, await describeTokens(session, owners.length === 0 ? null : owners));
}

export async function renewToken(session: BrokerSession, id: string, periodMs: number | undefined): Promise<void> {
  const { hmac } = await findToken(session, id);
  await session.client.retrying(async () => {
    const request = newRenewDelegationTokenRequest({ hmac, renewPeriodMs: periodMs === undefined ? DEFAULT_PERIOD : BigInt(periodMs) });
    expectNone((await (await session.client.any()).request(renewDelegationTokenApi, request)).errorCode, `token ${id}`);
  });
  await show(session, [await findToken(session, id)]);
}

export async function removeToken(session: BrokerSession, id: string): Promise<void> {
  const { hmac } = await findToken(session, id);
  await session.client.retrying(async () => {
    const request = newExpireDelegationTokenRequest({ hmac, expiryTimePeriodMs: AT_ONCE });
    const { errorCode } = await (await session.client.any()).request(expireDelegationTokenApi, request);
    // DELEGATION_TOKEN_NOT_FOUND counts as success. The token existed a moment ago, so an earlier attempt of this request has removed it.
    if (errorCode !== ErrorCodes.DELEGATION_TOKEN_NOT_FOUND) expectNone(errorCode, `token ${id}`);
  });
  await session.print(session.output === "json" ? renderJson({ removed: id }) : `removed: ${id}\n`);
}

/**
 * Finds a token, with its HMAC, by its id. The subcommands take the id instead of the HMAC, because the HMAC is a password and everybody on
 * the machine can read a command line.
 */
async function findToken(session: BrokerSession, id: string): Promise<DescribedDelegationToken> {
  const token = (await describeTokens(session, null)).find(({ tokenId }) => tokenId === id);
  if (token === undefined) expectNone(ErrorCodes.DELEGATION_TOKEN_NOT_FOUND, `token ${id}`);
  return token!;
}

function describeTokens({ client }: BrokerSession, owners: readonly string[] | null): Promise<readonly DescribedDelegationToken[]> {
  return client.retrying(async () => {
    const request = newDescribeDelegationTokenRequest({
      owners: owners?.map((owner) => newDescribeDelegationTokenOwner(parsePrincipal(owner))) ?? null,
    });
    const { errorCode, tokens } = await (await client.any()).request(describeDelegationTokenApi, request);
    expectNone(errorCode, "tokens cannot be listed");
    return tokens;
  });
}

async function show({ output, print }: BrokerSession, tokens: readonly DescribedDelegationToken[]): Promise<unknown> {
  const rows = tokens.map((token) => ({
    token: token.tokenId,
    hmac: Buffer.from(token.hmac).toString("base64"),
    owner: `${token.principalType}:${token.principalName}`,
    renewers: token.renewers.map(({ principalType, principalName }) => `${principalType}:${principalName}`),
    expires: renderTime(token.expiryTimestamp),
    max: renderTime(token.maxTimestamp),
  }));
  rows.sort((left, right) => (left.token < right.token ? -1 : 1));
  if (output === "json") return print(renderJson({ tokens: rows }));
  const cells = rows.map(({ renewers, ...row }) => [row.token, row.hmac, row.owner, renewers.join(",") || "-", row.expires, row.max]);
  return print(renderTable(["token", "hmac", "owner", "renewers", "expires", "max"], cells));
}

function parsePrincipal(text: string): { readonly principalType: string; readonly principalName: string } {
  const [, principalType = "", principalName = ""] = /^([^:]+):(.+)$/s.exec(text) ?? [];
  if (principalName === "") throw usage(`${text} is not a principal`, "write it as User:NAME");
  return { principalType, principalName };
}
