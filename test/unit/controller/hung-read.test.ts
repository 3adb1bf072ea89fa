/** One request for the metadata log that is never answered holds up neither changes, nor copies of slots, nor later polls. */
import { expect, spyOn, test } from "bun:test";
import { MemoryStore } from "../../../src/objectstore/memory-store.ts";
import { ManualClock } from "../support/manual-clock.ts";
import { createTopic, drive, startBroker } from "./cluster-harness.ts";

/** Broker 1 has a store of its own over the same objects, whose next request of one kind hangs. */
async function startTwo(hanging: "head" | "get") {
  const clock = new ManualClock();
  const store = new MemoryStore(clock);
  const request = { head: store.head.bind(store), get: store.get.bind(store) };
  const own = new Proxy(request, { get: (target, name) => Reflect.get(target, name) ?? Reflect.get(store, name)?.bind?.(store) });
  const first = await drive(clock, startBroker({ store: own as MemoryStore, clock, nodeId: 1 }));
  const second = await drive(clock, startBroker({ store, clock, nodeId: 2, seed: 2 }));
  const pass = async (ms: number): Promise<void> => {
    for (let passed = 0; passed < ms; passed += 50) {
      await clock.advance(50);
      await clock.endTurn();
    }
  };
  await drive(clock, first.reach(second.image.slot));
  const spy = spyOn(request, hanging).mockImplementationOnce(() => new Promise<never>(() => {}));
  return { clock, first, second, pass, spy };
}

test("a change is written while a poll hangs", async () => {
  const { first, pass, spy } = await startTwo("head");
  await pass(300);
  expect(spy).toHaveBeenCalledTimes(1);
  createTopic(first, "t").catch(() => {});
  await pass(200);
  expect(first.image.getTopic("t")).toBeDefined();
});

test.each(["head", "get"] as const)("another broker's change is seen within seconds although a %s hangs", async (hanging) => {
  const { clock, first, second, pass } = await startTwo(hanging);
  await drive(clock, createTopic(second, "t"));
  await pass(2_000);
  expect(first.image.getTopic("t")).toBeDefined();
});

test("the copy of a slot is applied while a read hangs, and ends the wait for that slot", async () => {
  const { clock, first, second } = await startTwo("get");
  let isReached = false;
  void first.reach(first.image.slot + 1).then(() => {
    isReached = true;
  });
  await drive(clock, createTopic(second, "t"));
  void first.accept(second.newestSlot!);
  await clock.endTurn();
  expect([first.image.getTopic("t")?.name, isReached]).toEqual(["t", true]);
});
