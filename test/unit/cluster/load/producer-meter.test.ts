import { expect, test } from "bun:test";
import { ProducerMeter } from "../../../../src/cluster/load/producer-meter.ts";

test("it follows the last seconds of each topic, counts only known local bytes as local, and forgets idle topics", () => {
  let nowMs = 0;
  const paths = { local: 0, crossed: 0, relayed: 0, unknown: 0 };
  const meter = new ProducerMeter({ listProduced: () => [["t", paths]], clock: { monotonicMs: () => nowMs } });
  const runTwoMinutes = (...busy: (keyof typeof paths)[]) => {
    for (let second = 0; second < 120; second++) {
      for (const path of busy) paths[path] += 1_000;
      nowMs += 1_000;
      meter.sample();
    }
    return meter.listBusiest();
  };
  expect(runTwoMinutes("local")).toEqual([{ topicId: "t", local: 1_000, all: 1_000 }]);
  expect(runTwoMinutes("crossed", "relayed", "unknown")).toEqual([{ topicId: "t", local: 0, all: 3_000 }]);
  expect(runTwoMinutes()).toEqual([]);
});
