/** Broker 1 in zone a opens the stream of its WAL replica to broker 2. */
import { expect, test } from "bun:test";
import type { TransportConnection } from "../../../../src/base/transport.ts";
import type { ClusterImage } from "../../../../src/metadata/image.ts";
import { TENANTS, type Tenant } from "../../../../src/metadata/maps/tenants.ts";
import type { StreamHandler } from "../../../../src/peer/peer-network.ts";
import { type StreamPeers, ZoneStreams } from "../../../../src/zones/compression/zone-streams.ts";
import { addTenant } from "../../support/add-tenant.ts";
import { ApiHarness } from "../../support/api-harness.ts";
import { NO_METRICS, RecordingLogger } from "../../support/recording-telemetry.ts";
import { TEXT, TOOLS } from "./stream-bytes.ts";

async function open(settings: Record<string, string> = {}, { rack = "b" } = {}) {
  const { services, metadata, clock } = new ApiHarness({ "broker.rack": "a", ...settings });
  let slot = 0;
  const image: ClusterImage = Object.create(metadata.image, {
    slot: { get: () => slot++ },
    getBroker: { value: () => ({ rack: rack || undefined }) },
  });
  let sentBytes = 0;
  const socket = { write: ({ length }: Uint8Array) => (sentBytes = length) } as TransportConnection;
  const handlers = new Map<number | undefined, StreamHandler>();
  const peers = {
    openStream: async () => socket,
    onStream: (handler: StreamHandler, byte?: number) => handlers.set(byte, handler),
  } as unknown as StreamPeers;
  const parts = { ...TOOLS, ...services, clock, logger: new RecordingLogger(), metrics: NO_METRICS, processor: { readBusyMs: () => 0 } };
  const streams = new ZoneStreams({ ...parts, peers, metadata: { image } });
  const connection = await streams.wal.openStream(2, { data() {}, drained() {}, ended() {} });
  const write = (): string => {
    connection.write(TEXT.subarray(0, 10_000));
    return sentBytes === 10_000 ? "plain" : sentBytes > 10_000 ? "raw pieces" : "compressed";
  };
  return { metadata, write, streams, socket, handlers, storeUsage: services.storeUsage };
}

test.each([
  ["by default", {}, {}, "compressed"],
  ["within a zone", {}, { rack: "a" }, "plain"],
  ["to a broker without a zone", {}, { rack: "" }, "plain"],
  ["with zone.price=0", { "zone.price": "0" }, {}, "plain"],
  ["with zone.compression=off", { "zone.compression": "off" }, {}, "plain"],
])("a stream %s", async (_, settings, peer, kind) => {
  expect((await open(settings, peer)).write()).toBe(kind);
});

test("a guess from the uploads prices the network, but does not shrink its windows, and a plain lane is priced as plain", async () => {
  const { streams, socket, handlers, storeUsage } = await open();
  storeUsage.noteUpload(200, [{ topicId: "t", sizeBytes: 1_000 }]);
  expect([streams.wal.getSentShare(), streams.wal.getMeasuredShare()]).toEqual([0.2, 1]);
  streams.relay.onStream(() => ({ data() {}, drained() {}, ended() {} }), 0x52);
  const plain = handlers.get(0x52)!(2, socket);
  expect(streams.relay.getSentShare()).toBe(1);
  plain.ended();
  expect(streams.relay.getSentShare()).toBe(0.2);
});

test.each([
  ["auto", "raw pieces"],
  ["on", "compressed"],
])("with zone.compression=%s, an open stream has %s once there is a tenant", async (mode, kind) => {
  const { metadata, write } = await open({ "zone.compression": mode });
  expect(write()).toBe("compressed");
  await addTenant(metadata, "shop");
  expect(write()).toBe(kind);
});

test("compression returns when the last tenant is deleted, also while its name stays reserved", async () => {
  const { metadata, write } = await open();
  const store = async (name: string, state: Pick<Tenant, "isDeleted"> | undefined): Promise<string> => {
    const tenant = state && { name, admins: [], limits: {}, isClosed: true, ...state };
    await metadata.alterConfigs([TENANTS.change(metadata.image, name, [[name, tenant]])]);
    return write();
  };
  for (const name of ["shop", "bank"]) await addTenant(metadata, name);
  expect({
    oneLeft: await store("bank", { isDeleted: true }),
    closed: await store("shop", {}),
    deleted: await store("shop", { isDeleted: true }),
    released: await store("shop", undefined),
    createdAgain: await addTenant(metadata, "shop").then(write),
  }).toEqual({ oneLeft: "raw pieces", closed: "raw pieces", deleted: "compressed", released: "compressed", createdAgain: "raw pieces" });
});
