/** A whole broker that takes its cluster for crowded. */
import { expect, spyOn, test } from "bun:test";
import * as crowding from "../../../src/metadata/crowding.ts";
import { MINUTE_MS } from "../../bench/storage-cost/aging-broker.ts";
import { depthsOf, fill, labelsOf, read, runPaged, UPLOAD_MS } from "./paging/paged-broker.ts";

test.each([
  [false, 4],
  [true, 1],
])("with crowding %p, four uploads are %d ranges after six minutes", async (isCrowded, rangeCount) => {
  using _ = spyOn(crowding, "isCrowded").mockReturnValue(isCrowded);
  await runPaged([], async (broker) => {
    await broker.createTopic("log");
    for (const label of labelsOf("log", 0, 4)) {
      await broker.produce("log", { values: [broker.makeValue(label, 100)] });
      await broker.clock.sleep(UPLOAD_MS);
    }
    await broker.clock.sleep(6 * MINUTE_MS);
    expect(broker.countRanges("log")).toBe(rangeCount);
    expect(await read(broker, "log")).toEqual(labelsOf("log", 0, 4));
  });
});

test("in a crowded cluster two ranges stay at the front of a log, and a page has eight members", async () => {
  using _ = spyOn(crowding, "isCrowded").mockReturnValue(true);
  await runPaged([], async (broker) => {
    await broker.createTopic("log");
    await fill(broker, "log", labelsOf("log", 0, 13));
    expect(depthsOf(broker, "log")).toBe("001000");
    expect(await read(broker, "log")).toEqual(labelsOf("log", 0, 13));
  });
});
