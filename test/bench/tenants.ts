/**
 * What a tenant notices of another that sends ten times its limit. Needs root and Go, and takes under a minute.
 *
 *   bun test/bench/tenants.ts [--rounds 4] [--seconds 4] [--limit 5] [--conns 8] [--records 16] [--rate 2000] [--unlimited]
 *
 * The quiet tenant sends --rate requests of 1 kB a second. The noisy one may send --limit MB/s. It offers ten times that on --conns
 * connections, in batches of --records kB, and ignores throttle times. --unlimited sets no limit, for comparison.
 * Windows without and with the noisy tenant alternate on one broker. The stage is that of `steady.ts`, with an upload every two seconds.
 */
import { parseArgs } from "node:util";
import { STANDARD_AUTHORIZER } from "../../src/config/security/authorizer-settings.ts";
import { SystemProcessor } from "../../src/machine/processor.ts";
import { getFreePorts } from "../support/ports.ts";
import { mustRunTool } from "../support/tools.ts";
import { weirExecutable } from "../support/weir-process.ts";
import { buildRawLoad, holdRawLoad, type RawFlags, rawArguments } from "./raw-load.ts";
import { formatSpread, summarize } from "./statistics.ts";
import { ON_IDLE_CORES, openStage } from "./steady/stage.ts";

const text = (fallback: string) => ({ type: "string", default: fallback }) as const;
const { values } = parseArgs({
  options: {
    ...{ rounds: text("4"), seconds: text("4"), limit: text("5"), conns: text("8"), records: text("16"), rate: text("2000") },
    unlimited: { type: "boolean", default: false },
  },
});
const [seconds, limitBytes] = [Number(values.seconds), Number(values.limit) * 1e6];
const PASSWORD = "a-password";
const TOPIC = { topic: "orders", partitions: 6 };
const MOST_BUSY_PERCENT = 60;

const program = await buildRawLoad();
const processor = new SystemProcessor();
const [operatorAddress, memberAddress] = getFreePorts(2).map((port) => `127.0.0.1:${port}`) as [string, string];
await using stage = await openStage({
  ...{ server: weirExecutable, speed: "standard", isTls: true },
  ...{ isExpress: false, overrides: [], logFile: undefined },
});
await using server = await stage.start({
  listeners: `PLAINTEXT://${operatorAddress},SASL_PLAINTEXT://${memberAddress}`,
  "sasl.enabled.mechanisms": "PLAIN",
  "authorizer.class.name": STANDARD_AUTHORIZER,
  "super.users": "User:ANONYMOUS",
  "upload.interval.ms": "2000",
});

const operate = (line: string, stdin = "") =>
  mustRunTool([weirExecutable, ...line.split(" "), "--bootstrap-server", operatorAddress], { stdin });
const toCommand = (tenant: string, flags: RawFlags): string[] => [
  program,
  ...rawArguments({ addr: memberAddress, login: `${tenant}.app:${PASSWORD}`, ...TOPIC, ...flags }),
];

async function readNoisyBytes(): Promise<number> {
  const metrics = await (await fetch(`http://127.0.0.1:${server.weir!.httpPort}/metrics`)).text();
  return Number(/^weir_tenant_produced_bytes_total\{tenant="noisy"\} (\S+)/m.exec(metrics)![1]);
}

/** p50, p99 and p99.9 in ms, the noisy tenant's MB/s, and how busy the machine was in percent. */
async function measureWindow(isNoisy: boolean): Promise<readonly number[]> {
  await using loads = new AsyncDisposableStack();
  const quiet = loads.use(await holdRawLoad(["nice", "-n", "-10", ...toCommand("quiet", { conns: 4, rate: values.rate, seconds })]));
  const rate = Math.round((10 * limitBytes) / (1_000 * Number(values.records)));
  const flags = { conns: values.conns, records: values.records, rate, seconds: 2 * seconds };
  const noisy = isNoisy ? loads.use(await holdRawLoad([...ON_IDLE_CORES, ...toCommand("noisy", flags)])) : undefined;
  const before = { bytes: await readNoisyBytes(), idleMs: processor.readIdleMs(), atMs: performance.now() };
  // It is killed at the end of the window. The first burst is inside the window.
  const noise = noisy?.run().then(() => Promise.reject(new Error("the noisy load has ended too early")));
  const result = await Promise.race([quiet.run(), ...(noise === undefined ? [] : [noise])]);
  const tookMs = performance.now() - before.atMs;
  const busyPercent = 100 * (1 - (processor.readIdleMs() - before.idleMs) / tookMs / processor.readCores());
  return [result.p50!, result.p99!, result["p99.9"]!, ((await readNoisyBytes()) - before.bytes) / tookMs / 1_000, busyPercent];
}

for (const tenant of ["quiet", "noisy"]) {
  const limit = tenant === "noisy" && !values.unlimited ? ` --produce-rate ${limitBytes}` : "";
  await operate(`tenant create ${tenant} --admin ${tenant}.app${limit}`);
  await operate(`user create ${tenant}.app`, PASSWORD);
  await mustRunTool(toCommand(tenant, { mode: "create" }));
}
await measureWindow(true);

console.log(`| Noisy tenant | p50, ms | p99, ms | p99.9, ms | Its MB/s | Machine busy, % |\n|${"---|".repeat(6)}`);
const rises: number[] = [];
let busyPercent = 0;
for (let round = 0; round < Number(values.rounds); round++) {
  let riseMs = 0;
  for (const isNoisy of round % 2 === 0 ? [false, true] : [true, false]) {
    const figures = await measureWindow(isNoisy);
    console.log(`| ${isNoisy ? "tenfold" : "silent"} | ${figures.map((value) => value.toFixed(1)).join(" | ")} |`);
    riseMs += isNoisy ? figures[1]! : -figures[1]!;
    busyPercent = Math.max(busyPercent, figures[4]!);
  }
  rises.push(riseMs);
}
console.log(`\nThe quiet tenant's p99 rises by ${formatSpread(summarize(rises))} ms. The goal is 3 ms at most.`);
console.log(`The broker has uploaded ${(((await server.weir!.readMetric("weir_store_sent_bytes_total")) ?? 0) / 1e6).toFixed(0)} MB.`);
if (busyPercent > MOST_BUSY_PERCENT)
  console.log(`The machine was over ${MOST_BUSY_PERCENT} % busy, so these times say little about the broker.`);
