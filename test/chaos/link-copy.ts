/**
 * A link copies from Apache Kafka, on the executable. link-copy/README.md describes the scenarios.
 *
 *   bun test/chaos/link-copy.ts kills [--kafka 4.4] [--rounds 20] [--seed 1] [--mirror]
 *   bun test/chaos/link-copy.ts older [--rounds 2] [--seed 1]
 *   bun test/chaos/link-copy.ts differs [--kafka 4.4]
 */
import { parseArgs } from "node:util";
import { runDiffers } from "./link-copy/differs.ts";
import { NEWEST_RELEASE, OLDER_RELEASES } from "./link-copy/kafka-source.ts";
import { runKills } from "./link-copy/kills.ts";
import { say, withSides } from "./link-copy/sides.ts";

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    kafka: { type: "string", default: NEWEST_RELEASE },
    rounds: { type: "string" },
    seed: { type: "string", default: "1" },
    mirror: { type: "boolean", default: false },
  },
});
const [scenario = ""] = positionals;
if (!["kills", "older", "differs"].includes(scenario)) throw new Error("usage: link-copy.ts kills|older|differs");
const options = { rounds: Number(values.rounds ?? (scenario === "older" ? 2 : 20)), seed: Number(values.seed), hasMirror: values.mirror };

let hasFailed = false;
for (const release of scenario === "older" ? OLDER_RELEASES : [values.kafka]) {
  const findings = await (scenario === "differs"
    ? withSides(release, 1, runDiffers)
    : withSides(release, 3, (sides) => runKills(sides, { ...options, release })));
  for (const finding of findings) console.log(finding);
  say(`${scenario}, Kafka ${release}: ${findings.length === 0 ? "no finding" : `${findings.length} findings`}`);
  hasFailed ||= findings.length > 0;
}
process.exit(hasFailed ? 1 : 0);
