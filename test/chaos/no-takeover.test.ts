/** Takeovers of the executable that must not happen, or must leave a broker out. */
import { expect } from "bun:test";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { canUseFaultyDisks, FaultyDisk, noFaultyDisks } from "../support/faulty-disk.ts";
import { KafkaConnection } from "../support/kafka-connection.ts";
import { createTopicRaw, readMetadata } from "../support/raw-client.ts";
import { TemporaryFolder } from "../support/temporary.ts";
import { hasTool, isRoot, runTool, testIf } from "../support/tools.ts";
import { hasWeir, WeirProcess, weirExecutable, weirMissing } from "../support/weir-process.ts";
import { BrokerPair, until } from "./broker-pair.ts";

const WAL_BYTES = 256 * 1024 ** 2;
/** As in another container: no other broker can look at its process. The wrapper's only child is the broker. */
const APART = ["unshare", "--pid", "--fork", "--kill-child", "--mount-proc"];

testIf(hasWeir && canUseFaultyDisks, hasWeir ? noFaultyDisks : weirMissing)(
  "a WAL on FUSE is not taken over, and the log, `weir wal evacuate` and `weir doctor` say why",
  async () => {
    using folder = new TemporaryFolder("fuse-wal");
    await using disk = await FaultyDisk.create(folder.path, WAL_BYTES);
    const wal = `file:${disk.path}?size=${WAL_BYTES}`;
    await using pair = await BrokerPair.start({ settings: { wal } });
    const store = ["--override", `object.store=file:${join(pair.folder.path, "store")}`];
    const doctor = await runTool([weirExecutable, "doctor", ...store, "--override", `wal=${wal}`], { cwd: folder.path });
    expect(doctor.stdout).toMatch(/file system.*warning.*is on FUSE/);

    await pair.getBroker(1).kill();
    const other = pair.getBroker(2);
    expect(await until("it has decided", async () => /takeover\.(refused|done).*/.exec(other.log())?.[0])).toContain("is on FUSE");
    const byHand = await runTool([weirExecutable, "wal", "evacuate", "--node", "1", ...store], { cwd: folder.path });
    expect([byHand.exitCode, byHand.stderr]).toEqual([2, expect.stringContaining("wal-network-file-system")]);
  },
  300_000,
);

testIf(hasWeir && isRoot && hasTool("unshare"), "needs dist/weir, root and unshare")(
  "of two brokers whose processes cannot be seen, the one that answers gets partitions and the silent one gets none",
  async () => {
    using folder = new TemporaryFolder("silent-member");
    const start = (nodeId: number, wrapper: readonly string[] = []): Promise<WeirProcess> => {
      const home = join(folder.path, `${nodeId}`);
      mkdirSync(home);
      const settings = {
        "node.id": `${nodeId}`,
        "cluster.brokers": "many",
        "object.store": `file:${join(folder.path, "store")}`,
        "auto.leader.rebalance.enable": "false",
      };
      return WeirProcess.start({ folder: home, settings, wrapper });
    };
    await using first = await start(1);
    await using killed = await start(2);
    await using silent = await start(3, APART);
    await using _answering = await start(4, APART);
    const client = await KafkaConnection.open(first.kafkaPort);
    const countOn = async (topic: string, nodeId: number): Promise<number | undefined> =>
      (await readMetadata(client, [topic])).topics[0]?.partitions.filter(({ leaderId }) => leaderId === nodeId).length;
    await createTopicRaw(client, "t", { partitions: 16 });
    expect(await countOn("t", 3)).toBe(4);

    process.kill(Number(await Bun.file(`/proc/${silent.pid}/task/${silent.pid}/children`).text()), "SIGSTOP");
    await killed.kill();
    // A partition that waits has no leader, so only its replica list says whose it is.
    const countOwnedBy = async (nodeId: number): Promise<number | undefined> =>
      (await readMetadata(client, ["t"])).topics[0]?.partitions.filter(({ replicaNodes }) => replicaNodes[0] === nodeId).length;
    await until("the takeover is done", async () => (await countOwnedBy(2)) === 0 || undefined);
    expect([await countOn("t", 1), await countOwnedBy(3), await countOn("t", 4)]).toEqual([6, 4, 6]);
    await createTopicRaw(client, "new", { partitions: 6 });
    expect([await countOn("new", 1), await countOn("new", 4)]).toEqual([3, 3]);
    client.close();
  },
  300_000,
);
