/**
 * Runs the same invocations of Kafka's command-line tools against Apache Kafka 4.4 and against dist/weir, and prints where their output differs, except where
 * `differences.ts` permits it.
 *
 *   bun test/conformance/kafka/admin/kafka-tools/compare.ts [--only weir|kafka] [--all] [--record] [--queues]
 *
 * `--only` runs one of them, and takes the other's answers from the last run. `--all` also prints permitted differences. `--record` writes Kafka's answers for
 * `test/nightly/clients/kafka-tools.test.ts`. `--queues` runs the tools of share groups and streams groups instead of the others. Needs a JDK and test/support/kafka-peer/setup.sh once.
 */
import { join } from "node:path";
import { parseArgs } from "node:util";
import { repositoryRoot } from "../../../../support/tools.ts";
import { isPermitted } from "./differences.ts";
import {
  askQueueTools,
  askTools,
  type Kind,
  normalize,
  recordedAnswersPath,
  recordedQueueAnswersPath,
  type ToolAnswers,
} from "./session.ts";

const { values } = parseArgs({
  options: { only: { type: "string" }, all: { type: "boolean" }, record: { type: "boolean" }, queues: { type: "boolean" } },
});
const [ask, name, recordedPath] = values.queues
  ? [askQueueTools, "queue-tools", recordedQueueAnswersPath]
  : [askTools, "tools", recordedAnswersPath];

async function answersOf(kind: Kind): Promise<ToolAnswers> {
  const file = Bun.file(join(repositoryRoot, "build", "conformance", `${name}-${kind}.json`));
  if (values.only === undefined || values.only === kind) await file.write(JSON.stringify(await ask(kind), null, 1));
  return normalize(await file.json());
}

const [weir, kafka] = await Promise.all([answersOf("weir"), answersOf("kafka")]);
for (const [invocation, answer] of Object.entries(weir)) {
  const [own, other] = [answer.split("\n"), (kafka[invocation] ?? "").split("\n")];
  if (answer === kafka[invocation] || (isPermitted(invocation) && !values.all)) continue;
  console.log(`== ${invocation}`);
  for (const line of other.filter((text) => !own.includes(text))) console.log(`  kafka ${line}`);
  for (const line of own.filter((text) => !other.includes(text))) console.log(`  weir  ${line}`);
}
if (values.record) {
  const compared = Object.entries(kafka).filter(([invocation]) => !isPermitted(invocation));
  await Bun.write(recordedPath, `${JSON.stringify(Object.fromEntries(compared), null, 1)}\n`);
}
