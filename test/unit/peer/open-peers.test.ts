import { afterEach, expect, test } from "bun:test";
import { SystemClock } from "../../../src/base/system/system-clock.ts";
import { SystemRandom } from "../../../src/base/system/system-random.ts";
import type { Config } from "../../../src/config/config.ts";
import { makeCertificate } from "../../../src/peer/certificate.ts";
import { openPeers } from "../../../src/peer/open-peers.ts";
import type { PeerNetwork, PeerPlace } from "../../../src/peer/peer-network.ts";
import { TlsTransport } from "../../../src/peer/tls-transport.ts";
import { fakeConfig } from "../support/fake-config.ts";
import { NO_METRICS, RecordingLogger } from "../support/recording-telemetry.ts";
import { untyped } from "./untyped-call.ts";

const opened: PeerNetwork[] = [];

afterEach(async () => {
  for (const peers of opened.splice(0)) await peers.close();
});

function open(nodeId: number, config: Partial<Config> = {}): { readonly peers: PeerNetwork; readonly place: PeerPlace } {
  const clock = new SystemClock();
  const onBug = (error: unknown): never => {
    throw error;
  };
  const transport = new TlsTransport(makeCertificate(), clock, onBug);
  const parts = { transport, clock, random: new SystemRandom(), logger: new RecordingLogger(), metrics: NO_METRICS, onBug };
  const peers = openPeers({ ...fakeConfig(), nodeId, ...config }, parts);
  opened.push(peers);
  return { peers, place: { nodeId, ...peers.local } };
}

test("two brokers talk over TLS, a large message too", async () => {
  const [one, two] = [open(1), open(2)];
  two.peers.handle(untyped("controller"), async (from, body) => ({ from, body }));
  for (const { peers } of [one, two]) peers.setPeers([one.place, two.place]);
  const body = new Uint8Array(8 * 1024 ** 2).fill(7);
  expect(await one.peers.request(2, untyped("controller"), body, 60_000)).toEqual({ from: 1, body });
});

test("what a newcomer sends is not looked at until the metadata log names it, and not lost", async () => {
  const [one, newcomer] = [open(1), open(2)];
  const served: string[] = [];
  one.peers.handle(untyped("verify"), async () => served.push("request"));
  const asked = Promise.withResolvers<void>();
  const learnt = Promise.withResolvers<void>();
  one.peers.onRefreshNeeded(async () => {
    asked.resolve();
    await learnt.promise;
    served.push("log read");
    one.peers.setPeers([newcomer.place]);
  });
  newcomer.peers.setPeers([one.place]);
  const answer = newcomer.peers.request(1, untyped("verify"), null, 60_000);
  await asked.promise;
  learnt.resolve();
  await answer;
  expect(served).toEqual(["log read", "request"]);
});

test("the certificate of an earlier process of the same node is refused", async () => {
  const [one, old, current] = [open(1), open(2), open(2)];
  one.peers.setPeers([current.place]);
  one.peers.handle(untyped("verify"), async () => "yes");
  for (const { peers } of [old, current]) peers.setPeers([one.place]);
  expect(await current.peers.request(1, untyped("verify"), null, 60_000)).toBe("yes");
  await expect(old.peers.request(1, untyped("verify"), null, 60_000)).rejects.toMatchObject({ code: "peer-unreachable" });
});

test("a broker on every interface is reached where its clients reach it", () => {
  const advertisedListeners = [{ name: "PLAINTEXT", securityProtocol: "PLAINTEXT", host: "127.0.0.1", port: 9092 }] as const;
  const { place } = open(1, { peerListener: { host: "", port: 0 }, advertisedListeners });
  expect(place.host).toBe("127.0.0.1");
  expect(place.port).toBeGreaterThan(0);
});

test("advertised.host, when it is set, comes before the host that clients use", () => {
  const advertisedListeners = [{ name: "PLAINTEXT", securityProtocol: "PLAINTEXT", host: "balancer", port: 9092 }] as const;
  const advertisedHost = { method: "literal", host: "127.0.0.1", isSet: true } as const;
  expect(open(1, { peerListener: { host: "", port: 0 }, advertisedListeners, advertisedHost }).place.host).toBe("127.0.0.1");
});
