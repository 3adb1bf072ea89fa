/**
 * The Helm chart on a real control plane, with its pods as processes of the image. `deployment/kubelet.ts` stands in for the nodes.
 * The chart of the last release is installed. Under the load of `hosts.ts`, upgrades with wrong settings fail, a container is killed, an upgrade
 * replaces every pod and the relays, a pod is evicted, and two of three pods are removed at once.
 * Needs root, Go, buildah and build/kubernetes.
 *
 *   bun test/chaos/chart.ts deployments|statefulsets [--rate 500] (records a second) [--ready-seconds 20] (minReadySeconds)
 *                           [--earlier EXECUTABLE] (of the last release. Without it, that release's chart runs the present executable)
 *
 * `deployments` has `wal=s3:`, and ends with an outage of the bucket. `statefulsets` has `peer:` on loop devices, and an external listener with
 * TLS and a login, whose password changes. The exit code is 1 if a record is lost, doubled or reordered, a step fails, or a client sees an error.
 */
import { resolve } from "node:path";
import { parseArgs } from "node:util";
import { LoopDevice, noLoopDevices } from "../support/loop-device.ts";
import { LoadClients, largestRecordBytes, valueBytes } from "./cluster/load-clients.ts";
import { waitUntil } from "./cluster/stage.ts";
import { whyNoChartRun } from "./deployment/chart-needs.ts";
import { ControlPlane } from "./deployment/control-plane.ts";
import { getReleasedChart, LAST_VERSION, REQUIRED_VALUES, type Values } from "./deployment/helm.ts";
import { buildImage } from "./deployment/image.ts";
import { Kubelet, type RunningPod } from "./deployment/kubelet.ts";
import { EXTERNAL_DOMAIN, NAMESPACE, Release } from "./deployment/release.ts";
import { CLUSTER_PREFIX, Hosts, ZONES } from "./hosts/hosts.ts";

const PARTITIONS = 18;
const PROBE_LIMIT_MS = 45_000;
const DNS_CACHE_MS = 5_000;
const DEVICE_MIB = 512;
/** As docs/kubernetes.md asks of franz-go. */
const METADATA_MAX_AGE_MS = 5_000;

const { values: flags, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    rate: { type: "string", default: "500" },
    "ready-seconds": { type: "string", default: "20" },
    earlier: { type: "string" },
  },
});
const [variant = ""] = positionals;
const isStateful = variant === "statefulsets";

const say = (line: string): void => console.log(`${(performance.now() / 1000).toFixed(0).padStart(4)} s  ${line}`);

function check(holds: boolean, finding: string): void {
  if (!holds) throw new Error(finding);
}

interface Cluster {
  readonly hosts: Hosts;
  readonly plane: ControlPlane;
  readonly kubelet: Kubelet;
  readonly release: Release;
  readonly values: Values;
}

const STATEFUL_VALUES = {
  wal: { kind: "peer", size: `${DEVICE_MIB}Mi`, storageClassName: "local" },
  external: { enabled: true, host: `{pod}.${EXTERNAL_DOMAIN}` },
  tls: { secretName: "tls" },
  users: { secretName: "users", names: ["alice"] },
};

/** Values that no run installs. */
const OTHER_VALUES: readonly Values[] = [
  {
    autoscaling: { kind: "hpa" },
    protocol: "SASL_SSL",
    tls: { secretName: "tls" },
    secretSettings: { "ssl.key.password": { name: "a", key: "b" } },
  },
  { zones: ZONES, autoscaling: { kind: "hpa" }, ...STATEFUL_VALUES, external: { enabled: true, type: "NodePort", host: "{nodeIP}" } },
];

const upgrade = ({ release, values }: Cluster, settings: Values, others: Values = {}): Promise<string> =>
  release.apply({ ...values, ...others, settings: { ...(values.settings as Values), ...settings } }, ["--wait", "--timeout=9m"]);

const evict = ({ plane }: Cluster, { manifest: { metadata } }: RunningPod) =>
  plane.ask("POST", `/api/v1/namespaces/${NAMESPACE}/pods/${metadata.name}/eviction`, {
    ...{ apiVersion: "policy/v1", kind: "Eviction" },
    metadata: { name: metadata.name },
  });

/** Resolves with the number of pods that were replaced. `cause` must be in the log of the last Job. */
async function failUpgrade(cluster: Cluster, settings: Values, cause: string): Promise<number> {
  const { kubelet } = cluster;
  const before = kubelet.pods;
  const error = await upgrade(cluster, settings).then(() => "", String);
  check(error.includes("UPGRADE FAILED"), `the upgrade with ${JSON.stringify(settings)} did not fail: ${error}`);
  check(kubelet.jobLogs.at(-1)?.includes(cause) === true, `no Job says "${cause}": ${error}\n${kubelet.jobLogs.at(-1)}`);
  return before.filter((pod) => !kubelet.pods.includes(pod)).length;
}

async function upgradeWithTypo(cluster: Cluster): Promise<void> {
  check((await failUpgrade(cluster, { "log.retention.hour": 24 }, "did you mean log.retention.hours")) === 0, "a pod was replaced");
}

/** Each of these settings is valid by itself, so only a broker notices that their secret is missing. Its pod keeps failing. */
async function upgradeInVain(cluster: Cluster): Promise<void> {
  const settings = { "console.url": "https://weir.test", "console.oidc.issuer": "https://login.test", "console.oidc.client.id": "weir" };
  cluster.kubelet.expectedExitCodes.add(2);
  check((await failUpgrade(cluster, settings, "console.oidc.client.secret")) === 1, "the upgrade did not stop at its first pod");
  const refusal = await evict(cluster, findReadyPod(cluster)).then(() => "", String);
  check(refusal.includes("disruption budget"), `a second pod could be evicted: ${refusal}`);
}

const findReadyPod = ({ kubelet }: Cluster): RunningPod => kubelet.pods.find((pod) => pod.isReady)!;
const killContainer = (cluster: Cluster): Promise<void> => cluster.kubelet.killContainer(findReadyPod(cluster));

/** The steps are those of the chart's README for a cluster with relays. */
async function updatePods(cluster: Cluster, clients: LoadClients): Promise<void> {
  const { kubelet, hosts } = cluster;
  const weir = (command: string) => hosts.weir([...command.split(" "), "--bootstrap-server", hosts.bootstrap]);
  await weir("config set broker all zone.relay=none");
  const before = kubelet.pods;
  let fewestServing: number = ZONES.length;
  const watch = setInterval(() => {
    fewestServing = Math.min(fewestServing, kubelet.pods.filter((pod) => pod.isServing).length);
  }, 100);
  await upgrade(cluster, { "log.retention.hours": 24 }, { zoneRelayPorts: "19100-19199" }).finally(() => clearInterval(watch));
  check(fewestServing >= ZONES.length - 1, `only ${fewestServing} pods served at one time`);
  check(!kubelet.pods.some((pod) => pod.isReady && before.includes(pod)) || !isStateful, "Helm has ended before the rollout");
  kubelet.expectedExitCodes.clear();
  await kubelet.waitForPods(ZONES.length);
  check(!kubelet.pods.some((pod) => before.includes(pod)), "a pod was not replaced");
  await weir("features upgrade weir.format=20");
  await weir("config unset broker all zone.relay");
  const countRelayed = async () =>
    Object.values((await clients.describe()).addresses).filter((address) => /:191\d\d$/.test(address)).length;
  await waitUntil("the clients reach the other zones through a relay", async () => (await countRelayed()) === ZONES.length - 1);
}

/** As the drain of a node does it. */
async function evictPod(cluster: Cluster, clients: LoadClients): Promise<void> {
  const { kubelet } = cluster;
  const listAddresses = async (): Promise<string> =>
    Object.values((await clients.describe()).addresses)
      .sort()
      .join();
  const [pod, addresses] = [findReadyPod(cluster), await listAddresses()];
  await waitUntil("the disruption budget allows the eviction", () => evict(cluster, pod).then(() => true));
  await waitUntil("the evicted pod has ended", async () => !kubelet.pods.includes(pod));
  await kubelet.waitForPods(ZONES.length);
  if (isStateful) await waitUntil("the brokers have their former names", async () => (await listAddresses()) === addresses);
}

/** As autoscalers do it, which ignore the disruption budget. */
async function removeTwoPods({ plane, kubelet }: Cluster): Promise<void> {
  const scale = (zone: string) =>
    plane.ask("PATCH", `/apis/apps/v1/namespaces/${NAMESPACE}/${variant}/weir-${zone}/scale`, { spec: { replicas: 0 } });
  await Promise.all(ZONES.slice(1).map(scale));
  await kubelet.waitForPods(1);
}

async function runUnderLoad(cluster: Cluster): Promise<string[]> {
  const { bootstrap, clients: machine } = cluster.hosts;
  const clients = await LoadClients.start({
    ...{ bootstrap, wrapper: machine.wrapper, partitions: PARTITIONS, seed: 1, rate: Number(flags.rate) * valueBytes },
    ...{ patient: true, transactions: true, bothProtocols: true, probes: true, metadataMaxAgeMs: METADATA_MAX_AGE_MS },
  });
  try {
    await waitUntil("the groups read every partition", async () => (await clients.figures()).following === PARTITIONS);
    const steps = {
      "a mistyped setting was refused": upgradeWithTypo,
      ...(isStateful ? { "an upgrade stopped at its first pod": upgradeInVain } : {}),
      "a killed container started with its former settings": killContainer,
      "every pod was replaced": updatePods,
      "a pod was evicted": evictPod,
      "two pods were removed at once": removeTwoPods,
    };
    for (const [title, step] of Object.entries(steps)) {
      await clients.begin();
      // A killed broker refuses connections. Its clients must still deliver every record.
      if (step === killContainer) await clients.beginOutage();
      await step(cluster, clients);
      await clients.markFault();
      await clients.probe(PROBE_LIMIT_MS);
      await waitUntil("every partition accepts writes", async () => (await clients.figures()).accepting === PARTITIONS);
      await waitUntil("the groups read on", async () => (await clients.figures()).groupsReadOn);
      await clients.endOutage();
      const { pauseMs, groupPauseMs } = await clients.figures();
      say(`${title}; longest pause of a partition: ${Math.round(pauseMs)} ms, of a group: ${Math.round(groupPauseMs)} ms`);
    }
    const { findings, clientErrors, acknowledged, copied, epochRises } = await clients.finish({
      bytes: Number.POSITIVE_INFINITY,
      largestRecordBytes,
    });
    say(`${acknowledged} records acknowledged, ${copied} copied in transactions, ${epochRises} new epochs of producers`);
    return [...findings, ...clientErrors, ...(acknowledged > 0 && copied > 0 ? [] : ["the load did nothing"])];
  } finally {
    await clients.end();
  }
}

async function useExternalListener({ hosts }: Cluster, settingsPath: string): Promise<void> {
  const login = ["--bootstrap-server", `weir-${ZONES[0]}-0.${EXTERNAL_DOMAIN}:9094`, "--command-config", settingsPath];
  await hosts.weir(["produce", "outside", ...login], "one\n");
  check((await hosts.weir(["consume", "outside", "--from", "beginning", "--until-end", ...login])) === "one\n", "the record was not read");
  say("a client with TLS and a login used the external names");
}

async function changePassword({ hosts, release }: Cluster, formerPath: string): Promise<void> {
  const logIn = (path: string) =>
    hosts.weir(["topic", "list", "--bootstrap-server", `weir-${ZONES[0]}-0.${EXTERNAL_DOMAIN}:9094`, "--command-config", path]);
  const newPath = await release.changePassword(formerPath);
  await waitUntil("the new password works", () => logIn(newPath).then(() => true), { everyMs: 3_000 });
  check(/authentication/i.test(await logIn(formerPath).then(() => "", String)), "the former password is not rejected");
  say("a changed Secret replaced the password without a restart");
}

async function refuseBucket({ hosts, kubelet }: Cluster): Promise<void> {
  const pod = kubelet.pods[0]!;
  await hosts.bucket.refuse("");
  const readStrictly = () => pod.host.get("/readyz?strict");
  await waitUntil("the pod reports the outage", async () => (await readStrictly()).status === 503);
  check(await kubelet.probe(pod, "livenessProbe"), "the liveness probe fails while the bucket is unavailable");
  say("without the bucket the pod is alive, and fails the check of a rollout");
}

async function run(hosts: Hosts, devices: ReadonlyMap<string, string>): Promise<string[]> {
  const image = await buildImage();
  await using plane = await ControlPlane.start();
  const release = await Release.prepare(plane);
  using kubelet = await Kubelet.start({
    ...{ plane, hosts, image, namespace: NAMESPACE, zones: ZONES, externalDomain: EXTERNAL_DOMAIN, dnsCacheMs: DNS_CACHE_MS },
    executables: { [LAST_VERSION]: flags.earlier && resolve(flags.earlier) },
  });
  const values = {
    ...REQUIRED_VALUES,
    ...(isStateful ? STATEFUL_VALUES : {}),
    objectStore: { url: hosts.bucket.urlOf(CLUSTER_PREFIX), credentialsSecret: "bucket" },
    zones: ZONES,
    minReadySeconds: Number(flags["ready-seconds"]),
    settings: {
      "group.initial.rebalance.delay.ms": 0,
      "advertised.dns.ttl.ms": DNS_CACHE_MS,
      "zone.subnets": `${ZONES[0]}=${hosts.clients.address}/32`,
    },
  };
  const cluster = { hosts, plane, kubelet, release, values };
  const login = await release.addLogin(hosts.clients.diskPath);
  await release.addVolumes(devices, `${DEVICE_MIB}Mi`);
  for (const others of OTHER_VALUES) await release.validate({ ...REQUIRED_VALUES, ...others });

  await release.apply({ ...values, zoneRelay: "all", zoneParcels: false }, [], getReleasedChart(LAST_VERSION));
  await kubelet.waitForPods(ZONES.length);
  const listBrokers = () => hosts.weir(["cluster", "brokers", "--wide", "--bootstrap-server", hosts.bootstrap]);
  const brokers = await listBrokers();
  say(`installed\n${brokers.trimEnd()}`);
  check(
    ZONES.every((zone) => brokers.includes(` ${zone} `)),
    "a zone has no broker",
  );
  await waitUntil("the disruption budget lets one pod of all zones go", async () => {
    const { status } = await plane.ask("GET", `/apis/policy/v1/namespaces/${NAMESPACE}/poddisruptionbudgets/weir`);
    return status.expectedPods === ZONES.length && status.disruptionsAllowed === 1;
  });
  if (isStateful) {
    // The external listener has a login, so /metrics needs one too.
    await waitUntil("each mirror has a holder", async () => (await listBrokers()).match(/#\d+ on broker /g)?.length === ZONES.length);
    await useExternalListener(cluster, login);
  }
  const findings = await runUnderLoad(cluster);
  await (isStateful ? changePassword(cluster, login) : refuseBucket(cluster));
  return [...kubelet.findings, ...findings];
}

async function main(): Promise<number> {
  check(isStateful || variant === "deployments", `name deployments or statefulsets, not "${variant}"`);
  const whyNot = whyNoChartRun();
  check(whyNot === undefined, `the chart with ${variant} ${whyNot}`);
  using loops = new DisposableStack();
  await using hosts = await Hosts.create({ wal: isStateful ? "peer" : "s3" });
  const devices = new Map<string, string>();
  for (const zone of isStateful ? ZONES : []) {
    const device = LoopDevice.tryCreate(hosts.clients.diskPath, DEVICE_MIB * 1024 ** 2, zone);
    if (device === undefined) throw new Error(noLoopDevices);
    devices.set(zone, loops.use(device).path);
  }
  const findings = await run(hosts, devices).catch((error: unknown) => [`the run broke off: ${error}`]);
  for (const finding of findings) say(`FINDING: ${finding}`);
  say(`logs: ${hosts.keepLogs(`chart-${variant}`)}`);
  say(findings.length === 0 ? "nothing lost, duplicated, reordered or skipped, and no error at a client" : `${findings.length} findings`);
  return findings.length === 0 ? 0 : 1;
}

process.exit(await main());
