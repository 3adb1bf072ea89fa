// Watches: src/zones/lanes/lane-pipe.ts src/zones/lanes/relay-end.ts src/server/socket-ending.ts
/** librdkafka, which is not idempotent by default, has hundreds of requests in its relay while the leader of some partitions changes. */
import { expect } from "bun:test";
import { waitUntil } from "../../chaos/cluster/stage.ts";
import { Application, librdkafka, PARTITIONS } from "../../chaos/hosts/applications.ts";
import { ALWAYS_PARCELS, ZonedBrokers } from "../../conformance/support/zoned-brokers.ts";
import { testIf } from "../../support/tools.ts";
import { hasWeir, weirMissing } from "../../support/weir-process.ts";

const [RELAY, VICTIM] = [1, 3];
const OWNERS = Array.from({ length: PARTITIONS }, (_, partition) => (partition % 3) + 1);
/** The client sends 1,200 requests a second. The relay keeps each for up to the 500 ms of a parcel. */
const SETTINGS = { ...ALWAYS_PARCELS, wal: "bucket:", "zone.parcel.ms": "500" };
const INTERVAL_MS = 10;

const FAULTS = {
  killed: (cluster: ZonedBrokers) => cluster.get(VICTIM).kill(),
  drained: (cluster: ZonedBrokers) => cluster.get(VICTIM).stop(),
  frozen: async (cluster: ZonedBrokers) => cluster.get(VICTIM).child.kill("SIGSTOP"),
};

const whyNot = hasWeir ? librdkafka.whyNot() : weirMissing;

for (const [name, fault] of Object.entries(FAULTS)) {
  testIf(whyNot === undefined, whyNot ?? "")(
    `a producer with many open requests keeps its order when an owner is ${name}, and doubles nothing at other brokers`,
    async () => {
      await using cluster = await ZonedBrokers.start(["a", "b", "c"], { settings: SETTINGS });
      await cluster.createTopic("orders", OWNERS);
      const options = { title: librdkafka.name, topic: "orders", intervalMs: INTERVAL_MS, args: ["client.id=zone=a"] };
      using application = Application.run(librdkafka, cluster.get(RELAY).bootstrap, { ...options, machine: { wrapper: [] } });
      await application.waitWorking(Date.now());
      const countInParcels = () => cluster.sum([RELAY], "weir_relay_bytes_total", { api: "Produce", way: "parcel" });
      await waitUntil("the requests wait for parcels", async () => (await countInParcels()) > 0);

      await fault(cluster);
      await application.waitWorking(Date.now(), 90_000);
      const { doubled, overtaken } = application.progress.get("consumer")!;
      expect({ overtaken, doubled: doubled.filter((partition) => OWNERS[partition] !== VICTIM) }).toEqual({ overtaken: [], doubled: [] });
      expect(application.errors.filter((error) => error.startsWith("producer"))).toEqual([]);
    },
    150_000,
  );
}
