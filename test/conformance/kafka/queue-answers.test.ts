/** Share groups and streams groups on the executable, beside recorded answers of Apache Kafka 4.4. `queue-answers/compare.ts` prints differences, and records. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { apiRanges } from "../../../src/protocol/api-ranges.ts";
import { isExternal, ServerUnderTest, serverMissing } from "../../support/server-under-test.ts";
import { repositoryRoot, testIf } from "../../support/tools.ts";
import { hasWeir } from "../../support/weir-process.ts";
import { askAll, isPermitted, listDifferences, readRecorded, SETTINGS } from "./queue-answers/compare.ts";
import { QUEUE_DIFFERENCES } from "./queue-answers/differences.ts";

const server = ServerUnderTest.forThisFile({ settings: SETTINGS });

testIf(hasWeir && !isExternal, serverMissing)(
  "share groups and streams groups are answered as by Kafka, and every permitted difference occurs",
  async () => {
    const found = listDifferences(await askAll(server.port), await readRecorded());
    expect(found.filter((each) => !isPermitted(each))).toEqual([]);
    expect(QUEUE_DIFFERENCES.filter((each) => !found.some(({ where }) => each.where.test(where)))).toEqual([]);
  },
  300_000,
);

test("every version of their APIs is compared", async () => {
  const labels = Object.values(await readRecorded())
    .flatMap(Object.keys)
    .join();
  const apis = apiRanges.filter(({ name }) => /Share|Streams/.test(name));
  expect(apis).toHaveLength(15);
  for (const { name, minVersion, maxVersion } of apis) {
    for (let version = minVersion; version <= maxVersion; version++) expect(labels).toContain(`(${name} v${version})`);
  }
});

test("the README names every difference", async () => {
  const page = await Bun.file(join(repositoryRoot, "test/conformance/kafka/README.md")).text();
  for (const { text } of QUEUE_DIFFERENCES) expect(page).toContain(`- ${text}\n`);
});
