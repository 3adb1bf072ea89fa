/** `weir wal inspect`, `verify` and `format` on a device that holds copies of other brokers' WALs. */
import { expect, test } from "bun:test";
import { runWalCommand, type WalCommandArguments } from "../../../../src/cli/offline/wal-command.ts";
import { formatWal } from "../../../../src/storage/wal/open-wal.ts";
import { WAL_BLOCK_BYTES } from "../../../../src/storage/wal/wal-device.ts";
import { deviceOffsetOf } from "../../../../src/storage/wal/wal-format.ts";
import { REGION_BLOCKS } from "../../cluster/replicas/commit-chain.ts";
import { CopyWorld, DEVICE_BYTES, HOLDER_ID, send } from "../../cluster/replicas/copy-world.ts";
import { CLUSTER_ID, crc32c } from "../../storage/wal/wal-harness.ts";
import { JournalingWalDevice } from "../../support/journaling-wal-device.ts";
import { ManualClock } from "../../support/manual-clock.ts";
import { RecordingLogger } from "../../support/recording-telemetry.ts";
import { SeededRandom } from "../../support/seeded-random.ts";

const REGION_BYTES = REGION_BLOCKS * WAL_BLOCK_BYTES;

async function runOn(image: Uint8Array, subcommand: WalCommandArguments["subcommand"]) {
  const [device, random] = [new JournalingWalDevice(DEVICE_BYTES, image), new SeededRandom(1)];
  await formatWal(device, crc32c, random, { claimedBy: { clusterId: CLUSTER_ID, nodeId: HOLDER_ID }, regionBlocks: REGION_BLOCKS });
  const inspectDevice = () => ({ exists: true, kind: "block", capacityBytes: DEVICE_BYTES, usedBy: [], content: "weir" }) as const;
  const parts = { crc32c, clock: new ManualClock(), logger: new RecordingLogger(), random };
  const world = { awaitDevice: async () => {}, inspectDevice, openDevice: () => device, ...parts };
  const { exitCode, stdout, stderr } = await runWalCommand({ subcommand, device: "/dev/example", output: "json" }, world);
  return { exitCode, stderr, fields: JSON.parse(stdout || "{}") };
}

test("inspect shows each region, and format names the copies that it would destroy", async () => {
  const world = new CopyWorld();
  const [sealed, open] = [world.addListedOwner(), world.addListedOwner()];
  world.seal(sealed);
  const image = world.device.durableImage();
  const firstLsn = sealed.first.lsn;
  expect((await runOn(image, "inspect")).fields).toMatchObject({
    regionBytes: REGION_BYTES,
    regions: [
      { region: 1, state: "closed", nodeId: 1, walId: sealed.chain.walId, side: 2, firstLsn, endLsn: sealed.chain.head.lsn },
      { region: 2, state: "open", nodeId: 2, walId: open.chain.walId, side: 2, firstLsn, endLsn: null },
      { region: 3, state: "free", offsetBytes: 3 * REGION_BYTES },
    ],
  });
  expect((await runOn(image, "format")).stderr).toContain("node 9, and a replica of the WAL of node 1, and a replica of the WAL of node 2");
});

test("verify finds a flip in the last commit of a copy, and takes the rest of an earlier side for no damage", async () => {
  const world = new CopyWorld();
  const owner = world.addListedOwner();
  world.list(owner, 3, 5);
  owner.chain.next();
  const side = world.begin(owner, 4);
  world.list(owner, 4);
  const { lsn } = owner.chain.head;
  world.settle(send(side, [owner.chain.seal(300, { durableLsn: lsn }), owner.chain.seal(300)]));
  world.seal(owner);
  const image = world.device.durableImage();
  const sound = { region: 1, side: 4, firstLsn: lsn, commits: 2, damage: "none" };
  expect(await runOn(image, "verify")).toMatchObject({ exitCode: 0, fields: { verdict: "sound", copies: [sound] } });
  image[REGION_BYTES + deviceOffsetOf(lsn + 1, owner.chain.getHeader(4)) + 100]! ^= 1;
  const damaged = { damage: `${lsn + 1}-${lsn + 2}`, verdict: "damaged" };
  expect(await runOn(image, "verify")).toMatchObject({ exitCode: 1, fields: { verdict: "damaged", copies: [damaged] } });
});
