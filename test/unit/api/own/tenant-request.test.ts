/** The broker's side of `weir tenant`. */
import { expect, test } from "bun:test";
import { STANDARD_AUTHORIZER } from "../../../../src/config/security/authorizer-settings.ts";
import type { HiddenTopic } from "../../../../src/metadata/cluster-metadata.ts";
import { listTenants } from "../../../../src/metadata/maps/tenants.ts";
import { ErrorCodes } from "../../../../src/protocol/error-codes.ts";
import { createTopicsApi, newCreatableTopic, newCreateTopicsRequest } from "../../../../src/protocol/messages/create-topics.ts";
import { describeClusterApi, newDescribeClusterRequest } from "../../../../src/protocol/messages/describe-cluster.ts";
import { TENANT_CALL, type TenantRequest, type TenantSettings } from "../../../../src/protocol/tenants/tenant-call.ts";
import { PatternType, Permission } from "../../../../src/security/acl.ts";
import { ACLS, storedResourceName } from "../../../../src/security/acl-store.ts";
import { AclResource, Operation } from "../../../../src/security/authorizer.ts";
import { drive } from "../../controller/cluster-harness.ts";
import { ApiHarness } from "../../support/api-harness.ts";

const SECURED = { "authorizer.class.name": STANDARD_AUTHORIZER, "super.users": "User:ANONYMOUS;User:ops.root" };

function start(settings: Record<string, string> = SECURED) {
  const api = new ApiHarness(settings);
  const send = (question: unknown) => {
    const request = newDescribeClusterRequest({ unknownTaggedFields: TENANT_CALL.request.write(question as TenantRequest) });
    return api.callOverWire(describeClusterApi, 2, request);
  };
  /** "REASON: MESSAGE REMEDY", or the names of the tenants. */
  const ask = async (question: unknown): Promise<string> => {
    const answer = TENANT_CALL.answer.read(await send(question))!;
    if (answer.kind === "plan") throw new Error("no dry run was asked for");
    return answer.kind === "refused"
      ? `${answer.reason}: ${answer.message} ${answer.remedy}`
      : answer.tenants.map(({ name }) => name).join();
  };
  const create = (name: string, given: TenantSettings = {}, adopts = false) => ask({ verb: "create", name, settings: given, adopts });
  const set = (name: string, given: TenantSettings) => ask({ verb: "set", name, settings: given });
  return { api, send, ask, create, set, stored: () => listTenants(api.metadata.image) };
}

test("a change keeps what it does not name, and is in the audit log", async () => {
  const { api, create, set, stored } = start();
  await create("shop", { addAdmins: ["User:shop.a", "Group:g"], limits: { partitions: 5, fetchBytesPerSecond: 9 } });
  await set("shop", { addAdmins: ["User:olga"], removeAdmins: ["User:shop.a"], limits: { partitions: null, requestPercentage: 50 } });
  await create("shop");
  const limits = { fetchBytesPerSecond: 9, requestPercentage: 50 };
  expect(stored()).toEqual([{ name: "shop", admins: ["Group:g", "User:olga"], limits, isClosed: false, adopts: false }]);
  expect(api.logger.events.filter(({ event }) => event === "admin.action").map(({ fields }) => [fields.api, fields.result])).toEqual([
    ["tenant create", "NONE"],
    ["tenant set", "NONE"],
    ["tenant create", "tenant-exists"],
  ]);
});

test("subjects with the tenant's names need --adopt, and the table of another topic refuses the creation", async () => {
  const { api, create } = start();
  for (const subject of [":.shop:orders-value", "bank.pay-key", "free.Order"]) {
    const request = { method: "POST", target: `/subjects/${subject}/versions`, body: Buffer.from(JSON.stringify({ schema: '"int"' })) };
    expect((await drive(api.clock, api.services.registry.ask(request, "broker"))).status).toBe(200);
  }
  for (const name of ["shop", "bank"]) {
    expect(await drive(api.clock, create(name))).toMatch(/^tenant-prefix-used: The subject .* --adopt/);
    expect(await create(name, {}, true)).toBe(name);
  }
  expect(await drive(api.clock, create("free"))).toBe("free");
  for (const name of ["a-b", "own.b"]) api.metadata.addTopic(name, 1, { "weir.table": "append" });
  expect(await create("a", {}, true)).toStartWith("tenant-table-exists: The prefix a_ is in use by the table a_b of the topic a-b.");
  expect(await create("own", {}, true)).toBe("own");
});

test("a question that is not valid is refused, and changes nothing", async () => {
  const { ask, create, stored } = start();
  await create("shop");
  await create("bank");
  const before = stored();
  const set = (settings: unknown) => ({ verb: "set", name: "shop", settings });
  const many = (count: number) => Array.from({ length: count }, (_, index) => `User:u${index}`);
  const cases: Record<string, readonly unknown[]> = {
    "question-invalid": [
      ...[7, "x", [], null, { verb: "remove", name: "shop" }, { ...set({}), other: 1 }, { ...set({ isClosed: true }), adopts: true }],
      ...[undefined, null, [], { other: 1 }, { isClosed: "yes" }, { addAdmins: "User:a" }, { removeAdmins: null }].map(set),
      ...[null, 3, { storage: 1 }].map((limits) => set({ limits })),
    ],
    "name-invalid": ["", "Shop", "a.b", "a_b", "shop\n", "a".repeat(33), 7, ["shop"]].map((name) => ({
      verb: "create",
      name,
      settings: {},
    })),
    "limit-invalid": [0, -1, 1.5, "5", 1e300, {}].map((partitions) => set({ limits: { partitions } })),
    "admin-invalid": [
      ...[["alice"], ["User:"], ["User:*"], ["Group:*"], ["User:a\nb"], [7], ["User:bank.bob"], many(101)].map((addAdmins) =>
        set({ addAdmins }),
      ),
      ...[set({ removeAdmins: ["User:nobody"] }), set({ addAdmins: ["User:a"], removeAdmins: ["User:a"] })],
    ],
    unchanged: [set({}), set({ addAdmins: [], removeAdmins: [], limits: {} })],
    unknown: [{ ...set({ isClosed: true }), name: "other" }],
  };
  for (const [reason, questions] of Object.entries(cases))
    for (const question of questions)
      expect([question, await ask(question)]).toEqual([question, expect.stringMatching(RegExp(`^tenant-${reason}:`))]);
  expect(stored()).toEqual(before);
});

test("a creation needs an authorizer", async () => {
  expect(await start({}).create("shop")).toMatch(/^authorizer-missing: .*authorizer\.class\.name=/);
});

test("topics, deleted topics and settings of groups with the prefix need --adopt", async () => {
  const { api, create } = start();
  api.metadata.hidden.push({ ...api.metadata.addTopic("a.orders"), name: "b.old" } as HiddenTopic);
  api.metadata.replaceConfigs("32:c.billing", new Map([["share.auto.offset.reset", "earliest"]]));
  api.metadata.addTopic("dd.orders");
  for (const name of ["a", "b", "c"]) {
    expect(await create(name)).toMatch(/^tenant-prefix-used: .*--adopt/);
    expect(await create(name, {}, true)).toBe(name);
  }
  expect(await create("d")).toBe("d");
});

test("a principal with the prefix refuses the creation, also with --adopt", async () => {
  const { api, create } = start();
  const { credentials, tokens } = api.services;
  const bytes = Buffer.from("x");
  const credential = { iterations: 4096, salt: bytes, storedKey: bytes, serverKey: bytes };
  await credentials.change("a.user", [{ mechanism: "SCRAM-SHA-512", credential }], 1000);
  const pattern = { resourceType: AclResource.TOPIC, patternType: PatternType.LITERAL, resourceName: "t" };
  const acl = { ...pattern, principal: "User:b.user", host: "::1", operation: Operation.READ, permission: Permission.ALLOW };
  await api.metadata.alterConfigs([ACLS.change(api.metadata.image, storedResourceName(acl), [[acl, true]])]);
  await tokens.change(["id"], { owner: "User:c.user", requester: "User:x", renewers: [], issuedMs: 0, expiresMs: 1, maxMs: 1 }, 1000);
  await create("shop", { addAdmins: ["User:d.user"] });
  for (const name of ["a", "b", "c", "d", "ops"])
    expect(await create(name, {}, true)).toMatch(RegExp(`^tenant-principal-exists: .*"User:${name}\\.`));
});

test("only operators change tenants, and others list only their own", async () => {
  const { api, send, ask, create } = start();
  await create("shop", { addAdmins: ["User:shop.a"] });
  await create("bank", { addAdmins: ["User:olga"] });
  for (const [user, listed] of Object.entries({ "shop.a": "shop", "shop.b": "shop", olga: "bank", other: "" })) {
    api.connection.principal = `User:${user}`;
    expect(await ask({ verb: "list" })).toBe(listed);
    const { errorCode } = await send({ verb: "set", name: listed, settings: { limits: { partitions: 9 } } });
    expect(errorCode).toBe(ErrorCodes.CLUSTER_AUTHORIZATION_FAILED);
  }
});

test("a change that a broker does not confirm is answered as stored and unconfirmed", async () => {
  const { api, send, create, stored } = start();
  await create("shop");
  api.metadata.brokers.push({ ...api.metadata.brokers[0]!, nodeId: 2 });
  const reports = await api.admin.describeBrokers();
  api.admin.describeBrokers = async () => reports.map((report) => ({ ...report, condition: "silent", slot: undefined }));
  const response = await drive(api.clock, send({ verb: "set", name: "shop", settings: { isClosed: true } }), 1_000);
  expect(response).toMatchObject({ errorCode: ErrorCodes.REQUEST_TIMED_OUT, errorMessage: expect.stringContaining("is stored, but") });
  expect([TENANT_CALL.answer.read(response), stored()[0]?.isClosed]).toEqual([undefined, true]);
});

test("a dry run of CreateTopics knows the partition limit", async () => {
  const { api, create } = start();
  await create("shop", { limits: { partitions: 2 } });
  const topics = [2, 3].map((numPartitions) => newCreatableTopic({ name: `shop.t${numPartitions}`, numPartitions, replicationFactor: 1 }));
  const response = await api.callOverWire(createTopicsApi, 7, newCreateTopicsRequest({ topics, validateOnly: true }));
  expect(response.topics.map(({ errorCode }) => errorCode)).toEqual([ErrorCodes.NONE, ErrorCodes.POLICY_VIOLATION]);
});
