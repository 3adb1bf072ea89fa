import { expect, test } from "bun:test";
import type { TransportConnection } from "../../../../src/base/transport.ts";
import { LaneStream } from "../../../../src/zones/lanes/lane-stream.ts";
import { ManualClock } from "../../support/manual-clock.ts";

test("a response counts as sent only when the socket has taken all of it", async () => {
  const clock = new ManualClock();
  const stream = new LaneStream("owner", clock, { message() {}, closed() {} });
  stream.attach({ write: ({ length }: Uint8Array) => Math.min(length, 60) } as TransportConnection);
  let isSent = false;
  stream.send({ type: "answer", lane: 0, number: 0, bytes: new Uint8Array(100) });
  stream.afterSent(() => {
    isSent = true;
  });
  await clock.settle();
  expect(isSent).toBe(false);
  stream.drained();
  expect(isSent).toBe(true);
});
