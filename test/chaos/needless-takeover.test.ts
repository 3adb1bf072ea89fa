/**
 * Brokers that are slow and not dead: nobody takes their partitions, and what they acknowledge is there. Only the free lock of a WAL proves a death. The scenario
 * "suspicion" of `cluster.ts` resets connections and keeps an event loop busy; here it is the processor and the disk.
 */
import { describe, expect } from "bun:test";
import { canUseFaultyDisks, FaultyDisk, noFaultyDisks } from "../support/faulty-disk.ts";
import { fetchAll, produceValues, readMetadata } from "../support/raw-client.ts";
import { TemporaryFolder } from "../support/temporary.ts";
import { hasTool, isRoot, mustRunTool, testIf } from "../support/tools.ts";
import { hasWeir, weirMissing } from "../support/weir-process.ts";
import { BrokerPair, until } from "./broker-pair.ts";

const SLOW = 1;
const OTHER = 2;
/** Three times the silence after which a broker is suspected. */
const TROUBLE_MS = 4_500;
const WAL_BYTES = 256 * 1024 ** 2;

async function expectNothingMoved(pair: BrokerPair): Promise<void> {
  const connection = await pair.connect(OTHER);
  // It has no leader for as long as a suspicion against its broker is overdue.
  const partition = await until("the partition has a leader", async () =>
    (await readMetadata(connection, ["t"])).topics[0]?.partitions.find(({ leaderId }) => leaderId >= 0),
  );
  expect(partition).toMatchObject({ leaderId: SLOW, leaderEpoch: 0 });
  for (const event of ["takeover.started", "peer.killed", "broker.fenced"]) {
    for (const nodeId of [SLOW, OTHER]) expect(pair.getBroker(nodeId).log()).not.toContain(event);
  }
}

describe("a slow broker keeps its partitions", () => {
  const canStarve = hasWeir && isRoot && hasTool("taskset") && hasTool("renice");
  testIf(canStarve, "needs dist/weir, root, taskset and renice")(
    "others use all of its processor",
    async () => {
      await using pair = await BrokerPair.start();
      await pair.createTopicOn(SLOW, "t");
      const client = await pair.connect(SLOW);
      const { pid } = pair.getBroker(SLOW);
      await mustRunTool(["taskset", "--all-tasks", "--cpu-list", "--pid", "0", `${pid}`]);
      await mustRunTool(["renice", "--priority", "19", "--pid", `${pid}`]);
      // With its lowest priority, the broker gets 1.5 % of what is left to the two of them.
      const hog = Bun.spawn(["taskset", "--cpu-list", "0", process.execPath, "-e", "for (;;);"]);
      const sent = produceValues(client, "t", 0, ["starved"]);
      await Bun.sleep(TROUBLE_MS);
      hog.kill("SIGKILL");
      expect(await sent).toEqual({ errorCode: 0, baseOffset: 0 });
      await expectNothingMoved(pair);
    },
    300_000,
  );

  testIf(hasWeir && canUseFaultyDisks, hasWeir ? noFaultyDisks : weirMissing)(
    "its disk hangs",
    async () => {
      using folder = new TemporaryFolder("hanging-wal");
      const disk = await FaultyDisk.create(folder.path, WAL_BYTES);
      try {
        await using pair = await BrokerPair.start({ settings: { wal: `file:${disk.path}?size=${WAL_BYTES}` } });
        await pair.createTopicOn(SLOW, "t");
        const client = await pair.connect(SLOW);
        await disk.hold("write");
        const sent = produceValues(client, "t", 0, ["hanging"]);
        await disk.whenHeld("write");
        await Bun.sleep(TROUBLE_MS);
        await expectNothingMoved(pair);
        await disk.release();
        expect(await sent).toEqual({ errorCode: 0, baseOffset: 0 });
        expect((await fetchAll(client, "t", 0)).map(({ value }) => `${value}`)).toEqual(["hanging"]);
        await expectNothingMoved(pair);
      } finally {
        await disk[Symbol.asyncDispose]();
      }
    },
    300_000,
  );
});
