// Watches: src/api/handlers test/conformance/kafka/admin/kafka-tools
/**
 * Kafka's command-line tools against the executable, with and without a login: their output beside what they printed with Apache Kafka 4.4, which
 * `kafka-tools/compare.ts --record` wrote to test/fixtures/kafka-tools.json and kafka-queue-tools.json.
 */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { TOOL_DIFFERENCES } from "../../conformance/kafka/admin/kafka-tools/differences.ts";
import {
  askQueueTools,
  askTools,
  normalize,
  recordedAnswersPath,
  recordedQueueAnswersPath,
  type ToolAnswers,
} from "../../conformance/kafka/admin/kafka-tools/session.ts";
import { hasKafkaTools, noKafkaTools } from "../../conformance/support/clients.ts";
import { repositoryRoot, testIf } from "../../support/tools.ts";
import { hasWeir, weirMissing } from "../../support/weir-process.ts";

for (const [tools, ask, recordedPath] of [
  ["Kafka's tools", askTools, recordedAnswersPath],
  ["Kafka's tools for share groups and streams groups", askQueueTools, recordedQueueAnswersPath],
] as const) {
  testIf(hasWeir && hasKafkaTools, hasWeir ? noKafkaTools : weirMissing)(
    `${tools} print the same as with Apache Kafka`,
    async () => {
      const recorded: ToolAnswers = await Bun.file(recordedPath).json();
      const answers = normalize(await ask("weir"));
      expect(Object.fromEntries(Object.keys(recorded).map((invocation) => [invocation, answers[invocation]]))).toEqual(recorded);
    },
    600_000,
  );
}

test("test/conformance/kafka/README.md names every difference", async () => {
  const page = await Bun.file(join(repositoryRoot, "test/conformance/kafka/README.md")).text();
  for (const { text } of TOOL_DIFFERENCES) expect(page).toContain(`- ${text}\n`);
});
