import { expect, test } from "bun:test";
import { getEventListeners } from "node:events";
import { LinkedController } from "../../../../src/base/waits/linked-controller.ts";
import { TrackedObjects } from "../../support/tracked-objects.ts";

const countListeners = ({ signal }: AbortController): number => getEventListeners(signal, "abort").length;

test("it aborts with the reason of the parent that aborts first, and leaves the other parents", () => {
  const [first, second] = [new AbortController(), new AbortController()];
  const { signal } = new LinkedController(first.signal, undefined, second.signal);
  expect({ aborted: signal.aborted, listeners: countListeners(first) }).toEqual({ aborted: false, listeners: 1 });
  second.abort("second");
  expect({ reason: signal.reason, listeners: countListeners(first) }).toEqual({ reason: "second", listeners: 0 });
});

test("a parent that has aborted already aborts it at once, and no other parent keeps a listener", () => {
  const [before, after] = [new AbortController(), new AbortController()];
  const { signal } = new LinkedController(before.signal, AbortSignal.abort("early"), after.signal);
  expect({ reason: signal.reason, listeners: countListeners(before) + countListeners(after) }).toEqual({ reason: "early", listeners: 0 });
});

test.each([
  ["abort", true],
  [Symbol.dispose, true],
  ["unlink", false],
] as const)("%p leaves no listener on a parent, and does not abort the parent", (end, aborted) => {
  const parent = new AbortController();
  const child = new LinkedController(parent.signal);
  child[end]();
  expect({ aborted: child.signal.aborted, listeners: countListeners(parent) }).toEqual({ aborted, listeners: 0 });
  expect(parent.signal.aborted).toBe(false);
});

test("a listener that is never removed is collected with the request that it refers to", async () => {
  const requests = new TrackedObjects();
  for (let count = 0; count < 200; count++) {
    const request = { gone: new AbortController() };
    new LinkedController(request.gone.signal).signal.addEventListener("abort", () => request);
    requests.add(request);
  }
  expect(await requests.shareHeld()).toBeLessThan(0.1);
});
