/** Where readers of a stream are given what ring and WAL hold. */
import { expect, test } from "bun:test";
import { StreamLog } from "../../../../src/storage/stream/stream-log.ts";

test("what was cleaned before the log knows that it is committed is read from objects as soon as it does", () => {
  const log = new StreamLog({ topicId: "t", partition: 0 }, 0, 10, 0);
  log.nextOffset = 30;
  log.advanceDurable(30);
  log.noteCompacted(20);
  expect(log.compactedEndOffset).toBe(10);
  log.advanceCommitted(30);
  expect(log.compactedEndOffset).toBe(20);
});
