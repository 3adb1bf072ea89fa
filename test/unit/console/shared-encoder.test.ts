import { expect, test } from "bun:test";
import { shareEncoder } from "../../../src/console/rest-proxy/shared-encoder.ts";

test("small calls during a job form the next one, each gets its own results, and a failed job fails only its callers", async () => {
  const jobs: string[] = [];
  const first = Promise.withResolvers<never>();
  const encode = shareEncoder(async (texts) => (jobs.push(texts.join("")) === 1 ? first.promise : texts.map((problem) => ({ problem }))));
  const failed = encode(["a"]).catch((error) => error);
  await new Promise(setImmediate);
  const later = [["b", "c"], [..."large"], ["d"]].map(async (texts) => (await encode(texts)).map((each) => Object.values(each)).join(""));
  first.reject("lost");
  expect([await failed, ...(await Promise.all(later))]).toEqual(["lost", "bc", "large", "d"]);
  expect(jobs).toEqual(["a", "large", "bcd"]);
});
