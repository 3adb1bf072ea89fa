/**
 * Quotas, delegation tokens, voters and release versions on the executable: whole answers beside those of Apache Kafka 4.4 to the same sequence of requests
 * (test/fixtures/raw-answers.json, recorded by `raw-questions.ts`).
 */
import { expect } from "bun:test";
import { isExternal, ServerUnderTest, serverMissing } from "../../support/server-under-test.ts";
import { testIf } from "../../support/tools.ts";
import { hasWeir } from "../../support/weir-process.ts";
import { ask, type Question, rawAnswersPath } from "./raw-questions.ts";

const server = ServerUnderTest.forThisFile();

testIf(hasWeir && !isExternal, serverMissing)("quotas, tokens, voters and release versions are answered as by Kafka", async () => {
  using connection = await server.connect();
  const found: unknown[] = [];
  // A new cluster of Kafka begins with all features at their highest levels.
  const levels = Object.entries({ "eligible.leader.replicas.version": 1, "share.version": 2, "streams.version": 1 });
  const featureUpdates = levels.map(([feature, maxVersionLevel]) => ({ feature, maxVersionLevel, allowDowngrade: false, upgradeType: 1 }));
  await ask(connection, { api: "UpdateFeatures", version: 2, request: { timeoutMs: 20_000, featureUpdates, validateOnly: false } });
  for (const { question, kafka } of (await Bun.file(rawAnswersPath).json()) as { question: Question; kafka: unknown }[]) {
    const weir = await ask(connection, question);
    if (!Bun.deepEquals(weir, kafka)) found.push({ question, weir, kafka });
  }
  expect(found).toEqual([]);
});
