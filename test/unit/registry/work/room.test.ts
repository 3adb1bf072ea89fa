/** One tenant cannot use up the registry. */
import { expect, test } from "bun:test";
import { MAX_TENANT_CALLS } from "../../../../src/registry/cluster/forwarding.ts";
import { addTenant } from "../../support/add-tenant.ts";
import { avroRecord, GuardedApi, SECURED } from "../../support/registry-guards.ts";
import { RegistryWorld } from "../registry-world.ts";

const bossOf = (tenant: string) => ({ principal: `User:${tenant}.boss`, host: "127.0.0.1" });
const TEXT = "x".repeat(200_000);

test.each([
  ["schemas", "POST /subjects/N/versions", { schema: JSON.stringify({ type: "record", name: "R", doc: TEXT, fields: [] }) }],
  ["settings", "PUT /config/N", { defaultMetadata: { properties: { note: TEXT } } }],
])("the %s of a tenant stop at half of the room, until it deletes some", async (what, line, body) => {
  const api = new GuardedApi({ ...SECURED, "schema.registry.max.bytes": "1048576" });
  for (const name of ["shop", "pay"]) await addTenant(api.metadata, name);
  const add = (tenant: string, name: string) => api.ask(line.replace("N", name), body, bossOf(tenant));
  for (const name of ["a", "b", "c"]) expect((await add("shop", name)).status).toBe(200);
  expect((await add("shop", "d")).json.message).toContain("The tenant shop has used up its share");
  expect((await add("pay", "a")).status).toBe(200);
  const deletions = what === "schemas" ? ["/subjects/N", "/subjects/N?permanent=true"] : ["/config/N"];
  for (const name of ["a", "b"])
    for (const path of deletions) await api.ask(`DELETE ${path.replace("N", name)}`, undefined, bossOf("shop"));
  expect((await add("shop", "d")).status).toBe(200);
});

test("the waiting requests of one tenant leave room for those of another", async () => {
  const world = new RegistryWorld(SECURED);
  for (const name of ["shop", "pay"]) await addTenant(world.metadata, name);
  await world.register("first", '"int"');
  const request = { method: "POST", target: "/subjects/a/versions", body: Buffer.from(JSON.stringify(avroRecord("R"))) };
  const held = Promise.withResolvers<void>();
  world.carry = () => held.promise;
  const asked = Array.from({ length: 60 }, () => world.other.ask(request, bossOf("shop")));
  asked.push(world.other.ask(request, bossOf("pay")));
  await world.pass(100);
  expect(world.forwarded).toHaveLength(MAX_TENANT_CALLS + 1);
  held.resolve();
  expect(new Set((await world.finish(Promise.all(asked))).map(({ status }) => status))).toEqual(new Set([200]));
});
