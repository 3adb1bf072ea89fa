/** Large bodies, and bodies in tiny chunks, leave turns of the event loop to others. */
import { expect, test } from "bun:test";
import type { Clock } from "../../../../src/base/clock.ts";
import { measureStructure, STEP_BYTES, splitInSteps } from "../../../../src/base/text/json-pieces.ts";
import { waitBeforeStep } from "../../../../src/console/access/long-steps.ts";
import { readBody } from "../../../../src/console/access/request-body.ts";
import { ObjectCutter } from "../../../../src/console/rest-proxy/object-cutter.ts";
import { ManualClock } from "../../support/manual-clock.ts";

class CountingClock extends ManualClock implements Clock {
  turns = 0;

  override defer(callback: () => void): void {
    setImmediate(() => {
      this.turns++;
      callback();
    });
  }
}

test("each large step has its own turn, smaller ones share one, and a tiny one does not wait", async () => {
  const clock = new CountingClock();
  const findTurn = async (kibibytes: number): Promise<number> => {
    await waitBeforeStep(clock, kibibytes * 1024);
    return clock.turns;
  };
  expect(await Promise.all([1000, 1000, 100, 100, 100, 1].map(findTurn))).toEqual([1, 2, 3, 3, 4, 0]);
});

test("a body in chunks of one byte is read whole, in several turns", async () => {
  const clock = new CountingClock();
  const sent = Uint8Array.from({ length: 3000 }, (_, at) => at % 251);
  const body = new ReadableStream({
    start(controller) {
      for (const byte of sent) controller.enqueue(Uint8Array.of(byte));
      controller.close();
    },
  });
  expect(await readBody({ body, headers: new Headers() } as Request, { clock, maxBytes: 3000, memory: undefined })).toEqual(
    Buffer.from(sent),
  );
  expect(clock.turns).toBeGreaterThan(5);
});

test("a large record is cut in steps, wherever its escapes and its end fall", () => {
  for (const tail of ["", '"', "\\", '\\"', '"},{']) {
    for (let length = STEP_BYTES - 12; length < STEP_BYTES; length++) {
      const text = JSON.stringify({ v: "x".repeat(length) + tail });
      const pieces = [...splitInSteps(Buffer.from(`[${text},${text}]`), false)];
      const objects = [...new ObjectCutter().cutInSteps(Buffer.from(text + text))];
      for (const found of [pieces, objects]) {
        expect(found).toContain(undefined);
        expect(found.flatMap((piece) => (piece === undefined ? [] : [piece.toString() === text]))).toEqual([true, true]);
      }
    }
  }
});

test("the structure of a record is counted only up to the limit", () => {
  expect(measureStructure(Buffer.alloc(1000, "["), 10)).toBe(11);
});
