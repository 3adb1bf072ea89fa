/** A FindCoordinator does not wait for a long poll on its connection. `server/request-queue.ts` says why librdkafka needs that. */
import { expect, test } from "bun:test";
import { findCoordinatorApi, newFindCoordinatorRequest } from "../../../src/protocol/messages/find-coordinator.ts";
import { listValues, ScriptedZones } from "./scripted-zones.ts";

/** Longer than a scripted client waits for a response. */
const POLL_MS = 3_600_000;

test.each([
  ["at the leader", "a"],
  ["through a relay", "b"],
])("a FindCoordinator ends the long polls before it, and no later one: %s", (_, zone) => {
  const cluster = new ScriptedZones();
  const [client, offsets] = [cluster.connect(1, zone), { 0: 0 }];
  const findCoordinator = () => client.send(findCoordinatorApi, 2, newFindCoordinatorRequest({ key: "group" }));
  const waiting = client.fetch(offsets, POLL_MS);
  const queued = client.fetch(offsets, POLL_MS);
  cluster.run(1_000);
  expect(findCoordinator()()?.errorCode).toBe(0);
  expect({ waiting: listValues(waiting()), queued: listValues(queued()) }).toEqual({ waiting: [], queued: [] });

  const later = client.fetch(offsets, POLL_MS);
  cluster.run(1_000);
  expect(cluster.connect(1).produce(0, "first")()).toBe(0);
  expect(listValues(later())).toEqual(["first"]);
  cluster.finish();
});
