// Slow: `npm test` leaves this file to CI.
/** What `test/long/security/delegation-tokens.test.ts` does not compare with Kafka: bounds, other brokers, and users who are gone. */
import { expect, test } from "bun:test";
import { Trouble } from "../../../src/base/trouble.ts";
import { ErrorCodes } from "../../../src/protocol/error-codes.ts";
import {
  alterUserScramCredentialsApi,
  newAlterUserScramCredentialsRequest,
  newScramCredentialDeletion,
  newScramCredentialUpsertion,
} from "../../../src/protocol/messages/alter-user-scram-credentials.ts";
import {
  createDelegationTokenApi,
  newCreatableRenewers,
  newCreateDelegationTokenRequest,
} from "../../../src/protocol/messages/create-delegation-token.ts";
import { describeDelegationTokenApi, newDescribeDelegationTokenRequest } from "../../../src/protocol/messages/describe-delegation-token.ts";
import { expireDelegationTokenApi, newExpireDelegationTokenRequest } from "../../../src/protocol/messages/expire-delegation-token.ts";
import { newRenewDelegationTokenRequest, renewDelegationTokenApi } from "../../../src/protocol/messages/renew-delegation-token.ts";
import { ApiHarness } from "../support/api-harness.ts";
import { settle } from "../support/manual-clock.ts";

const KEY = { "delegation.token.secret.key": "key" };

/** A client that its certificate names. */
function startAs(user: string, settings: Readonly<Record<string, string>> = KEY) {
  const api = new ApiHarness(settings);
  api.connection.principal = `User:${user}`;
  const create = (fields: Parameters<typeof newCreateDelegationTokenRequest>[0] = {}) =>
    api.callOverWire(createDelegationTokenApi, 3, newCreateDelegationTokenRequest(fields));
  const describe = async () => {
    const { errorCode, tokens } = await api.callOverWire(
      describeDelegationTokenApi,
      3,
      newDescribeDelegationTokenRequest({ owners: null }),
    );
    return errorCode === ErrorCodes.NONE ? tokens.map(({ tokenId }) => tokenId) : errorCode;
  };
  const expire = (hmac: Uint8Array) =>
    api.callOverWire(expireDelegationTokenApi, 2, newExpireDelegationTokenRequest({ hmac, expiryTimePeriodMs: -1n }));
  const renew = (hmac: Uint8Array) => api.callOverWire(renewDelegationTokenApi, 2, newRenewDelegationTokenRequest({ hmac }));
  return { api, create, describe, expire, renew };
}

test("without a secret key there are no tokens", async () => {
  const { create, describe, expire, renew } = startAs("alice", {});
  const hmac = Buffer.from("x");
  expect([(await create()).errorCode, await describe(), (await expire(hmac)).errorCode, (await renew(hmac)).errorCode]).toEqual(
    Array(4).fill(ErrorCodes.DELEGATION_TOKEN_AUTH_DISABLED),
  );
});

test("one user cannot fill the memory of the brokers with names or tokens", async () => {
  const { api, create } = startAs("alice");
  const renewers = [newCreatableRenewers({ principalType: "User", principalName: "x".repeat(10_000) })];
  expect((await create({ renewers })).errorCode).toBe(ErrorCodes.INVALID_REQUEST);
  const { tokenId } = await create();
  const token = api.services.tokens.find(tokenId)!;
  const others = Array.from({ length: 9_999 }, (_, index) => `t${index}`);
  await api.services.tokens.change(others, token, 1000);
  expect((await create()).errorCode).toBe(ErrorCodes.POLICY_VIOLATION);
  api.connection.principal = "User:bob";
  expect((await create()).errorCode).toBe(ErrorCodes.NONE);
});

test("a token is removed with the last credential of its owner, and no other", async () => {
  const { api, create, describe } = startAs("bob");
  const { tokenId } = await create();
  api.connection.principal = "User:alice";
  await create();
  const alter = (fields: Parameters<typeof newAlterUserScramCredentialsRequest>[0]) =>
    api.callOverWire(alterUserScramCredentialsApi, 0, newAlterUserScramCredentialsRequest(fields));
  const salt = Buffer.from("salt");
  for (const mechanism of [1, 2]) {
    await alter({ upsertions: [newScramCredentialUpsertion({ name: "alice", mechanism, iterations: 4096, salt, saltedPassword: salt })] });
  }
  await alter({ deletions: [newScramCredentialDeletion({ name: "alice", mechanism: 1 })] });
  expect(await describe()).toHaveLength(2);
  await alter({ deletions: [newScramCredentialDeletion({ name: "alice", mechanism: 2 })] });
  expect(await describe()).toEqual([tokenId]);
});

test("a broker that does not reply holds up no new token, and the end of one is certain only with it", async () => {
  const { api, create, expire } = startAs("alice");
  const [one] = api.metadata.brokers;
  api.metadata.brokers.push({ ...one!, nodeId: 2 });
  api.admin.silent.add(2);
  const created = create();
  await settle();
  await api.clock.advance(2_000);
  const { errorCode, hmac } = await created;
  expect(errorCode).toBe(ErrorCodes.NONE);
  const expired = expire(hmac);
  await settle();
  await api.clock.advance(60_000);
  expect((await expired).errorCode).toBe(ErrorCodes.REQUEST_TIMED_OUT);
});

test("when the metadata log cannot be written the client is told to try again", async () => {
  const { api, create, expire } = startAs("alice");
  const { hmac } = await create();
  api.metadata.failure = new Trouble({ code: "store-unavailable", message: "away", retryable: true });
  expect([(await create()).errorCode, (await expire(hmac)).errorCode]).toEqual([
    ErrorCodes.REQUEST_TIMED_OUT,
    ErrorCodes.REQUEST_TIMED_OUT,
  ]);
  expect(api.logger.names().filter((name) => name === "token.change-failed")).toHaveLength(2);
});
