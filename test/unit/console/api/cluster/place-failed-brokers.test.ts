/** On which machine the console shows a failed broker. */
import { expect, test } from "bun:test";
import type { ListedBroker } from "../../../../../src/client/admin/cluster-events.ts";
import { placeFailedBrokers } from "../../../../../src/console/api/cluster/place-failed-brokers.ts";
import { MemoryStore } from "../../../../../src/objectstore/memory-store.ts";
import { drive, LISTENERS, MEMBER, openCluster } from "../../../controller/cluster-harness.ts";
import { ManualClock } from "../../../support/manual-clock.ts";

test("a failed broker keeps its machine, also if it was removed or recovered from another machine", async () => {
  const clock = new ManualClock();
  const store = new MemoryStore(clock);
  for (const [index, machine] of ["a", "a", "b", "c"].entries()) {
    const opened = await drive(clock, openCluster({ store, clock, nodeId: index + 1, seed: index + 1 }));
    const http = { machine, host: "", port: 8080 };
    await drive(clock, opened.register({ walId: `wal-${index}`, rack: undefined, listeners: LISTENERS, member: MEMBER, http }));
  }
  const { image } = await drive(clock, openCluster({ store, clock, seed: 9 }));
  const lost = { state: "left", failure: { status: "lost" } };
  const brokers = [
    { id: 1, state: "serving", failure: null, machine: "a", machineId: "boot-a" },
    { id: 2, ...lost },
    { id: 3, ...lost, machine: "a", machineId: "boot-a" },
    { id: 4, ...lost, machine: "c", machineId: "boot-c" },
    { id: 5, ...lost },
  ] as ListedBroker[];
  const placed = brokers.map(placeFailedBrokers(brokers, image)).map(({ machine, machineId }) => `${machine} ${machineId}`);
  expect(placed).toEqual(["a boot-a", "a boot-a", "b null", "c boot-c", "undefined undefined"]);
});
