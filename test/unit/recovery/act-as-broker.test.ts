import { expect, test } from "bun:test";
import { Trouble } from "../../../src/base/trouble.ts";
import { Undo } from "../../../src/broker/undo.ts";
import { type ActAsBrokerOptions, actAsBroker } from "../../../src/recovery/act-as-broker.ts";

test("a replica whose header names another broker is a Trouble, and nobody is fenced", async () => {
  let registrations = 0;
  const cluster = { nodeId: 1, register: () => registrations++ };
  const wal = { header: { walId: "wal", claimedBy: { clusterId: "cluster", nodeId: 2 } } };
  const error = await actAsBroker({ cluster, wal } as unknown as ActAsBrokerOptions, new Undo()).catch((thrown: unknown) => thrown);
  expect(error).toBeInstanceOf(Trouble);
  expect(error).toMatchObject({ code: "wal-foreign", message: "WAL wal belongs to broker 2, not to 1" });
  expect(registrations).toBe(0);
});
