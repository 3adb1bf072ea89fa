/** A partition moves under a producer that it knows. Broker 1 owns partition 0 at first, and the producer reaches its leaders through a relay. */
import { expect, test } from "bun:test";
import { initProducerId } from "../../support/raw-client.ts";
import { NOT_LEADER, ScriptedZones } from "./scripted-zones.ts";

const [RETRY, GAP] = [`error ${NOT_LEADER}`, "error 45"];
/** After it, a new leader no longer expects batches that went to the former one. */
const FIRST_BATCHES_MS = 125_000;

test("a new leader rejects a batch whose predecessor went to the former leader, and reports the gap if it stays", () => {
  const cluster = new ScriptedZones();
  const identity = cluster.ask(1, initProducerId);
  const connect = (nodeId: number) => {
    const client = cluster.connect(nodeId, "c");
    return (baseSequence: number) => client.produce(0, `v${baseSequence}`, { ...identity, baseSequence });
  };
  expect(connect(1)(0)()).toBe(0);
  cluster.move(0, 2);
  const send = connect(2);
  expect([connect(1)(1)(), send(2)()]).toEqual([RETRY, RETRY]);
  expect([send(1)(), send(2)()]).toEqual([1, 2]);
  expect([send(4)(), send(4)()]).toEqual([RETRY, GAP]);
  cluster.run(FIRST_BATCHES_MS);
  expect(connect(2)(6)()).toBe(GAP);
  cluster.finish();
});
