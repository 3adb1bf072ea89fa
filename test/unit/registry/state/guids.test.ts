import { expect, test } from "bun:test";
import { RegistryWorld, stored } from "../registry-world.ts";

/** The MD5 of `"int"`. test/long/registry/registry-java.test.ts has the cases with references, metadata and rules. */
const GUID = "ef524ea1-b91e-7317-3d93-8ade36c1db32";

test("an adopted schema has the GUID that its registry computed, also in a new subject and after a soft deletion", async () => {
  const world = new RegistryWorld();
  await world.writeForeign(stored("s", 1, 7, '"int"'));
  await world.adopt();
  expect(await world.get(`GET /schemas/guids/${GUID}`)).toEqual({ guid: GUID, schema: '"int"' });
  expect(await world.get("POST /subjects/t-value/versions", { schema: '"int"' })).toMatchObject({ id: 7, guid: GUID });
  const judged = await world.finish(
    world.owner.ask(
      { method: "GET", target: `/validation/${GUID}?topic=t&part=value&strategy=TopicNameStrategy`, body: new Uint8Array() },
      "broker",
    ),
  );
  expect(Buffer.from(judged.body).toString()).toBe("{}");
  for (const subject of ["s", "t-value"]) await world.get(`DELETE /subjects/${subject}`);
  expect(await (await world.compacted()).get("GET /schemas/ids/7")).toMatchObject({ guid: GUID });
});
