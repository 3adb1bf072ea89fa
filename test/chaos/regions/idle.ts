/** What idle partitions cost without a link and with one. Each partition has records. */
import type { Figures } from "./figures.ts";
import { Client } from "./programs.ts";
import type { Region } from "./region.ts";

const TOPIC = "orders";
/** Until the records are uploaded, and the runtime has compiled and collected. */
const SETTLE_MS = 40_000;

export interface IdleOptions {
  readonly rounds: number;
  readonly seconds: number;
  readonly partitions: number;
}

export async function measureIdle(
  east: Region,
  west: Region,
  { rounds, seconds, partitions }: IdleOptions,
  figures: Figures,
): Promise<void> {
  async function measure(title: string): Promise<void> {
    await Bun.sleep(SETTLE_MS);
    for (let round = 0; round < rounds; round++) {
      await figures.add(title, async () => {
        const before = [east.readCpuSeconds(), west.readCpuSeconds()] as const;
        await Bun.sleep(1000 * seconds);
        return {
          eastCorePercent: (100 * (east.readCpuSeconds() - before[0])) / seconds,
          westCorePercent: (100 * (west.readCpuSeconds() - before[1])) / seconds,
        };
      });
    }
  }

  await east.createTopic(TOPIC, partitions);
  await using producer = new Client("produce", { bootstrap: east.bootstrap, topic: TOPIC, partitions });
  await producer.awaitPartitions(partitions);
  await producer.stop();
  await measure("idle, before the link");
  await west.run(`link create east --from ${east.farBootstrap}`);
  await west.run("link status east --wait");
  await measure("idle, linked");
  await west.run("link verify east");
}
