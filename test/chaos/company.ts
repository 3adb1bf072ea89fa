/**
 * A company's cluster: three hosts with `auto:` and TLS under many slow applications and an exporter. Needs root, Go and Kafka's tools.
 *
 *   bun test/chaos/company.ts [STEP...] [--applications 1000] [--pace 40] [--set KEY=VALUE]...
 *
 * describe   Kafka's `kafka-topics.sh --describe` lists all topics.
 * restart    All brokers are restarted, one after the other.
 * kill       The broker with the most connections is killed, and returns when all applications work again.
 * crash      The same, but its machine goes silent.
 *
 * The default steps are `describe describe describe restart kill`. Each application has ten topics, a group, a transactional producer and
 * at least six connections. `--pace` is the seconds between two of its transactions.
 *
 * The exit code is 1 if a healthy broker is suspected, a group loses its member, a transaction fails for good, an aborted record is read,
 * or an acknowledged record or offset is lost. Times are printed, and are never a finding.
 */
import { parseArgs } from "node:util";
import { runCompany, STEPS, type StepName, whyNoCompany } from "./company/run.ts";

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    applications: { type: "string", default: "1000" },
    pace: { type: "string", default: "40" },
    set: { type: "string", multiple: true, default: [] },
  },
});

const whyNot = whyNoCompany();
if (whyNot !== undefined) throw new Error(whyNot);
const steps = positionals.length > 0 ? positionals : ["describe", "describe", "describe", "restart", "kill"];
if (!steps.every((name): name is StepName => Object.hasOwn(STEPS, name))) throw new Error(`the steps are ${Object.keys(STEPS).join(", ")}`);
const findings = await runCompany(steps, {
  applications: Number(values.applications),
  paceSeconds: Number(values.pace),
  settings: Object.fromEntries(values.set.map((pair) => pair.split(/=(.*)/, 2))),
  say: (line) => console.log(line),
});
for (const finding of findings) console.log(`FINDING: ${finding}`);
if (findings.length === 0) console.log("nothing was found");
process.exit(findings.length === 0 ? 0 : 1);
