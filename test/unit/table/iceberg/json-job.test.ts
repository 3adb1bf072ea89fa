/** A catalog's long answer is parsed on the job thread, to the value that the event loop would get. */
import { expect, test } from "bun:test";
import type { Jobs } from "../../../../src/base/jobs.ts";
import { parseLongAnswer } from "../../../../src/table/iceberg/json-job.ts";
import { parseLongJson } from "../../../../src/table/iceberg/long-json.ts";
import { startJobThread } from "../../../support/job-thread.ts";

const snapshots = Array.from(
  { length: 1_050 },
  (_, at) => `{"snapshot-id":922337203685477${1_000 + at},"summary":{"a":"${"ü".repeat(60)}"}}`,
);
const list = `[${snapshots.join()}]`;

async function parse(text: string) {
  let stepCount = 0;
  const start: Jobs["start"] = (kind, input) => {
    const job = startJobThread().start(kind, input);
    const step: typeof job.step = (name, stepInput) => {
      stepCount += 1;
      return job.step(name, stepInput);
    };
    return { step, close: () => job.close() };
  };
  return { value: await parseLongAnswer(new TextEncoder().encode(text), { start }), stepCount };
}

test.each([
  ["a table", `{"metadata":{"snapshots":${list},"refs":{"main":{}},"schemas":[1],"snapshot-log":${list}},"config":{}}`, 23],
  ["an array", list, 12],
  ["an array that lies deep", `{"a":{"b":{"c":${list}}}}`, 1],
  ["names that mean something here", `{"$lent":null,"index":0,"constructor":${list},"__proto__":{"a":${list}}}`, 23],
  ["a short answer", `{"snapshots":[${snapshots[0]}]}`, 0],
  ["no JSON", list.slice(0, -1), 1],
])("%s", async (_, text, stepCount) => {
  expect(await parse(text)).toEqual({ value: parseLongJson(text), stepCount });
  expect({}).not.toHaveProperty("a");
});

test("an answer that is nested too deeply is no answer", async () => {
  expect((await parse(`${'{"a":'.repeat(100_000)}1${"}".repeat(100_000)}`)).value).toBeUndefined();
});
