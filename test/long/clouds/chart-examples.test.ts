/** The Helm chart on Google Cloud, Azure and Alibaba Cloud. It is only rendered, and its settings are only loaded. */
import { expect } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { loadConfig } from "../../../src/config/load-config.ts";
import { CHART, getProperties, hasKubernetes, type Manifest, noKubernetes, renderChart, type Values } from "../../chaos/deployment/helm.ts";
import { resolveEnvironment } from "../../chaos/deployment/pod-environment.ts";
import { testIf } from "../../support/tools.ts";

const helmTest = testIf(hasKubernetes, noKubernetes);
const regional = { kind: "regional", storageClassName: "regional" };

const readExample = (name: string) => Bun.YAML.parse(readFileSync(join(CHART, "..", "examples", `${name}.yaml`), "utf8")) as Manifest;

/** The first pod, and its configuration as a broker loads it. */
async function render(values: Values) {
  const manifests = await renderChart(values);
  const find = (kind: string): Manifest => manifests.find((manifest) => manifest.kind === kind)!;
  const workloads = manifests.filter(({ apiVersion }) => apiVersion === "apps/v1");
  const pod: Manifest = workloads[0]!.spec.template;
  const running = { metadata: { name: "weir-0" }, status: { podIP: "10.1.0.7" } };
  const environment = await resolveEnvironment(running, pod.spec.containers[0], async () => ({}));
  const file = { path: "weir.properties", text: getProperties(pod) };
  const loaded = loadConfig({ file, environment, overrides: [], inMemory: false, memoryLimitBytes: 2 * 1024 ** 3, hostName: "weir-0" });
  return { ...loaded, workloads, pod, environment, account: find("ServiceAccount") };
}

for (const name of ["gke", "aks", "ack"]) {
  helmTest(`the example ${name} is one StatefulSet on regional disks, and a broker accepts its settings`, async () => {
    const values = readExample(name);
    const { config, warnings, workloads, pod, account } = await render(values);
    expect(warnings).toEqual([]);
    const settings = [config.get("object.store"), config.get("wal"), config.get("broker.rack"), config.get("cluster.brokers")];
    expect(settings).toEqual([values.objectStore.url, "block:/dev/weir-wal", "auto", "many"]);
    const claim = {
      volumeMode: "Block",
      accessModes: ["ReadWriteOnce"],
      storageClassName: readExample(`${name}-storage-class`).metadata.name,
    };
    expect(workloads).toMatchObject([{ kind: "StatefulSet", spec: { replicas: 3, volumeClaimTemplates: [{ spec: claim }] } }]);
    // No zone is selected, so that a pod can follow its disk.
    expect(Object.keys(pod.spec.nodeSelector)).toEqual(["node.kubernetes.io/instance-type"]);
    expect(pod.spec.topologySpreadConstraints[1]).toMatchObject({ topologyKey: "topology.kubernetes.io/zone" });
    expect(pod.spec.securityContext.supplementalGroups).toEqual([6]);
    expect(pod.metadata.labels).toMatchObject(values.podLabels ?? {});
    expect(account.metadata.annotations).toEqual(values.serviceAccount.annotations);
  });

  helmTest(`the example ${name} also takes a WAL in a bucket`, async () => {
    const values = readExample(name);
    const bucket = values.objectStore.url.replace("my-", "other-");
    const alone = await render({ ...values, zones: ["a", "b"], wal: { kind: "bucket" } });
    expect([alone.config.walRemote?.kind, alone.workloads.map(({ kind }) => kind)]).toEqual(["bucket", ["Deployment", "Deployment"]]);
    const mirror = await render({ ...values, zones: ["a", "b"], wal: { kind: "mirror-bucket", bucket } });
    expect(mirror.config.get("wal")).toBe(`mirror:block:/dev/weir-wal,${bucket}`);
  });
}

helmTest("on GKE, the linger leaves most of a preempted pod's 15 s to the handover", async () => {
  expect((await render(readExample("gke"))).config.getNumber("drain.linger.ms")).toBe(3000);
});

helmTest("Google's key file is mounted where its variable points", async () => {
  const { pod, environment } = await render({ objectStore: { url: "gs://my-bucket/weir", keyFileSecret: "google" } });
  const volume = pod.spec.volumes.find(({ secret }: Manifest) => secret?.secretName === "google");
  const mount = pod.spec.containers[0].volumeMounts.find(({ name }: Manifest) => name === volume.name);
  expect(environment.GOOGLE_APPLICATION_CREDENTIALS).toBe(`${mount.mountPath}/${volume.secret.items[0].path}`);
});

const refusals: readonly (readonly [string, Values])[] = [
  ["Remove zones", { wal: regional, zones: ["a", "b"] }],
  ["needs wal.storageClassName", { wal: { kind: "regional" } }],
  ["no effect with wal.kind=regional", { wal: { ...regional, bucket: "gs://other" } }],
  ["Remove cloud=none", { wal: regional, settings: { cloud: "none" } }],
  ["keyFileSecret is for gs://", { objectStore: { url: "s3://bucket", keyFileSecret: "google" } }],
];
for (const [message, values] of refusals) helmTest(message, async () => await expect(renderChart(values)).rejects.toThrow(message));
