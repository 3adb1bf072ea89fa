/** production.md defines the recommended set-up once. The tests of the chart and of the template check that those follow it too. */
import { expect, test } from "bun:test";
import { readRecommendedRelays, readSection } from "../../support/manual.ts";
import { load } from "../config/config-rig.ts";

test("the recommended set-up has relays without parcels", () => {
  const { config } = load({ lines: Object.entries(readRecommendedRelays()).map((entry) => entry.join("=")) });
  expect([config.get("zone.relay"), config.get("zone.parcels")]).toEqual(["all", "false"]);
});

test("the page opens the ports of relays to all that may use Kafka's port", () => {
  const row = `| ${readRecommendedRelays()["zone.relay.ports"]?.replace("-", " to ")} | the same as 9092 |`;
  expect(readSection("production.md", "## 1. Machines and buckets")).toContain(row);
});

test.each([
  ["production.md", "## 4. Start the brokers"],
  ["clouds.md", "### Three machines with EBS"],
])("the brokers' settings in %s follow the recommended set-up", (page, heading) => {
  const lines = readSection(page, heading).matchAll(/^ *([a-z.]+)=(.+)$/gm);
  expect(Object.fromEntries(Array.from(lines, ([, key, value]) => [key, value]))).toMatchObject({
    ...readRecommendedRelays(),
    "zone.subnets": expect.stringContaining("/24"),
    wal: expect.stringMatching(/^mirror:.*,auto:$/),
  });
});
