// Slow: `npm test` leaves this file to CI.
/** What a broker finds when a prefix that is in use becomes a tenant. */
import { expect, test } from "bun:test";
import { STANDARD_AUTHORIZER } from "../../../../src/config/security/authorizer-settings.ts";
import { TABLE_BINDINGS } from "../../../../src/metadata/maps/table-bindings.ts";
import { TENANTS } from "../../../../src/metadata/maps/tenants.ts";
import { describeClusterApi, newDescribeClusterRequest } from "../../../../src/protocol/messages/describe-cluster.ts";
import { TENANT_CALL, type TenantCreation } from "../../../../src/protocol/tenants/tenant-call.ts";
import { PatternType, Permission } from "../../../../src/security/acl.ts";
import { ACLS, storedResourceName } from "../../../../src/security/acl-store.ts";
import { AclResource, Operation } from "../../../../src/security/authorizer.ts";
import { drive } from "../../controller/cluster-harness.ts";
import { ApiHarness } from "../../support/api-harness.ts";

const BY_RECORD = { "confluent.value.subject.name.strategy": "io.confluent.kafka.serializers.subject.RecordNameStrategy" };

function start() {
  const api = new ApiHarness({ "authorizer.class.name": STANDARD_AUTHORIZER, "super.users": "User:ANONYMOUS" });
  const { metadata } = api;
  const create = async (fields: Partial<TenantCreation> = {}) => {
    const unknownTaggedFields = TENANT_CALL.request.write({ verb: "create", name: "shop", settings: {}, adopts: true, ...fields });
    const response = api.callOverWire(describeClusterApi, 2, newDescribeClusterRequest({ unknownTaggedFields }));
    return TENANT_CALL.answer.read(await drive(api.clock, response))!;
  };
  const plan = async (fields: Partial<TenantCreation> = {}) => {
    const answer = await create({ ...fields, isDryRun: true });
    if (answer.kind !== "plan") throw new Error(JSON.stringify(answer));
    const { adopted, conflicts, warnings } = answer.plan;
    const show = (findings: typeof conflicts) => findings.map(({ code, message }) => `${code}: ${message}`);
    return { adopted: adopted.map(({ kind, name }) => `${kind} ${name}`), conflicts: show(conflicts), warnings: show(warnings) };
  };
  const ask = async (method: string, target: string, body?: object) => {
    const request = { method, target, body: Buffer.from(body === undefined ? "" : JSON.stringify(body)) };
    const answer = await drive(api.clock, api.services.registry.ask(request, "broker"));
    expect(answer.status).toBe(200);
    return JSON.parse(Buffer.from(answer.body).toString());
  };
  const register = (subject: string, name = "Order", fields = {}) =>
    ask("POST", `/subjects/${subject}/versions`, { schema: JSON.stringify({ type: "record", name, fields: [] }), ...fields });
  const sendLetters = (group: string, topic: string) =>
    metadata.replaceConfigs(`32:${group}`, new Map([["errors.deadletterqueue.topic.name", topic]]));
  const addAcl = (resourceName: string, principal: string, permission: number = Permission.ALLOW) => {
    const pattern = { resourceType: AclResource.TOPIC, patternType: PatternType.PREFIXED, resourceName };
    const acl = { ...pattern, principal, host: "*", operation: Operation.READ, permission };
    return metadata.alterConfigs([ACLS.change(metadata.image, storedResourceName(acl), [[acl, true]])]);
  };
  return { metadata, create, plan, ask, register, sendLetters, addAcl, exists: () => TENANTS.get(metadata.image, "shop") !== undefined };
}

const matching = (...patterns: RegExp[]) => patterns.map((pattern) => expect.stringMatching(pattern));

test("a dry run stores nothing, and a creation is refused until it accepts its conflicts", async () => {
  const { metadata, create, plan, sendLetters, exists } = start();
  for (const name of ["shop.jobs", "shops.jobs"]) metadata.addTopic(name, 2);
  expect(await plan()).toEqual({ adopted: ["topic shop.jobs"], conflicts: [], warnings: [] });
  sendLetters("shop.workers", "dlq.jobs");
  sendLetters("audit", "shop.letters");
  sendLetters("other", "dlq.other");
  expect((await plan({ settings: { limits: { partitions: 1 } } })).conflicts).toEqual(
    matching(/^partitions-over-limit/, /^dead-letters-move: .*shop\.workers .*shop\.dlq\.jobs/, /^dead-letters-dropped: .*audit/),
  );
  expect(await create()).toMatchObject({ reason: "tenant-adoption-conflicts", message: expect.stringContaining("shop.workers") });
  expect(exists()).toBe(false);
  await create({ acceptsConflicts: true });
  expect(exists()).toBe(true);
});

test("a topic that needs the subjects of RecordNameStrategy is a conflict, and its remedy keeps them valid", async () => {
  const { metadata, create, plan, ask, register } = start();
  const { id } = await register("Order");
  for (const name of ["shop.events", "events"]) metadata.addTopic(name, 1, { ...BY_RECORD, "confluent.value.schema.validation": "true" });
  metadata.addTopic("shop.unchecked", 1, BY_RECORD);
  expect((await plan()).conflicts).toEqual(matching(/^record-subjects-move: The topic shop\.events /));
  await ask("PUT", "/config/:.shop:Order", { alias: ":.:Order" });
  expect(await create({ acceptsConflicts: true })).toMatchObject({ kind: "tenants" });
  expect(await ask("GET", `/validation/${id}?topic=shop.events&part=value&strategy=RecordNameStrategy`)).toEqual({});
});

test("a table is a conflict if its name or its chosen schema would stop it", async () => {
  const { metadata, plan } = start();
  const addTable = (name: string, configs: Record<string, string>) => metadata.addTopic(name, 1, { "weir.table": "append", ...configs });
  addTable("shop.a", { "weir.table.value.schema": "shop.a-value:1" });
  addTable("shop.b", { "weir.table.value.schema": "Order" });
  addTable("c", { "weir.table.value.schema": "shop.a-value" });
  addTable("shop.d", { "weir.table.name": "unbound" });
  const { topicId } = addTable("shop.e", { "weir.table.name": "bound" });
  const binding = { name: "bound", mode: "append", catalog: "built-in", boundAtMs: 0, wholeFrom: 0, uncompactedFrom: 0 };
  await metadata.alterConfigs([TABLE_BINDINGS.change(metadata.image, topicId, [[topicId, binding]])]);
  const { conflicts, warnings } = await plan();
  expect(conflicts).toEqual(matching(/^table-name-outside: .*unbound/, /shop\.b .*would mean :\.shop:Order/, /topic c .*no longer use/));
  expect(warnings).toEqual(matching(/^table-name-outside: The table bound /));
});

test("subjects that would share a name or an id, lose an alias or follow other ACLs are conflicts", async () => {
  const { plan, ask, register, addAcl } = start();
  const { id } = await register("shop.orders-value");
  await register("shop.orders-Order");
  await ask("PUT", "/config/copy-value", { alias: "shop.orders-value" });
  await ask("PUT", "/mode/:.shop:orders-value", { mode: "IMPORT" });
  await register(":.shop:orders-value", "Other", { id, version: 1 });
  await addAcl("subject:", "User:app");
  expect(await plan()).toEqual({
    adopted: ["subject :.shop:orders-value", "subject shop.orders-value"],
    conflicts: matching(/^subjects-collide/, /^alias-into-tenant: .*copy-value/, /^schema-ids-collide/, /^subject-acls-change: .*User:app/),
    warnings: matching(/^subjects-stay-outside: .*: shop\.orders-Order\.$/),
  });
});

test("ACLs that reach into the tenant are warnings", async () => {
  const { plan, addAcl } = start();
  await addAcl("sh", "User:wide");
  await addAcl("shops", "User:beside");
  await addAcl("shop.pay", "User:*", Permission.DENY);
  expect(await plan()).toMatchObject({ conflicts: [], warnings: matching(/^acls-reach-in: .*: User:wide\.$/, /^acls-deny: .*shop\.pay/) });
});
