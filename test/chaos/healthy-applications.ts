/**
 * The applications of `applications/healthy.ts` and Kafka Connect work at three brokers, which must find nothing about them. Needs Kafka's
 * jars and the Python clients.
 *
 *   bun test/chaos/healthy-applications.ts [--executable FILE] [--minutes 15]
 *
 * After a tenth of the time, the brokers get a rolling restart. Each application is redeployed, instance by instance, after half of the
 * time. The sinks that commit every ten minutes wait until four fifths, so that their offsets stand still for long. A short run takes
 * longer than `--minutes`, because it leaves out no step.
 *
 * The exit code is 1 if there is a finding other than those of `isAllowedFinding`, or if an application makes no progress after a step.
 * Errors of applications are only printed.
 */
import { resolve } from "node:path";
import { parseArgs } from "node:util";
import { listProblems } from "../../src/client/admin/clients/add-applications.ts";
import { readApplications } from "../../src/client/admin/clients/read-applications.ts";
import { readFindings } from "../../src/client/admin/findings/read-findings.ts";
import { hasMirrorMaker } from "../conformance/kafka/applications/mirror-maker.ts";
import { noKafkaTools } from "../conformance/support/clients.ts";
import { weirExecutable } from "../support/weir-process.ts";
import { SeededRandom } from "../unit/support/seeded-random.ts";
import { type Application, buildApplications, type Instance, whyNoApplications } from "./applications/application.ts";
import { buildSinkConnector, ConnectPipeline } from "./applications/connect-pipeline.ts";
import { DEPLOYMENTS, type Deployment, PARTITIONS, QUIET_TOPIC, TOPICS } from "./applications/healthy.ts";
import { NODE_IDS, Stage } from "./applications/stage.ts";

const random = new SeededRandom(1);

const POLL_MS = 5_000;
const JOB_EVERY_MS = 60_000;
const BETWEEN_BROKERS_MS = 15_000;
const BETWEEN_INSTANCES_MS = 10_000;
const PROGRESS_WITHIN_MS = 180_000;

export interface HealthyOptions {
  readonly executable: string;
  readonly minutes: number;
  readonly say: (line: string) => void;
}

export function whyNoHealthyApplications(): string | undefined {
  return whyNoApplications() ?? (hasMirrorMaker ? undefined : noKafkaTools);
}

/** The running instances of a deployment. */
class Service {
  readonly name: string;
  readonly isIdle: boolean;
  readonly commitsSeldom: boolean;
  readonly #stage: Stage;
  readonly #deployment: Deployment;
  readonly #application: Application;
  readonly #instances: Instance[] = [];

  constructor(stage: Stage, deployment: Deployment) {
    const { name, library, behaviour, settings, isIdle = false } = deployment;
    this.name = name;
    this.isIdle = isIdle;
    this.commitsSeldom = behaviour.commitMs !== undefined;
    this.#stage = stage;
    this.#deployment = deployment;
    this.#application = stage.define(library, name, behaviour, settings);
  }

  get progress(): number {
    return this.#application.count("read") + this.#application.count("wrote");
  }

  start(): void {
    const { isJob, instances = 1 } = this.#deployment;
    if (isJob) this.#stage.repeat(0, () => Promise.all([this.#startInstance(0).ended, this.#stage.pause(JOB_EVERY_MS)]));
    else for (let index = 0; index < instances; index++) this.#instances.push(this.#startInstance(index));
  }

  async redeploy(): Promise<void> {
    for (const [index, instance] of this.#instances.entries()) {
      await instance.stop();
      if (!(await this.#stage.pause(2_000))) return;
      this.#instances[index] = this.#startInstance(index);
      await this.#stage.pause(BETWEEN_INSTANCES_MS);
    }
  }

  #startInstance(index: number): Instance {
    const { name, library, behaviour, clientIds, isStatic, isKilled, isJob } = this.#deployment;
    const numbered = `${name}-${index}`;
    const ids = { numbered, pod: `${name}-7d9f8b6c5-${random.nextFloat().toString(36).slice(2, 7)}`, same: name };
    const settings = {
      ...(clientIds !== "none" && { "client.id": ids[clientIds ?? "same"] }),
      ...(isStatic && { "group.instance.id": numbered }),
      ...(behaviour.role === "streams" && { "state.dir": `${this.#stage.folder.path}/${numbered}` }),
    };
    const own = isKilled && this.#stage.spawn(library);
    const instance = this.#application.start(settings, own);
    let mayEnd = isJob === true;
    void instance.ended.then(() => mayEnd || this.#stage.failures.push(`an instance has ended by itself: ${this.describe()}`));
    const stop = () => {
      mayEnd = true;
      return own?.program.kill() ?? instance.stop();
    };
    return { ended: instance.ended, stop };
  }

  describe(): string {
    return this.#application.describe();
  }
}

type Workload = Service | ConnectPipeline;

async function expectProgress(stage: Stage, workloads: readonly Workload[], step: string, say: (line: string) => void): Promise<void> {
  const before = workloads.map(({ isIdle, progress }) => (isIdle ? 0 : progress));
  const listStill = () => workloads.filter(({ progress }, index) => progress <= before[index]!);
  await stage.waitUntil(() => listStill().length === 0, PROGRESS_WITHIN_MS);
  stage.failures.push(...listStill().map(({ name }) => `${name} has made no progress after ${step}`));
  say(`${stage.time} ${workloads.length - listStill().length} of ${workloads.length} applications work after ${step}`);
}

/** Prints each finding and each error once. */
function watch(stage: Stage, say: (line: string) => void): void {
  const printed = new Set<string>();
  const isNew = (...key: unknown[]): boolean => printed.size < printed.add(JSON.stringify(key)).size;
  const look = async (): Promise<void> => {
    for (const { code, group, topic, transactionalId, applications, message, remedy } of await readFindings(stage.kafka)) {
      const names = applications.map(({ clientId }) => clientId);
      if (!isNew(code, group, topic, transactionalId, names)) continue;
      const text = `${stage.time} finding ${code} [${names.join(", ")}]: ${message}`;
      say(`${text} ${remedy}`);
      // That finding is about a broker that restarts.
      if (code !== "findings-partial") stage.failures.push(text);
    }
    for (const application of (await readApplications(stage.kafka, { isFailing: true }, POLL_MS)).applications) {
      for (const { error, api, reason } of listProblems(application)) {
        if (isNew(application.id, error, api)) say(`${stage.time} error ${error} in ${api} [${application.clientId}]: ${reason}`);
      }
    }
  };
  let failedLooks = 0;
  stage.repeat(POLL_MS, async () => {
    try {
      await look();
      failedLooks = 0;
    } catch (error) {
      if (++failedLooks > NODE_IDS.length) throw error;
    }
  });
}

async function restartBrokers(stage: Stage, say: (line: string) => void): Promise<void> {
  for (const nodeId of NODE_IDS) {
    if (!(await stage.pause(0))) return;
    say(`${stage.time} restarting broker ${nodeId}`);
    const code = await stage.brokers.get(nodeId).stop(60_000);
    if (code !== 0) stage.failures.push(`broker ${nodeId} ended with ${code}`);
    await stage.startBroker(nodeId);
    await stage.pause(BETWEEN_BROKERS_MS);
  }
}

/** Returns the failures. */
export async function runHealthyApplications({ executable, minutes, say }: HealthyOptions): Promise<string[]> {
  await buildApplications();
  await buildSinkConnector();
  await using stage = new Stage(executable);
  await stage.start();
  say(`bootstrap ${stage.bootstrap}`);
  for (const topic of TOPICS) await stage.createTopic(topic, PARTITIONS);
  await stage.write(QUIET_TOPIC, [0, 1, 2], ["{}", "{}", "{}"]);
  const services = DEPLOYMENTS.map((deployment) => new Service(stage, deployment));
  await using connect = new ConnectPipeline(stage);
  const workloads = [...services, connect];
  const waitForShare = (share: number) => stage.pause(share * minutes * 60_000 - stage.elapsedMs);

  watch(stage, say);
  for (const service of services) service.start();
  await connect.start();
  await expectProgress(stage, workloads, "the start", say);

  await waitForShare(0.1);
  await restartBrokers(stage, say);
  await expectProgress(stage, workloads, "the rolling restart", say);

  await waitForShare(0.5);
  say(`${stage.time} redeploying the applications`);
  const redeploy = async (workload: Workload): Promise<void> => {
    if (workload instanceof Service && workload.commitsSeldom) await waitForShare(0.8);
    await workload.redeploy();
  };
  await Promise.all(workloads.map(redeploy));
  await waitForShare(1);
  await expectProgress(stage, workloads, "the redeployment", say);
  if (!(await stage.pause(POLL_MS))) stage.failures.push("the run was interrupted");

  const failures = [...stage.failures];
  say(["", ...workloads.map((each) => each.describe()), "", ...failures.map((failure) => `FAILED: ${failure}`)].join("\n"));
  say(`${workloads.length} applications, ${failures.length} failures after ${stage.time}`);
  return failures;
}

if (import.meta.main) {
  const { values } = parseArgs({
    options: { executable: { type: "string", default: weirExecutable }, minutes: { type: "string", default: "15" } },
  });
  const minutes = Number(values.minutes);
  if (!(minutes > 0)) throw new Error(`--minutes needs a positive number, not "${values.minutes}"`);
  const whyNot = whyNoHealthyApplications();
  if (whyNot !== undefined) throw new Error(whyNot);
  const failures = await runHealthyApplications({ executable: resolve(values.executable), minutes, say: console.log });
  process.exit(failures.length === 0 ? 0 : 1);
}
