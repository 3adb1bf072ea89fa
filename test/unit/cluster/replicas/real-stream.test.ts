/** A peer side over the runtime's TLS sockets to a native device, whose partial writes, pauses and alignment the simulator does not have. */
import { expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { SystemClock } from "../../../../src/base/system/system-clock.ts";
import { SystemRandom } from "../../../../src/base/system/system-random.ts";
import { RegionHolder } from "../../../../src/cluster/replicas/region-holder.ts";
import type { ReplicaImage } from "../../../../src/cluster/replicas/replica-status.ts";
import { StreamSides } from "../../../../src/cluster/replicas/stream-sides.ts";
import { Bandwidth } from "../../../../src/flow/network/bandwidth.ts";
import { loadAddon } from "../../../../src/native/load-addon.ts";
import { makeCertificate } from "../../../../src/peer/certificate.ts";
import { NetworkPeers } from "../../../../src/peer/network-peers.ts";
import { TlsTransport } from "../../../../src/peer/tls-transport.ts";
import type { Lsn } from "../../../../src/storage/types.ts";
import { openNativeWalDevice } from "../../../../src/storage/wal/native-wal-device.ts";
import { listRegions } from "../../../../src/storage/wal/regions/regions.ts";
import { REPLICA_MEMORY_BYTES } from "../../../../src/storage/wal/regions/replica-writer.ts";
import { WAL_BLOCK_BYTES } from "../../../../src/storage/wal/wal-device.ts";
import { blocksFor, DATA_START_BLOCK, deviceOffsetOf, sealCommit } from "../../../../src/storage/wal/wal-format.ts";
import { CLUSTER_ID } from "../../storage/wal/wal-harness.ts";
import { NO_METRICS, RecordingLogger } from "../../support/recording-telemetry.ts";
import { CommitChain } from "./commit-chain.ts";

const CAPACITY_BLOCKS = 12_288;
const REGION_BLOCKS = DATA_START_BLOCK + CAPACITY_BLOCKS;

test("small commits and commits above the holder's memory arrive byte for byte", async () => {
  const addon = loadAddon();
  const bugs: unknown[] = [];
  const onBug = (error: unknown): void => void bugs.push(error);
  const parts = { clock: new SystemClock(), random: new SystemRandom(), logger: new RecordingLogger(), crc32c: addon.crc32c };
  const place = { listen: { host: "127.0.0.1", port: 0 }, advertisedHost: "127.0.0.1" };
  const [ownerPeers, holderPeers] = [1, 2].map((nodeId) => {
    const transport = new TlsTransport(makeCertificate(), parts.clock, onBug);
    return new NetworkPeers({ ...parts, ...place, nodeId, transport, metrics: NO_METRICS, onBug });
  }) as [NetworkPeers, NetworkPeers];
  const folder = mkdtempSync(join(tmpdir(), "weir-copy-"));
  const device = openNativeWalDevice(addon, {
    path: join(folder, "wal"),
    createSizeBytes: 2 * REGION_BLOCKS * WAL_BLOCK_BYTES,
    writeDepth: 4,
  });
  try {
    const chain = new CommitChain(1, 0);
    const { walId } = chain;
    const owner = { walId, listeners: [{}], lastSequence: 1 };
    const image = { clusterId: CLUSTER_ID, getRemoteWal: () => ({ side: { number: 1 } }), getBroker: () => owner, remoteWals: () => [] };
    const metadata = { image: image as unknown as ReplicaImage, onChange: () => {} };
    const regions = listRegions(device, REGION_BLOCKS);
    const allocateRing = (bytes: number): Uint8Array => addon.mapRing(bytes);
    const holder = new RegionHolder({
      ...parts,
      nodeId: 2,
      metadata,
      regions,
      devicePlace: "",
      takesReplicas: true,
      prewrites: true,
      allocateRing,
      rescue: async () => true,
      onClosed: () => {},
      onBug: () => {},
    });
    await holder.start();
    holderPeers.onStream((ownerId, connection) => holder.accept(ownerId, connection));
    ownerPeers.setPeers([{ nodeId: 2, ...holderPeers.local }]);
    holderPeers.setPeers([{ nodeId: 1, ...ownerPeers.local }]);
    const side = new StreamSides({ ...parts, bandwidth: new Bandwidth(parts.clock), walId, metadata, peers: ownerPeers }).open({
      number: 2,
      place: { kind: "peer", nodeId: 2 },
    });
    const header = chain.getHeader(2, { capacityBlocks: CAPACITY_BLOCKS });
    await side.begin(header);

    const large = REPLICA_MEMORY_BYTES + 1_000_001;
    const sizes = [...new Array<number>(40).fill(300), large, 5_000, large, 300];
    const wal = Buffer.alloc(sizes.reduce((blocks, bytes) => blocks + blocksFor(bytes), 0) * WAL_BLOCK_BYTES);
    let { lsn, predecessorChecksum } = chain.head;
    const writes = sizes.map((usedBytes) => {
      const blockCount = blocksFor(usedBytes);
      const bytes = wal.subarray(lsn * WAL_BLOCK_BYTES, (lsn + blockCount) * WAL_BLOCK_BYTES).fill(`commit ${lsn};`, 0, usedBytes);
      const fields = { walId, walEpoch: 1, lsn, blockCount, usedBytes, entryCount: 0, predecessorChecksum, durableLsn: 0 };
      predecessorChecksum = sealCommit(bytes, 0, bytes.length, { kind: "entries", ...fields }, addon.crc32c);
      lsn = (lsn + blockCount) as Lsn;
      return side.write({ lsn: fields.lsn, endLsn: lsn, bytes });
    });
    await Promise.all([...writes, side.confirm()]);
    side.close();
    await holder.close();
    expect(wal.equals(await regions[0]!.read(deviceOffsetOf(0, header), wal.length))).toBe(true);
    expect(bugs).toEqual([]);
  } finally {
    await Promise.all([ownerPeers.close(), holderPeers.close(), device.close()]);
    rmSync(folder, { recursive: true });
  }
}, 300_000);
