import { expect, test } from "bun:test";
import type { ConnectionEvents } from "../../../../src/base/transport.ts";
import { checkRack } from "../../../../src/cli/doctor/doctor-cluster.ts";
import { checkAdvertisedHosts, checkPeers } from "../../../../src/cli/doctor/doctor-peers.ts";
import { judgePutLatency, judgeRegions, judgeThroughput } from "../../../../src/cli/doctor/doctor-sides.ts";
import type { BrokerView } from "../../../../src/metadata/cluster-metadata.ts";
import { apiVersionsApi, newApiVersionsResponse } from "../../../../src/protocol/messages/api-versions.ts";
import { Writer } from "../../../../src/protocol/writer.ts";
import { NO_ROUTES } from "../../../support/no-routes.ts";
import { fakeConfig } from "../../support/fake-config.ts";
import { ManualClock } from "../../support/manual-clock.ts";

const GIB = 1024 ** 3;
const PEER = { walRemote: { kind: "peer" } } as const;

test("peer: needs broker.rack, and a serving broker with another one", () => {
  const judge = (rack: string | undefined, ...racks: string[]) => {
    const brokers = racks.map((own, index) => ({ nodeId: index + 1, rack: own, listeners: [{}], isFenced: false, lastSequence: 1 }));
    return checkRack({ ...PEER, rack }, { brokers: () => brokers as unknown as BrokerView[] }, 1)[0]?.verdict;
  };
  expect([judge(undefined), judge("a", "a"), judge("a", "a", "a"), judge("a", "a", "b")]).toEqual(["warning", "ok", "warning", "ok"]);
});

test("the regions must fit the device, and small ones are a warning", () => {
  const judge = (capacityBytes: number, settings = {}) => judgeRegions(fakeConfig(settings), capacityBytes);
  expect(judge(100 * GIB)).toMatchObject({ verdict: "ok", detail: "4.0 GiB for this WAL and for each of 3 WAL replicas, of 100.0 GiB" });
  expect(judge(GIB / 4).verdict).toBe("warning");
  expect(judge(GIB, { "wal.region.bytes": String(GIB) })).toMatchObject({ verdict: "failed", remedy: expect.stringContaining("lower") });
});

test("a holder's device carries half of its throughput from producers", () => {
  expect(judgeThroughput(125e6, "in reads")).toMatchObject({ verdict: "ok", detail: expect.stringContaining("carries 63 MB/s") });
  expect(judgeThroughput(60e6, "in reads").verdict).toBe("warning");
});

test("one slow PUT is no finding, and a slow median is", () => {
  expect([judgePutLatency([900, 20, 30]).verdict, judgePutLatency([900, 400, 30]).verdict]).toEqual(["ok", "warning"]);
});

test("an advertised host that is loopback, resolves to loopback or does not resolve is a warning", async () => {
  const sources: Record<string, string> = { good: "10.0.0.7", debian: "127.0.0.1" };
  const routes = { ...NO_ROUTES, tryFindSource: async (host: string) => sources[host] };
  const advertisedListeners = ["good", "localhost", "debian", "unknown"].map((host) => ({ host }));
  const rows = await checkAdvertisedHosts({ advertisedListeners } as never, routes);
  expect(rows.map(({ verdict, detail }) => `${verdict} ${detail.split(",")[0]}`)).toEqual([
    "ok good",
    "warning localhost is a loopback address",
    "warning debian resolves to a loopback address",
    "warning unknown does not resolve on this machine",
  ]);
});

test("a closed peer port of a living broker fails a WAL with a remote side, and is a warning for a device", async () => {
  const listeners = [{ host: "10.0.0.2", port: 9092, securityProtocol: "PLAINTEXT" }];
  const image = {
    clusterId: "cluster",
    brokers: () => [{ nodeId: 2, listeners, isFenced: false, lastSequence: 1 }],
    getMember: () => ({ machineId: "here", peerHost: "10.0.0.2", peerPort: 9093, fingerprint: "" }),
  };
  const writer = new Writer();
  writer.writeInt32(1);
  apiVersionsApi.writeResponse(writer, newApiVersionsResponse(), 5);
  const answer = Buffer.concat([Buffer.alloc(4), writer.toBytes()]);
  answer.writeInt32BE(answer.length - 4);
  const connect = async (_host: string, _port: number, events: ConnectionEvents) => ({
    write: () => events.data(answer),
    terminate: () => {},
  });
  const world = {
    clock: new ManualClock(),
    transport: { connect },
    makePeerTransport: () => ({ connect: () => Promise.reject(new Error("refused")) }),
    describeProcess: () => ({ machineId: "here" }),
  };
  const judge = (config: object) => checkPeers(config as never, image as never, new Set(), world as never);
  const closed = { check: "peer port of broker 2", remedy: expect.stringContaining("open port 9093") };
  expect(await judge(PEER)).toMatchObject([{ ...closed, verdict: "failed" }, { verdict: "ok" }]);
  expect(await judge({})).toMatchObject([{ ...closed, verdict: "warning" }, { verdict: "ok" }]);
});
