/** Log compaction keeps the records that Apache Kafka's cleaner keeps; `bun test/conformance/kafka/compaction.ts` is the long run. */
import { expect } from "bun:test";
import { CompactionComparison } from "../../conformance/kafka/compaction.ts";
import { missingPeer } from "../../conformance/kafka/differential/peers.ts";
import { testIf } from "../../support/tools.ts";
import { hasAddon } from "../../unit/protocol/block-codecs.ts";

const missing = missingPeer() ?? (hasAddon ? undefined : "the addon is not built");

testIf(missing === undefined, missing ?? "")(
  "the same log keeps the same records at the same offsets as at Apache Kafka",
  async () => {
    const comparison = await CompactionComparison.start();
    try {
      const { differences, summary } = await comparison.compare(1, 120);
      console.log(summary);
      if (differences.length > 0) console.log(comparison.weirLog.slice(-4000));
      expect(differences).toEqual([]);
    } finally {
      await comparison.stop();
    }
  },
  300_000,
);
