import { expect, test } from "bun:test";
import { encodeJsonInSlices, parseJsonInSlices } from "../../../../src/base/text/json-in-slices.ts";
import { TimeSlices } from "../../../../src/base/time-slices.ts";
import { PausingClock } from "../../support/pausing-clock.ts";

const TEXTS = ['",[', "\\", "]}", "שלום 🙂", '\\"{'];
const ROWS = Array.from({ length: 2_000 }, (_, at) => ({ name: TEXTS[at % TEXTS.length], rates: [at, [null]], absent: undefined }));
const REPORT = { absent: undefined, '["': "[0]\\", empty: [], topics: ROWS, zones: { none: {}, topics: [undefined, ...ROWS] }, last: null };

test.each([
  ["an object", REPORT],
  ["an array", ROWS],
])("%s is written and parsed in several turns, with the runtime's result", async (_, value) => {
  const [writing, parsing] = [new PausingClock(), new PausingClock()];
  const bytes = await encodeJsonInSlices(new TimeSlices(writing, "test"), value);
  expect(Buffer.from(bytes).toString()).toBe(JSON.stringify(value));
  parsing.onPause = () => bytes.fill(0xdb);
  expect(await parseJsonInSlices(new TimeSlices(parsing, "test"), bytes)).toStrictEqual(JSON.parse(JSON.stringify(value)));
  expect(Math.min(writing.pauses, parsing.pauses)).toBeGreaterThan(3);
});

test("JSON that is cut off is rejected, also between two elements", async () => {
  const bytes = Buffer.from(JSON.stringify(ROWS));
  for (let cut = 1; cut < 50; cut += 3) {
    await expect(parseJsonInSlices(new TimeSlices(new PausingClock(), "test"), bytes.subarray(0, -cut))).rejects.toThrow(SyntaxError);
  }
});
