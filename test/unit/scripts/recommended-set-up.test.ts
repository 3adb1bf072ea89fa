/** production.md defines the recommended set-up once. The tests of the chart and of the template check that those follow it too. */
import { expect, test } from "bun:test";
import { readRecommendedRelays, readSection } from "../../support/manual.ts";

test("the recommended set-up has relays without parcels", () => {
  expect(readRecommendedRelays()).toEqual({ "zone.relay": "all", "zone.parcels": "false" });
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
