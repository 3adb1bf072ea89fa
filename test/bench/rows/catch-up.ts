/**
 * Rows in which one light consumer reads a partition of batches of 1 MB from its start. Kafka reads from the page cache. For Weir, later writes have
 * pushed the records out of its ring, or out of its WAL too. The bytes read from disk and bucket show where the records came from.
 */
import { isFloor, RING_BYTES } from "../light/light-bench.ts";
import { alternate, type Row } from "../row.ts";
import { WEIR_WAL_LAP_BYTES, WeirServer } from "../servers.ts";

/** More than twice the block cache. With a ring's worth of later writes, it still fits into the WAL. */
const TOPIC_BYTES = 320e6;

function catchUpRow(id: string, title: string, laterBytes: number): Row {
  return {
    id,
    title,
    set: "catch-up",
    needsLoadProgram: false,
    isLight: true,
    figures: ["megabytesPerSecond", "cpuSecondsPerGigabyte", "diskReadShare", "storeReadShare", "loadCores", "otherCores"],
    comparisons: [
      { figure: "megabytesPerSecond", kind: "ratio", to: "kafka-as-shipped", target: { atLeast: 1 } },
      { figure: "cpuSecondsPerGigabyte", kind: "ratio", to: "kafka-as-shipped" },
      { figure: "megabytesPerSecond", kind: "ratio", of: "weir-plain", to: "kafka-as-shipped" },
      { figure: "megabytesPerSecond", kind: "ratio", to: "weir-other" },
    ],
    async measure({ light, options, newTopic }, record) {
      const servers = await light.servers(light.chosen.filter((name) => !isFloor(name)));
      const topic = { topic: newTopic(), partitions: 1 };
      for (const server of servers) {
        await light.fill(server, TOPIC_BYTES, topic);
        if (server instanceof WeirServer) await light.fill(server, laterBytes);
      }
      const load = { ...topic, mode: "catch-up" };
      await light.rehearse(servers.map((server) => [server, load]));
      await alternate(options.pairs, servers, async (server, pair) => {
        record({ participant: server.name, pair, ...(await light.measure(server, load)) });
      });
    },
  };
}

export const catchUpRows: readonly Row[] = [
  catchUpRow("catch-up-wal", "catch-up, Weir from its WAL", RING_BYTES),
  catchUpRow("catch-up-objects", "catch-up, Weir from objects", WEIR_WAL_LAP_BYTES),
];
