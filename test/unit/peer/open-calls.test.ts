/** Requests that wait do not keep others from being sent or served. */
import { expect, test } from "bun:test";
import { OPEN_CALLS_MAX } from "../../../src/peer/open-calls.ts";
import type { PeerCallKind } from "../../../src/peer/peer-call.ts";
import { SimPeers } from "./sim-peers.ts";
import { untyped } from "./untyped-call.ts";

const WAIT_MS = 20_000;

/** Broker 2 holds `count` requests of broker 1. */
function hold(kind: PeerCallKind, count: number) {
  const sim = new SimPeers();
  const [one, two] = sim.startPair();
  const release = Promise.withResolvers<string>();
  two.peers.handle(untyped(kind), async (_, body) => (body === "wait" ? release.promise : "served"));
  two.peers.handle(untyped("markers"), async () => "served");
  const send = (call: PeerCallKind, body: unknown = null) => one.peers.request(2, untyped(call), body, WAIT_MS);
  for (let index = 0; index < count; index++) send(kind, "wait").catch(() => {});
  sim.run(3_000);
  return { sim, one, send, release: () => release.resolve("released"), ask: (call: PeerCallKind) => sim.settle(send(call)) };
}

test("pings, markers and other verifications pass 2,000 held verifications", () => {
  const { one, ask } = hold("verify", 2_000);
  expect(one.peers.getState(2)?.silentMs).toBeLessThan(250);
  expect({ markers: ask("markers"), verify: ask("verify") }).toEqual({ markers: "served", verify: "served" });
});

test("a call at its limit is rejected until its requests end, and other calls are served", () => {
  const { sim, ask, release } = hold("registry", OPEN_CALLS_MAX);
  expect({ markers: ask("markers"), registry: ask("registry") }).toEqual({ markers: "served", registry: "peer-busy" });
  release();
  sim.run(1_000);
  expect(ask("registry")).toBe("served");
});

test("requests that their sender has given up still count at the broker that serves them", () => {
  const { sim, ask, send, release } = hold("registry", OPEN_CALLS_MAX);
  sim.run(WAIT_MS);
  const refusal = sim.settle(send("registry").catch((error: unknown) => error));
  expect(refusal).toMatchObject({ code: "peer-busy", retryable: true, message: 'broker 2: too many "registry" requests are open' });
  release();
  sim.run(1_000);
  expect(ask("registry")).toBe("served");
});

test("the requests of a lost connection no longer count", () => {
  const { sim, ask } = hold("registry", OPEN_CALLS_MAX);
  sim.network.resetSome(4, () => 0);
  sim.run(3_000);
  expect(ask("registry")).toBe("served");
});

test("large requests are rejected before they fill the send buffer and end the connection", () => {
  const { sim, send } = hold("registry", 0);
  const large = "x".repeat(14 * 1024 ** 2);
  const outcomes = ["open", "open", "open", "open"];
  for (const [index, body] of [large, large, large, "small"].entries())
    send("registry", body).catch(({ code }) => outcomes.splice(index, 1, code));
  sim.run(1);
  expect(outcomes).toEqual(["open", "peer-busy", "peer-busy", "open"]);
});
