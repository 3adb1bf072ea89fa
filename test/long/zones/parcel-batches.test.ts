/** Java's producer in zone b writes through parcels to the owner in zone a. */
import { expect } from "bun:test";
import { runTools } from "../../conformance/kafka/admin/kafka-tools/session.ts";
import { hasKafkaTools, noKafkaTools } from "../../conformance/support/clients.ts";
import { ALWAYS_PARCELS, ZonedBrokers } from "../../conformance/support/zoned-brokers.ts";
import { readSection } from "../../support/manual.ts";
import { testIf } from "../../support/tools.ts";
import { hasWeir, weirMissing } from "../../support/weir-process.ts";

const [OWNER, RELAY] = [1, 2];
const TOPIC = "orders";

testIf(hasWeir && hasKafkaTools, hasWeir ? noKafkaTools : weirMissing)(
  "small batches need a parcel for each five, and those of the documented batch.size do not",
  async () => {
    const documented = /batch\.size=(\d+)/.exec(readSection("cost.md", "## Parcels"))?.[1];
    await using cluster = await ZonedBrokers.start(["a", "b"], { settings: { "zone.subnets": "b=127.0.0.0/8", ...ALWAYS_PARCELS } });
    await cluster.createTopic(TOPIC, [OWNER]);
    const countParcels = async (batchSize: number): Promise<number> => {
      const before = await cluster.sum([RELAY], "weir_parcels_total");
      // Batches are sent when they are full, however slow the producer is.
      const settings = `--command-property batch.size=${batchSize} linger.ms=60000`;
      const invocation = `producer-perf-test @ --topic ${TOPIC} --num-records 1600 --record-size 1000 --throughput -1 ${settings}`;
      expect(Object.values(await runTools([invocation], cluster.get(OWNER).kafkaPort))[0]).toContain("1600 records sent");
      return (await cluster.sum([RELAY], "weir_parcels_total")) - before;
    };
    // 100 batches, of which at most five are in flight. A slow machine may send a few past the bucket.
    expect(await countParcels(16_384)).toBeGreaterThan(10);
    expect(await countParcels(Number(documented))).toBeLessThan(5);
  },
  300_000,
);
