// Watches: src/bench test/chaos/bench-losses.ts test/chaos/bench/loss-servers.ts
/** `bun test/chaos/bench-losses.ts`, on Weir and on Apache Kafka. The bench waits two minutes for records that cannot be read. */
import { expect } from "bun:test";
import { checkLossCase, listLossCases } from "../../chaos/bench-losses.ts";
import { hasKafkaTools, noKafkaTools } from "../../conformance/support/clients.ts";
import { testIf } from "../../support/tools.ts";
import { hasWeir, weirMissing } from "../../support/weir-process.ts";

for (const kind of ["weir", "kafka"] as const)
  for (const each of listLossCases(kind))
    testIf(hasWeir && (kind === "weir" || hasKafkaTools), hasWeir ? noKafkaTools : weirMissing)(
      `on ${kind}, the bench ${each.fails ? "fails" : "passes"} after ${each.name}`,
      async () => expect(await checkLossCase(kind, each, console.log)).toBeUndefined(),
      400_000,
    );
