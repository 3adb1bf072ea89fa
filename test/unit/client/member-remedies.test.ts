/** The remedies that a member of a tenant gets. */

import { expect, test } from "bun:test";
import type { RequestContext } from "../../../src/api/handler.ts";
import { SaslAuthenticateHandler } from "../../../src/api/handlers/36-sasl-authenticate.ts";
import { keepTrouble, Trouble } from "../../../src/base/trouble.ts";
import { createAcls } from "../../../src/client/admin/acl-requests.ts";
import { readCostReports } from "../../../src/client/admin/costs.ts";
import { deleteUser, readUsers, type ScramUser } from "../../../src/client/admin/users.ts";
import { expectSuccess, kafkaTrouble } from "../../../src/client/client-troubles.ts";
import type { KafkaClient } from "../../../src/client/kafka-client.ts";
import { findMemberRemedy } from "../../../src/client/member-remedies.ts";
import { type Need, task } from "../../../src/client/plain-errors.ts";
import { requestProducerId } from "../../../src/client/producer.ts";
import type { ApiDefinition } from "../../../src/protocol/api-definition.ts";
import { OWN_CLIENT_SOFTWARE } from "../../../src/protocol/causes/error-causes.ts";
import { ErrorCodes } from "../../../src/protocol/error-codes.ts";
import { createAclsApi, newAclCreation, newCreateAclsRequest } from "../../../src/protocol/messages/create-acls.ts";
import { newSaslAuthenticateRequest } from "../../../src/protocol/messages/sasl-authenticate.ts";
import { PatternType, Permission } from "../../../src/security/acl.ts";
import { AclResource, Operation } from "../../../src/security/authorizer.ts";
import { type LoginPlace, NO_MESSAGE, type SaslStep } from "../../../src/security/sasl/exchange.ts";
import { findLoginObjection } from "../../../src/security/tenants/member-logins.ts";
import { Login, type LoginRules } from "../../../src/server/login.ts";
import { TenantConnections } from "../../../src/server/tenant-connections.ts";
import { startTenants } from "../api/tenants/tenant-harness.ts";

const SHOP = { name: "shop", admins: ["User:shop.sam"] };
const FOREIGN = {
  resourceType: AclResource.TOPIC,
  resourceName: "bank.a",
  principal: "User:shop.bob",
  host: "*",
  operation: Operation.READ,
};
const FOREIGN_ACL = { ...FOREIGN, patternType: PatternType.LITERAL, permission: Permission.ALLOW };

const adviseOn = (trouble: Trouble) => findMemberRemedy(SHOP, trouble, trouble);
const advise = (code: number, ...needs: Need[]) => adviseOn(kafkaTrouble(code, task("failed", "do it", ...needs)));

/** A client of the real handlers. The messages of single results arrive in other words than today's. */
async function connect(principal: string): Promise<KafkaClient> {
  const { api, as } = await startTenants();
  api.connection.clientSoftwareName = OWN_CLIENT_SOFTWARE;
  const request = async (definition: ApiDefinition<unknown, { results?: { errorMessage: string | null }[] }>, message: unknown) => {
    const response = await as(principal)(definition, definition.maxVersion, message);
    for (const result of response.results ?? []) result.errorMessage &&= "In other words.";
    return response;
  };
  const reach = async () => ({ request });
  return { retrying: (body: () => unknown) => body(), any: reach, broker: reach, listBrokers: async () => [1] } as unknown as KafkaClient;
}

const adviseAfter = (attempt: Promise<unknown>) => attempt.then(() => "no failure", adviseOn);

test("a member is sent to its administrator, to the stored name or to an operator, whichever can help", () => {
  const { TOPIC_AUTHORIZATION_FAILED: TOPIC, CLUSTER_AUTHORIZATION_FAILED: CLUSTER } = ErrorCodes;
  expect(advise(TOPIC, ["READ", "topic", "shop.a"])).toStartWith(
    "ask an administrator of the tenant shop (shop.sam) for READ on topic shop.a",
  );
  expect(advise(TOPIC, ["READ", "topic", "orders"])).toContain("as in shop.orders");
  expect(advise(TOPIC)).toStartWith('check that the name begins with "shop."');
  expect(advise(CLUSTER, ["ALTER", "cluster"])).toStartWith("ask an operator");
  expect(advise(ErrorCodes.REQUEST_TIMED_OUT)).not.toContain("weir doctor");
  expect(advise(ErrorCodes.NON_EMPTY_GROUP)).toBe("stop the members of the group first");
});

test("a denial keeps its remedy inside another trouble, and a remedy of another kind stays", () => {
  const cause = kafkaTrouble(ErrorCodes.TOPIC_AUTHORIZATION_FAILED, "topic shop.a");
  const facts = { code: cause.code, message: "the source", retryable: false };
  expect(adviseOn(new Trouble({ ...facts, remedy: cause.remedy!, cause }))).toContain("of the tenant shop (shop.sam) for an ACL");
  expect(adviseOn(new Trouble({ ...facts, remedy: "you need READ" }))).toBe("you need READ");
});

test("a denial in the name of the cluster gets the remedy of what was tried", async () => {
  const client = await connect("User:shop.bob");
  expect(await adviseAfter(readCostReports(client))).toContain("weir cluster cost --by tenant");
  expect(await adviseAfter(readUsers(client, null))).toContain("(shop.sam). Only operators manage the users and ACLs");
  expect(await adviseAfter(requestProducerId(client))).toContain("(shop.sam) for WRITE on the topic");
});

test("an administrator who names something outside the tenant is referred to the broker's rule, whatever its words", async () => {
  const client = await connect("User:shop.alice");
  const user: ScramUser = { name: "bank.eve", credentials: [{ mechanism: "SCRAM-SHA-512", iterations: 4096 }] };
  expect(await adviseAfter(createAcls(client, [FOREIGN_ACL]))).toStartWith("choose such names");
  expect(await adviseAfter(readUsers(client, user.name))).toStartWith("choose such names");
  expect(await adviseAfter(deleteUser(client, user))).toStartWith("choose such names");
});

test("other clients, and versions without tagged fields, get no cause", async () => {
  const { api, as } = await startTenants();
  const creations = [newAclCreation({ ...FOREIGN, resourcePatternType: PatternType.LITERAL, permissionType: Permission.ALLOW })];
  const countFields = async (clientSoftwareName: string, version: number) => {
    api.connection.clientSoftwareName = clientSoftwareName;
    const { results } = await as("User:shop.alice")(createAclsApi, version, newCreateAclsRequest({ creations }));
    expect(results[0]!.errorCode).toBe(ErrorCodes.CLUSTER_AUTHORIZATION_FAILED);
    return results[0]!.unknownTaggedFields?.length ?? 0;
  };
  expect(await countFields("apache-kafka-java", 3)).toBe(0);
  expect(await countFields(OWN_CLIENT_SOFTWARE, 1)).toBe(0);
  expect(await countFields(OWN_CLIENT_SOFTWARE, 3)).toBe(1);
});

test("a login that fails because of the tenant does not blame the password, whatever the broker's words", async () => {
  const { api, setTenant } = await startTenants();
  const crowding = new TenantConnections(
    () => undefined,
    () => ({ ...SHOP, limits: { connections: 0 }, isClosed: false }),
  );
  const logIn = async (step: SaslStep): Promise<string | undefined> => {
    const rules = {
      clock: { sleep: async () => {} },
      mechanisms: new Map([["ANY", () => ({ mechanism: "ANY", step: async () => step })]]),
      findObjection: (principal: string) => findLoginObjection(api.metadata.image, true, principal),
    };
    const events = {
      done: () => {},
      authenticated: () => {},
      failed: () => {},
      undecided: () => {},
      findObjection: (principal: string) => crowding.findRefusal(principal, "A"),
    };
    const login = new Login(
      { mechanisms: ["ANY"], isTls: false, maxSessionMs: {} },
      {} as LoginPlace,
      rules as unknown as LoginRules,
      events,
    );
    login.choose("ANY");
    const context = { apiVersion: 2, connection: { login, clientSoftwareName: OWN_CLIENT_SOFTWARE } } as unknown as RequestContext;
    const response = await new SaslAuthenticateHandler().handle(newSaslAuthenticateRequest(), context);
    return (await Promise.try(() => expectSuccess({ ...response, errorMessage: "In other words." }, "login")).catch(keepTrouble))!.remedy;
  };
  const proved = { kind: "done", principal: "User:shop.bob", message: NO_MESSAGE, isValid: () => true } as const;
  expect(await logIn({ kind: "failed", reason: "wrong password", answer: "no" })).toContain("password");
  expect(await logIn(proved)).toContain("more connections");
  await setTenant("shop", { isClosed: true });
  expect(await logIn(proved)).toBeUndefined();
});
