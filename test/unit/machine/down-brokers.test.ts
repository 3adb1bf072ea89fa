/** The file through which a supervisor tells its brokers which of them are down. */
import { expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { followDownBrokers, tryCreateDownBrokersFile } from "../../../src/machine/down-brokers.ts";

test("a broker reads the newest list, also a shorter one, and keeps it if it meets half a document", () => {
  const file = tryCreateDownBrokersFile()!;
  const read = followDownBrokers(file.path, 7);
  expect(read()).toEqual({ texts: [], isReporter: false });
  file.write({ texts: ["broker 2 does not run", "broker 3 does not run"], reporterId: 8 });
  expect(read().isReporter).toBe(false);
  file.write({ texts: ["broker 3 does not run"], reporterId: 7 });
  expect(read()).toEqual({ texts: ["broker 3 does not run"], isReporter: true });
  writeFileSync(file.path, '{"texts":[');
  expect(read()).toEqual({ texts: ["broker 3 does not run"], isReporter: true });
});
