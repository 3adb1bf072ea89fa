/** MirrorMaker 2 from one broker to another; `mirror-maker.ts` also runs it from and to Apache Kafka. */
import { expect } from "bun:test";
import { hasMirrorMaker, mirror } from "../conformance/kafka/applications/mirror-maker.ts";
import { noKafkaTools } from "../conformance/support/clients.ts";
import { testIf } from "../support/tools.ts";
import { hasWeir, weirMissing } from "../support/weir-process.ts";

testIf(hasWeir && hasMirrorMaker, hasWeir ? noKafkaTools : weirMissing)(
  "MirrorMaker 2 copies records, settings, ACLs and committed offsets without an error, also after a restart",
  async () => {
    const { found, wanted, errors } = await mirror("weir", "weir");
    expect({ found, errors }).toEqual({ found: [...wanted], errors: [] });
  },
  600_000,
);
