/** The steps of the ordinary cluster in which applications with Java's and librdkafka's defaults meet a fault in another zone. */
import { Application, java, type Library, librdkafka, PARTITIONS } from "../hosts/applications.ts";
import { type Host, KAFKA_PORT } from "../hosts/host.ts";
import { ZONES } from "../hosts/hosts.ts";
import { findNodeId, JAVA_LOGIN, type OrdinaryCluster, OWN_LOGIN } from "./cluster.ts";

const FREEZE_MS = 8_000;
let startedCount = 0;

interface Plan {
  readonly library: Library;
  readonly zone: string;
  /** It begins without relays, and so keeps an idle connection to each broker. */
  readonly knowsAll?: boolean;
  readonly args?: readonly string[];
}

const findVictim = ({ hosts }: OrdinaryCluster): Host => hosts.present.find(({ zone }) => zone === ZONES[2])!;

/** Each broker leads a third of the application's topic. */
async function start(cluster: OrdinaryCluster, plan: Plan, intervalMs: number): Promise<Application> {
  const { library, zone, knowsAll = false, args = [] } = plan;
  const topic = `application-${startedCount++}`;
  await library.build?.();
  await cluster.weir("topic", "create", topic, "--partitions", `${PARTITIONS}`, ...(knowsAll ? ["--config", "weir.zone.relay=none"] : []));
  await spread(cluster, topic, Number(knowsAll));
  const options = { title: library.name, topic, intervalMs, machine: cluster.hosts.clientsIn(zone) };
  const login = library === java ? JAVA_LOGIN : OWN_LOGIN;
  const application = Application.run(library, cluster.hosts.present.map(({ address }) => `${address}:${KAFKA_PORT}`).join(), {
    ...options,
    args: [...login, ...args],
  });
  if (!knowsAll) return application;
  await waitWorking(cluster, [application]);
  await cluster.weir("config", "set", "topic", topic, "weir.zone.relay=all");
  // The moves make the clients read Metadata again.
  await spread(cluster, topic);
  return application;
}

/** Partition N gets the host of the zone (N - shift) % 3. */
async function spread(cluster: OrdinaryCluster, topic: string, shift = 0): Promise<void> {
  for (const host of cluster.hosts.present) {
    const first = (ZONES.indexOf(host.zone as (typeof ZONES)[number]) + shift) % 3;
    const partitions = Array.from({ length: PARTITIONS / 3 }, (_, nth) => 3 * nth + first);
    await cluster.weir("cluster", "move", `${topic}:${partitions}`, "--to", `${findNodeId(host)}`);
  }
}

async function waitWorking({ options }: OrdinaryCluster, applications: readonly Application[]): Promise<void> {
  const nowMs = Date.now();
  await Promise.all(applications.map((each) => each.waitWorking(nowMs, 1000 * options.patienceSeconds)));
}

/** The applications are in the two other zones. Those of the second zone have an idle connection to the host that falls silent. */
export async function meetSilence(cluster: OrdinaryCluster): Promise<void> {
  const { clients, options, findings } = cluster;
  const victim = findVictim(cluster);
  using running = new DisposableStack();
  const applications: Application[] = [];
  for (const library of [java, librdkafka]) {
    for (const at of [0, 1]) applications.push(running.use(await start(cluster, { library, zone: ZONES[at]!, knowsAll: at === 1 }, 100)));
  }
  await waitWorking(cluster, applications);
  for (const application of applications) application.begin();
  await victim.crash();
  await clients.tell("gone", victim.address);
  // A client can meet the silent host much later, when it next asks for Metadata.
  await Bun.sleep(45_000);
  await waitWorking(cluster, applications);
  for (const [title, ofLibrary] of Map.groupBy(applications, ({ title }) => title)) {
    const list = (role: string): string =>
      ofLibrary.map(({ progress }) => (progress.get(role)!.longest.waitMs / 1000).toFixed(1)).join(" and ");
    options.say(`silent: with ${title}, the producers waited at most ${list("producer")} s, and the consumers ${list("consumer")} s`);
    findings.push(...ofLibrary.flatMap(({ errors }) => errors.filter((error) => error.startsWith("producer"))));
  }
  await victim.lose();
  await cluster.addHost(victim.zone);
}

const OWNER_FAULTS = {
  async killed(cluster: OrdinaryCluster, host: Host) {
    await host.kill();
    await cluster.startBroker(host);
  },
  async drained(cluster: OrdinaryCluster, host: Host) {
    await host.stop();
    await cluster.startBroker(host);
  },
  async frozen(cluster: OrdinaryCluster, host: Host) {
    await host.freeze();
    await Bun.sleep(FREEZE_MS);
    await host.thaw();
    // The broker finds that it was taken over, and ends.
    await host.waitExit();
    host.exitCodes.pop();
    await cluster.startBroker(host);
  },
};

/** Producers without idempotence write every 10 ms. Their consumers count what is stored twice, or behind a newer record. */
export async function meetOwnerFaults(cluster: OrdinaryCluster): Promise<void> {
  const { options, findings } = cluster;
  const victim = findVictim(cluster);
  using running = new DisposableStack();
  const applications = [
    running.use(await start(cluster, { library: java, zone: ZONES[0], args: ["enable.idempotence=false"] }, 10)),
    running.use(await start(cluster, { library: librdkafka, zone: ZONES[0] }, 10)),
  ];
  for (const [name, fault] of Object.entries(OWNER_FAULTS)) {
    await cluster.waitWhole();
    for (const { topic } of applications) await spread(cluster, topic);
    await waitWorking(cluster, applications);
    for (const application of applications) application.begin();
    await fault(cluster, victim);
    await waitWorking(cluster, applications);
    for (const { title, progress } of applications) {
      const { doubled, overtaken } = progress.get("consumer")!;
      const count = (partitions: readonly number[], isVictims: boolean): number =>
        partitions.filter((partition) => (partition % 3 === 2) === isVictims).length;
      const describe = (isVictims: boolean): string =>
        `${count(doubled, isVictims)} doubled and ${count(overtaken, isVictims)} out of order`;
      const wait = `the producer waited at most ${(progress.get("producer")!.longest.waitMs / 1000).toFixed(1)} s`;
      options.say(`an owner is ${name}: with ${title}, its partitions have ${describe(true)}, and the others ${describe(false)}; ${wait}`);
      if (count([...doubled, ...overtaken], false) > 0)
        findings.push(`${title} has harmed other brokers' partitions when an owner was ${name}`);
      // Java reverses its own retries. Without relays, librdkafka keeps its order whenever its connection closes.
      if (title === librdkafka.name && name !== "drained" && overtaken.length > 0)
        findings.push(`${title} has records out of order when an owner was ${name}`);
    }
  }
}
