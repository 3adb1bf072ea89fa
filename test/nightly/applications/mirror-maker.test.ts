// Watches: docs/migration.md test/conformance/kafka/applications test/support/kafka-peer
/** docs/migration.md#mirrormaker, from Apache Kafka with tiered storage to Weir, and from Weir to one without. */
import { expect } from "bun:test";
import { hasMirrorMaker, mirror } from "../../conformance/kafka/applications/mirror-maker.ts";
import { noKafkaTools } from "../../conformance/support/clients.ts";
import { testIf } from "../../support/tools.ts";
import { hasWeir, weirMissing } from "../../support/weir-process.ts";

for (const [from, to] of [
  ["kafka", "weir"],
  ["weir", "kafka"],
] as const) {
  testIf(hasWeir && hasMirrorMaker, hasWeir ? noKafkaTools : weirMissing)(
    `MirrorMaker 2 from ${from} to ${to}, set up as in docs/migration.md#mirrormaker, copies records, settings, ACLs and committed offsets without an error, also after a restart`,
    async () => {
      const { found, wanted, errors } = await mirror(from, to);
      expect({ found, errors }).toEqual({ found: [...wanted], errors: [] });
    },
    600_000,
  );
}
