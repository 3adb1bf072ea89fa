// Watches: docs/migration.md test/conformance/kafka/applications test/support/kafka-peer
/** docs/migration.md#mirrormaker, from Apache Kafka to Weir. `mirror-maker.ts` also runs the other directions. */
import { expect } from "bun:test";
import { hasMirrorMaker, mirror } from "../../conformance/kafka/applications/mirror-maker.ts";
import { noKafkaTools } from "../../conformance/support/clients.ts";
import { testIf } from "../../support/tools.ts";
import { hasWeir, weirMissing } from "../../support/weir-process.ts";

testIf(hasWeir && hasMirrorMaker, hasWeir ? noKafkaTools : weirMissing)(
  "MirrorMaker 2, set up as in docs/migration.md#mirrormaker, copies records, settings, ACLs and committed offsets without an error, also after a restart",
  async () => {
    const { found, wanted, errors } = await mirror("kafka", "weir");
    expect({ found, errors }).toEqual({ found: [...wanted], errors: [] });
  },
  600_000,
);
