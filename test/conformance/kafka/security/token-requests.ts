/**
 * Delegation tokens from their creation to their end, asked for by users with and without permissions; answers as lines that can be
 * compared with recorded ones.
 *
 * `bun test/conformance/kafka/security/token-requests.ts PORT LOGIN_PORT` records the answers of a fresh Apache Kafka 4.4 broker in test/fixtures/token-answers.json.
 * `test/conformance/kafka/security/start-acl-peer.sh DIR PORT delegation.token.secret.key=...` starts such a broker.
 */
import { join } from "node:path";
import { errorInfo } from "../../../../src/protocol/error-codes.ts";
import { createAclsApi, newAclCreation, newCreateAclsRequest } from "../../../../src/protocol/messages/create-acls.ts";
import {
  createDelegationTokenApi,
  newCreatableRenewers,
  newCreateDelegationTokenRequest,
} from "../../../../src/protocol/messages/create-delegation-token.ts";
import {
  describeDelegationTokenApi,
  newDescribeDelegationTokenOwner,
  newDescribeDelegationTokenRequest,
} from "../../../../src/protocol/messages/describe-delegation-token.ts";
import { expireDelegationTokenApi, newExpireDelegationTokenRequest } from "../../../../src/protocol/messages/expire-delegation-token.ts";
import { newRenewDelegationTokenRequest, renewDelegationTokenApi } from "../../../../src/protocol/messages/renew-delegation-token.ts";
import { AclResource, Operation } from "../../../../src/security/authorizer.ts";
import type { Ask } from "./acl-requests.ts";

export const tokenAnswersPath = join(import.meta.dir, "../../../fixtures/token-answers.json");

export interface Token {
  readonly tokenId: string;
  readonly hmac: Uint8Array;
}

export interface TokenClients {
  /** "nobody" has not logged in, "admin" is a super user, and others have no permissions at first. */
  as(user: string): Ask;
  byToken(token: Token): Ask | Promise<Ask>;
  /** A broker of Kafka obeys a change a moment after its answer. */
  settle(): Promise<unknown>;
}

const MINUTE_MS = 60_000;
const NOTHING = new Uint8Array(0);
const NEVER = { tokenId: "", hmac: Buffer.from("of no token") };
const LONGEST = 2n ** 63n - 1n;
const principal = (text: string) => {
  const [principalType = "", principalName = ""] = text.split(":");
  return { principalType, principalName };
};

export async function askAboutTokens(clients: TokenClients): Promise<readonly string[]> {
  const lines: string[] = [];
  const names = new Map<string, string>();
  const startMs = BigInt(Date.now());
  /** Only what took less than five minutes is rounded away. */
  const since = (ms: bigint): string => (ms <= 0n ? String(ms) : `+${Math.round(Number(ms - startMs) / (10 * MINUTE_MS)) * 10}`);
  const print = (step: string, { errorCode, ...rest }: { readonly errorCode: number }, details = ""): void => {
    const { expiryTimestampMs } = rest as { expiryTimestampMs?: bigint };
    const expiry = expiryTimestampMs === undefined ? "" : `, expires ${since(expiryTimestampMs)}`;
    lines.push(`${step}: ${errorInfo(errorCode)?.name}${expiry}${details}`);
  };

  const create = async (
    user: string,
    name: string,
    {
      owner = ":",
      renewers = [],
      minutes = -1,
      version = 3,
    }: { owner?: string; renewers?: string[]; minutes?: number; version?: number } = {},
  ): Promise<Token> => {
    const { principalType: ownerPrincipalType, principalName: ownerPrincipalName } = principal(owner);
    const maxLifetimeMs = BigInt(minutes > 0 ? minutes * MINUTE_MS : minutes);
    const fields = {
      ownerPrincipalType,
      ownerPrincipalName,
      renewers: renewers.map((each) => newCreatableRenewers(principal(each))),
      maxLifetimeMs,
    };
    const answer = await clients.as(user)(createDelegationTokenApi, version, newCreateDelegationTokenRequest(fields));
    if (answer.tokenId !== "") names.set(answer.tokenId, name);
    const { principalType, principalName, tokenRequesterPrincipalType, tokenRequesterPrincipalName, issueTimestampMs, maxTimestampMs } =
      answer;
    const who = `${principalType}:${principalName} by ${tokenRequesterPrincipalType}:${tokenRequesterPrincipalName}`;
    const details = `, ${who}, issued ${since(issueTimestampMs)}, at most ${since(maxTimestampMs)}, HMAC of ${answer.hmac.length} bytes`;
    print(`${user} creates ${name} v${version} for ${owner}, renewers [${renewers}], ${minutes} min`, answer, details);
    await clients.settle();
    return answer;
  };
  const describe = async (user: string, owners: readonly string[] | null = null, version = 3, ask = clients.as(user)): Promise<void> => {
    const request = newDescribeDelegationTokenRequest({
      owners: owners?.map((each) => newDescribeDelegationTokenOwner(principal(each))) ?? null,
    });
    const answer = await ask(describeDelegationTokenApi, version, request);
    const tokens = answer.tokens.map((token) => {
      const who = `${token.principalType}:${token.principalName} by ${token.tokenRequesterPrincipalType}:${token.tokenRequesterPrincipalName}`;
      const renewers = token.renewers.map((each) => `${each.principalType}:${each.principalName}`);
      const times = [token.issueTimestamp, token.expiryTimestamp, token.maxTimestamp].map(since);
      return `; ${names.get(token.tokenId)} of ${who}, renewers [${renewers}], ${times.join(" ")}, HMAC of ${token.hmac.length} bytes`;
    });
    print(`${user} describes ${owners === null ? "all" : `[${owners}]`} v${version}`, answer, tokens.sort().join(""));
  };
  const renew = async (user: string, { tokenId, hmac }: Token, periodMs: bigint, ask = clients.as(user)): Promise<void> => {
    const answer = await ask(renewDelegationTokenApi, 2, newRenewDelegationTokenRequest({ hmac, renewPeriodMs: periodMs }));
    print(`${user} renews ${names.get(tokenId) ?? "nothing"} for ${periodMs} ms`, answer);
    await clients.settle();
  };
  const expire = async (user: string, { tokenId, hmac }: Token, periodMs: bigint, ask = clients.as(user)): Promise<void> => {
    const answer = await ask(expireDelegationTokenApi, 2, newExpireDelegationTokenRequest({ hmac, expiryTimePeriodMs: periodMs }));
    print(`${user} expires ${names.get(tokenId) ?? "nothing"} in ${periodMs} ms`, answer);
    await clients.settle();
  };
  const allow = async (
    user: string,
    operation: keyof typeof Operation,
    type: keyof typeof AclResource,
    resourceName: string,
  ): Promise<void> => {
    const acl = {
      resourceType: AclResource[type],
      resourceName,
      resourcePatternType: 3,
      principal: `User:${user}`,
      host: "*",
      permissionType: 3,
    };
    await clients.as("admin")(
      createAclsApi,
      3,
      newCreateAclsRequest({ creations: [newAclCreation({ ...acl, operation: Operation[operation] })] }),
    );
    lines.push(`${user} may ${operation} ${type} ${resourceName === "User:alice" ? resourceName : "..."}`);
    await clients.settle();
  };

  await create("nobody", "none");
  await describe("nobody");
  await renew("nobody", NEVER, 1n);
  await expire("nobody", NEVER, 1n);

  const first = await create("alice", "first", { renewers: ["User:bob"] });
  const old = await create("alice", "old", { version: 1, minutes: 60 });
  await create("alice", "none", { owner: "User:bob" });
  await create("alice", "none", { renewers: ["Group:x"] });
  await create("alice", "none", { owner: "User:bob", renewers: ["Group:x"] });
  await create("alice", "zero", { minutes: 0 });
  const given = await create("admin", "given", { owner: "User:alice" });
  await create("admin", "odd", { owner: "Robot:x" });
  await create("carol", "none", { owner: "User:alice" });
  await allow("carol", "CREATE_TOKENS", "USER", "User:alice");
  const asked = await create("carol", "asked", { owner: "User:alice", minutes: 90 * 24 * 60 });

  for (const user of ["admin", "alice", "bob", "carol", "dave"]) await describe(user);
  await describe("alice", [], 1);
  await describe("alice", ["User:alice"], 1);
  await describe("alice", ["User:bob", "User:dave"]);
  await describe("admin", ["User:carol"]);
  await allow("dave", "DESCRIBE", "DELEGATION_TOKEN", old.tokenId);
  await describe("dave");
  await allow("dave", "DESCRIBE_TOKENS", "USER", "User:alice");
  await describe("dave");

  await renew("alice", NEVER, -1n);
  await renew("alice", { tokenId: "", hmac: NOTHING }, -1n);
  for (const periodMs of [-1n, 0n, 7_200_000n, LONGEST]) await renew("alice", first, periodMs);
  await renew("bob", first, 10_800_000n);
  for (const user of ["carol", "dave", "admin"]) await renew(user, asked, 1n);
  await renew("alice", old, -1n);

  await expire("alice", NEVER, -1n);
  await expire("carol", asked, -1n);
  await expire("alice", asked, 36_000_000n);
  await expire("alice", asked, LONGEST);
  await describe("carol");

  const askByToken = await clients.byToken(first);
  await describe("alice by token", null, 3, askByToken);
  await renew("alice by token", first, 1n, askByToken);
  await expire("alice by token", first, -1n, askByToken);
  print("alice by token creates one", await askByToken(createDelegationTokenApi, 3, newCreateDelegationTokenRequest()));

  await expire("alice", given, 0n);
  await renew("alice", given, -1n);
  await expire("alice", given, 1n);
  await expire("bob", given, -1n);
  await describe("admin");
  await expire("alice", given, -1n);
  await expire("bob", first, -1n);
  await renew("alice", first, -1n);
  await expire("alice", first, -1n);
  await describe("admin");
  return lines;
}

if (import.meta.main) {
  const { askOverConnections, openAs } = await import("./acl-requests.ts");
  const { KafkaConnection } = await import("../../../support/kafka-connection.ts");
  const [port, loginPort] = process.argv.slice(2).map(Number) as [number, number];
  const lines = await askAboutTokens({
    as: (user) => askOverConnections(() => (user === "nobody" ? KafkaConnection.open(port) : openAs(loginPort, user, user))),
    byToken: ({ tokenId, hmac }) => askOverConnections(() => openAs(loginPort, tokenId, Buffer.from(hmac).toString("base64"), "token")),
    settle: () => Bun.sleep(3000),
  });
  await Bun.write(tokenAnswersPath, `${JSON.stringify(lines, null, 1)}\n`);
  process.exit(0);
}
