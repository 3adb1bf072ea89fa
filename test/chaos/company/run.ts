/** The steps of `../company.ts`. */
import { join } from "node:path";
import { whyNoKafkaPeer } from "../../support/installed-tools.ts";
import { mustRunTool, repositoryRoot } from "../../support/tools.ts";
import { hasLoadClients, noLoadClients } from "../cluster/load-clients.ts";
import { waitUntil } from "../cluster/stage.ts";
import type { Host } from "../hosts/host.ts";
import { whyNoHosts } from "../hosts/hosts.ts";
import { listAccusations } from "./broker-logs.ts";
import { buildCompanyClients } from "./clients.ts";
import { type CompanyOptions, CompanyStage, PATIENCE, TOOL_SETTINGS, TOPICS_EACH } from "./stage.ts";

const KAFKA_TOOL = join(repositoryRoot, "test", "support", "kafka-peer", "kafka-tool.sh");
const CONNECTIONS_EACH = 6;

export const STEPS = { describe, restart, kill, crash } as const;
export type StepName = keyof typeof STEPS;

export function whyNoCompany(): string | undefined {
  return whyNoHosts() ?? (hasLoadClients ? whyNoKafkaPeer() : noLoadClients);
}

/** Resolves with the findings. */
export async function runCompany(steps: readonly StepName[], options: CompanyOptions): Promise<readonly string[]> {
  await buildCompanyClients();
  await using stage = await CompanyStage.create(options);
  const { findings, hosts, clients } = stage;
  try {
    await start(stage);
    for (const name of steps) await STEPS[name](stage);
    await stage.step("a new consumer reads everything", async () => {
      const { verified } = await clients.tell("verify");
      options.say(`  ${verified} acknowledged records are stored once`);
      if (verified === 0) findings.push("no record was verified");
    });
  } catch (error) {
    findings.push(String(error));
  }
  options.say(`the logs are in ${hosts.keepLogs("company")}`);
  for (const { name, exitCodes } of hosts.all)
    if (exitCodes.some((code) => code !== 0)) findings.push(`the brokers of ${name} have ended with the exit codes ${exitCodes}`);
  return [...findings, ...(await clients.tell("figures")).findings];
}

async function start(stage: CompanyStage): Promise<void> {
  const { hosts, clients } = stage;
  const { applications } = stage.options;
  await stage.step(`${applications * TOPICS_EACH} topics are created, and ${applications} applications start`, async () => {
    await Promise.all(hosts.all.map((host) => stage.startBroker(host)));
    await waitUntil("every WAL has a replica", () => hosts.hasHolders(), PATIENCE);
    await clients.tell("create");
    await clients.tell("start");
    const wanted = CONNECTIONS_EACH * applications;
    const areConnected = async (): Promise<boolean> => (await stage.countConnections()).reduce((sum, count) => sum + count) >= wanted;
    await waitUntil(`the brokers have ${wanted} connections`, areConnected, PATIENCE);
    await stage.awaitApplications(["heartbeat"]);
  });
}

function describe(stage: CompanyStage): Promise<void> {
  return stage.step("kafka-topics.sh --describe", async () => {
    const args = ["--describe", "--bootstrap-server", stage.bootstrap, "--command-config", TOOL_SETTINGS];
    const output = await mustRunTool([...stage.hosts.clients.wrapper, KAFKA_TOOL, "topics", ...args], { timeoutMs: PATIENCE.limitMs });
    const count = output.match(/^Topic: application-/gm)?.length ?? 0;
    if (count !== stage.options.applications * TOPICS_EACH) stage.findings.push(`kafka-topics.sh has described ${count} topics`);
  });
}

/** The next broker stops when the last one is ready, and every member has reached a broker since. */
function restart(stage: CompanyStage): Promise<void> {
  return stage.step("a rolling restart", async () => {
    for (const host of stage.hosts.all) {
      const [stopped, ready] = [await time(() => host.stop()), await time(() => stage.startBroker(host))];
      stage.options.say(`  broker ${host.member} stopped in ${stopped}, and was ready in ${ready}`);
      await stage.awaitApplications(["heartbeat"]);
    }
  });
}

function kill(stage: CompanyStage): Promise<void> {
  return fail(stage, "is killed", (host) => host.kill());
}

function crash(stage: CompanyStage): Promise<void> {
  return fail(stage, "goes silent with its machine", (host) => host.crash());
}

/** The broker with the most connections fails. It returns when all applications work without it. */
async function fail(stage: CompanyStage, how: string, strike: (host: Host) => Promise<void>): Promise<void> {
  const { hosts } = stage;
  const connections = await stage.countConnections();
  const victim = hosts.all[connections.indexOf(Math.max(...connections))]!;
  const work = async (): Promise<void> => {
    await strike(victim);
    stage.options.say(`  every application has worked again after ${await time(() => stage.awaitApplications())}`);
    // This also proves that the search for needless suspicions can read the logs.
    if (hosts.all.every((host) => listAccusations(stage.readLog(host), victim.member).length === 0))
      stage.findings.push(`nobody has suspected broker ${victim.member}`);
    if (victim.state === "off") await victim.boot();
    await stage.startBroker(victim);
  };
  await stage.step(`broker ${victim.member} ${how}`, work, victim);
}

async function time(work: () => Promise<unknown>): Promise<string> {
  const startMs = performance.now();
  await work();
  return `${((performance.now() - startMs) / 1000).toFixed(1)} s`;
}
