/** A partition moves under a producer that it knows. Broker 1 owns partition 0 at first, and the brokers are in the zones a, b and c. */
import { expect, test } from "bun:test";
import { initProducerId } from "../../support/raw-client.ts";
import { FIRST_BATCHES_MS, listValues, NOT_LEADER, ScriptedZones } from "./scripted-zones.ts";

const [RETRY, GAP] = [`error ${NOT_LEADER}`, "error 45"];

function start(mode: string) {
  const cluster = new ScriptedZones({ mode });
  const identity = cluster.ask(1, initProducerId);
  const connect = (nodeId: number) => {
    const client = cluster.connect(nodeId);
    return (baseSequence: number) => client.produce(0, `v${baseSequence}`, { ...identity, baseSequence });
  };
  expect(connect(1)(0)()).toBe(0);
  return { cluster, connect };
}

test("a relay rejects the batch behind one that has missed the former leader, however often that happens", () => {
  const { cluster, connect } = start("all");
  const send = connect(2);
  for (const leader of [3, 1]) {
    const release = cluster.holdParcel("get");
    const first = send(1);
    cluster.run(300);
    cluster.move(0, leader);
    const second = send(2);
    cluster.run(300);
    release();
    expect({ leader, first: first(), second: second() }).toEqual({ leader, first: RETRY, second: RETRY });
  }
  expect([send(1)(), send(2)()]).toEqual([1, 2]);
  expect(listValues(cluster.connect(1).fetch({ 0: 1 })())).toEqual(["v1", "v2"]);
  cluster.finish();
});

test("a new leader rejects a batch whose predecessor went to the former leader, and reports the gap if it stays", () => {
  const { cluster, connect } = start("none");
  cluster.move(0, 2);
  const send = connect(2);
  expect([connect(1)(1)(), send(2)()]).toEqual([RETRY, RETRY]);
  expect([send(1)(), send(2)()]).toEqual([1, 2]);
  expect([send(4)(), send(4)()]).toEqual([RETRY, GAP]);
  cluster.run(FIRST_BATCHES_MS);
  expect(connect(2)(6)()).toBe(GAP);
  cluster.finish();
});
