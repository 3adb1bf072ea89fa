/**
 * Runs `weir bench` on three brokers with `auto:`, whose credentials last one minute. In each round, the stand-in for STS fails for 20 s,
 * hangs for 20 s, and revokes its sessions. A round takes about 75 s.
 *
 *   bun test/chaos/credentials.ts [--minutes 15] [--rate 100]
 *
 * The brokers share a machine, so `auto:` puts their replicas into the zone buckets.
 * The exit code is 1 if a record is lost, a client waits longer than 5 s, or a failure is not named by its cause.
 */
import { join } from "node:path";
import { parseArgs } from "node:util";
import { BenchProcess, summarize } from "../support/bench-process.ts";
import { AwsSts, stsRefusal } from "../support/clouds/aws-sts.ts";
import { FakeS3, xml } from "../support/fake-s3.ts";
import { askUntil, LocalBrokers } from "../support/local-brokers.ts";
import { getFreePorts } from "../support/ports.ts";
import { TemporaryFolder } from "../support/temporary.ts";
import { weirExecutable } from "../support/weir-process.ts";

const IDS = [1, 2, 3];
const FAULT_MS = 20_000;
const CALM_MS = 10_000;
const LONGEST_WAIT_MS = 5_000;
/** No request may fail, so no line may have one of the bucket's codes. */
const BLAMES_BUCKET = /code=store-(?!credentials-(?:unavailable|timeout)\b)/;

export interface CredentialsOptions {
  /** At least one round is run. */
  readonly minutes: number;
  readonly rate: number;
  /** A longer wait of a client is a finding. */
  readonly longestWaitMs: number;
  say(line: string): void;
}

function serveBucket(stack: AsyncDisposableStack, sts: AwsSts, name: string): string {
  const s3 = stack.use(new FakeS3());
  s3.intercept = (request) => {
    const deleted = s3.bulkDeletes.flat();
    // The stand-in would otherwise keep the body of every request.
    s3.requests.length = 0;
    const answer = sts.judge(request);
    if (answer !== undefined || deleted.length === 0) return answer;
    // By itself the stand-in demands Content-MD5 here, which a directory bucket is not sent.
    for (const key of deleted) s3.objects.delete(key);
    return xml(200, "<DeleteResult></DeleteResult>");
  };
  return `s3://${name}/weir?region=eu-central-1&endpoint=${s3.endpoint}&pathStyle=true`;
}

/** Runs one round of faults, and returns what the brokers have failed to report. */
async function causeFaults(sts: AwsSts, cluster: LocalBrokers): Promise<string[]> {
  const findings: string[] = [];
  const faults = {
    "store-credentials-unavailable": () => stsRefusal(503, "ServiceUnavailable"),
    "store-credentials-timeout": () => new Promise<Response>(() => {}),
  };
  for (const [code, fault] of Object.entries(faults)) {
    // The fault begins 10 s after a renewal, so that the next one, which is due after 15 s, meets it for long enough to be reported.
    sts.revoke();
    await Bun.sleep(CALM_MS);
    const known = IDS.map((id) => cluster.get(id).log().length);
    const hasLogged = (id: number, pattern: RegExp): boolean =>
      pattern.test(
        cluster
          .get(id)
          .log()
          .slice(known[id - 1]),
      );
    sts.intercept = fault;
    await Bun.sleep(FAULT_MS);
    sts.intercept = () => undefined;
    const warned = IDS.filter((id) => hasLogged(id, new RegExp(`credentials\\.renewal-failed.*expire in.*STS.*code=${code}`)));
    if (warned.length < IDS.length) findings.push(`only the brokers [${warned}] have warned of ${code}`);
    const readFailing = () => Promise.all(IDS.map((id) => cluster.get(id).readMetric("weir_credentials_renewal_failing")));
    await askUntil(readFailing, (values) => values.every((value) => value === 0));
    await Bun.sleep(CALM_MS / 2);
  }
  return findings;
}

/** Resolves with what was wrong. */
export async function runCredentialFaults({ minutes, rate, longestWaitMs, say }: CredentialsOptions): Promise<string[]> {
  await using stack = new AsyncDisposableStack();
  const folder = stack.use(new TemporaryFolder("credentials")).path;
  const sts = stack.use(new AwsSts());
  sts.lifetimeMs = 60_000;
  const zones = IDS.map((id) => `zone-${id}=${serveBucket(stack, sts, `weir--euc1-az${id}--x-s3`)}`);
  const shared = { "object.store": serveBucket(stack, sts, "cluster"), "zone.buckets": zones.join(","), cloud: "none" };
  const cluster = stack.use(new LocalBrokers());
  for (const id of IDS) {
    const own = { wal: `mirror:file:${join(folder, `wal-${id}`)}?size=256MiB,auto:`, "peer.listener": `127.0.0.1:${getFreePorts(1)[0]}` };
    await cluster.add(id, { ...shared, ...own }, weirExecutable, sts.environment);
  }
  const load = ["--duration", "2d", "--rate", `${rate}`, "--partitions", "6"];
  const bench = stack.use(new BenchProcess(IDS.map((id) => cluster.get(id).bootstrap).join(","), load));
  await bench.awaitLoad();
  const findings: string[] = [];
  const endMs = performance.now() + 60_000 * minutes;
  for (let round = 1; round === 1 || (performance.now() < endMs && !bench.hasExited); round++) {
    findings.push(...(await causeFaults(sts, cluster)));
    say(`round ${round}: ${sts.requestCount} requests to STS so far, ${findings.length} findings`);
  }
  await bench.interrupt();
  const end = await bench.ended;
  if (end.exitCode !== 0 || end.result === undefined) return [...findings, `the bench did not pass: ${JSON.stringify(summarize(end))}`];
  const { records, acknowledgementMs, deliveryMs, errors, stalls } = end.result;
  const waitMs = Math.max(acknowledgementMs?.max ?? Number.POSITIVE_INFINITY, deliveryMs?.max ?? Number.POSITIVE_INFINITY);
  say(`${JSON.stringify(records)}, longest wait ${waitMs} ms, retried errors: [${errors.map(({ code, count }) => `${code} ${count}`)}]`);
  for (const stall of stalls) say(`stall: ${JSON.stringify(stall)}`);
  if (waitMs > longestWaitMs) findings.push(`a client has waited ${waitMs} ms`);
  for (const id of IDS) {
    const lines = cluster.get(id).log().split("\n");
    say(`broker ${id}: ${lines.filter((line) => line.includes("wal.side-changed")).length} changes of its WAL replica`);
    findings.push(...lines.filter((line) => BLAMES_BUCKET.test(line)).map((line) => `broker ${id} blames the bucket: ${line}`));
  }
  return findings;
}

if (import.meta.main) {
  const text = (fallback: string) => ({ type: "string", default: fallback }) as const;
  const { values } = parseArgs({ options: { minutes: text("15"), rate: text("100") } });
  const load = { minutes: Number(values.minutes), rate: Number(values.rate) };
  const findings = await runCredentialFaults({ ...load, longestWaitMs: LONGEST_WAIT_MS, say: console.log });
  for (const finding of findings) console.log(`FINDING: ${finding}`);
  process.exit(findings.length === 0 ? 0 : 1);
}
