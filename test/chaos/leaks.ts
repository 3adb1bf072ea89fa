/**
 * Calls each Kafka API, each of Weir's own calls and each HTTP route of two brokers, and counts the objects that stay in their heaps.
 *
 *   bun test/chaos/leaks.ts [--calls 2000] [--part 1/4] [WORDS]...
 *
 * WORDS choose the scenes that have them in their titles, which shows what causes a leak. `--part` chooses every fourth scene, for example.
 * The exit code is 1 if something grows with the calls, or if a call fails.
 */
import { parseArgs } from "node:util";
import { findLeaks } from "./leaks/run.ts";

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { calls: { type: "string", default: "2000" }, part: { type: "string", default: "1/1" } },
});
const calls = Number(values.calls);
if (!(Number.isInteger(calls) && calls >= 8)) throw new Error(`--calls is a whole number from 8, not "${values.calls}"`);
const [part = 0, parts = 0] = /^\d+\/\d+$/.test(values.part) ? values.part.split("/").map(Number) : [];
if (!(part >= 1 && part <= parts)) throw new Error(`--part is like 1/4, not "${values.part}"`);

// A turn has a call at each of the two brokers, and two rounds always run.
const turns = Math.ceil(calls / 4);
const findings = await findLeaks({
  rounds: [turns, turns, turns, turns],
  leastRounds: 2,
  isChosen: (title, index) =>
    index % parts === part - 1 && (positionals.length === 0 || positionals.some((words) => title.includes(words))),
  say: (text) => console.log(`${Math.round(performance.now() / 1000)} s: ${text}`),
});
for (const finding of findings) console.log(`FINDING: ${finding}`);
console.log(findings.length === 0 ? "passed" : "failed");
process.exit(findings.length === 0 ? 0 : 1);
