// Watches: src/link/source test/chaos/link-copy
/** Two rounds of `bun test/chaos/link-copy.ts kills`. */
import { expect } from "bun:test";
import { hasLoadClients, noLoadClients } from "../../chaos/cluster/load-clients.ts";
import { NEWEST_RELEASE } from "../../chaos/link-copy/kafka-source.ts";
import { runKills } from "../../chaos/link-copy/kills.ts";
import { withSides } from "../../chaos/link-copy/sides.ts";
import { whyNoKafkaPeer } from "../../support/installed-tools.ts";
import { testIf } from "../../support/tools.ts";

const whyNot = whyNoKafkaPeer() ?? (hasLoadClients ? undefined : noLoadClients);

testIf(whyNot === undefined, whyNot ?? "")(
  "a link copies every acknowledged record while brokers of Kafka and of Weir are killed",
  async () => {
    const options = { release: NEWEST_RELEASE, rounds: 2, seed: 1, hasMirror: false };
    expect(await withSides(NEWEST_RELEASE, 3, (sides) => runKills(sides, options))).toEqual([]);
  },
  900_000,
);
