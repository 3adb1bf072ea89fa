/**
 * Counts the GETs with which a consumer replays slow partitions from unmerged uploads, on a simulated broker with empty caches.
 *
 *   bun test/bench/slow-replay.ts [--uploads 100,400,1600] [--partitions 120] [--cache 16MiB] [--uneven] [--max-gets 30000]
 *
 * Each upload has a record of 300 bytes for each partition. With `--uneven`, the partitions have one in each, to one in each tenth upload.
 * A broker with 1,000 partitions and 2 GiB of memory has as much cache for each. A GET takes 20 ms.
 * The replay is cut off after `--max-gets`.
 */
import { parseArgs } from "node:util";
import { SlowTopic, watchReads } from "../unit/storage/slow-topic.ts";
import { AgingBroker } from "./storage-cost/aging-broker.ts";

const { values } = parseArgs({
  options: {
    uploads: { type: "string", default: "100,400,1600" },
    partitions: { type: "string", default: "120" },
    cache: { type: "string", default: "16MiB" },
    uneven: { type: "boolean", default: false },
    "max-gets": { type: "string", default: "30000" },
  },
});
const settings = [`num.partitions=${values.partitions}`, `block.cache.bytes=${values.cache}`, "merge.interval.ms=-1"];

await AgingBroker.run(settings, async (broker) => {
  await broker.createTopic("slow");
  const topic = new SlowTopic(broker, Number(values.partitions), (partition) => (values.uneven ? 1 + (partition % 10) : 1));
  const seen = watchReads(broker, 20);
  for (const uploads of values.uploads.split(",").map(Number)) {
    await topic.write(uploads - topic.rounds);
    for (const rotates of [true, false]) {
      await broker.restart(settings);
      await topic.sendLast();
      Object.assign(seen, { gets: 0, bytes: 0 });
      const beganMs = broker.clock.monotonicMs();
      const { share, fetches } = await topic.replay({ rotates, mustStop: () => seen.gets > Number(values["max-gets"]) });
      const seconds = ((broker.clock.monotonicMs() - beganMs) / 1000).toFixed(1);
      const figures = `${seen.gets} GETs, ${Math.round(seen.bytes / 1e6)} MB, ${fetches} fetches, ${seconds} s`;
      console.log(`${uploads} uploads, ${rotates ? "rotating" : "fixed"} order: ${Math.floor(100 * share)} % with ${figures}`);
    }
  }
});
