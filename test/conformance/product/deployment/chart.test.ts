/** What the Helm chart renders, and what it refuses. `test/chaos/chart.ts` installs it and runs its pods. */
import { describe, expect, test } from "bun:test";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { readEnvironment } from "../../../../src/config/sources/environment.ts";
import { parseProperties } from "../../../../src/config/sources/properties.ts";
import { findRelayPorts, listRelayedListeners } from "../../../../src/config/zones/relay-settings.ts";
import {
  CHART,
  getProperties,
  getReleasedChart,
  hasKubernetes,
  LAST_VERSION,
  type Manifest,
  noKubernetes,
  renderChart,
  type Values,
} from "../../../chaos/deployment/helm.ts";
import { resolveEnvironment } from "../../../chaos/deployment/pod-environment.ts";
import { readRecommendedRelays, readSection } from "../../../support/manual.ts";
import { TemporaryFolder } from "../../../support/temporary.ts";
import { repositoryRoot, runTool, testIf } from "../../../support/tools.ts";
import { hasWeir, weirExecutable, weirMissing } from "../../../support/weir-process.ts";
import { load } from "../../../unit/config/config-rig.ts";

const helmTest = testIf(hasKubernetes, noKubernetes);
const zones = ["a", "b"];
const zoneBuckets = { a: "s3://fast--use1-az4--x-s3/weir?region=us-east-1", b: "s3://fast--use1-az6--x-s3/weir?region=us-east-1" };
const express = { zones, zoneBuckets, wal: { kind: "express" } };
const zoneRelayPorts = "19100-19199";
const tls = { secretName: "certificate" };
const external = { enabled: true, host: "{pod}.example.com" };
const page = readFileSync(join(repositoryRoot, "docs", "kubernetes.md"), "utf8");

const ofKind = (manifests: readonly Manifest[], kind: string): Manifest[] => manifests.filter((manifest) => manifest.kind === kind);
const listWorkloads = (manifests: readonly Manifest[]): Manifest[] => manifests.filter(({ apiVersion }) => apiVersion === "apps/v1");
const renderWorkloads = async (values: Values): Promise<Manifest[]> => listWorkloads(await renderChart(values));
const findService = (manifests: readonly Manifest[], name: string): Manifest =>
  ofKind(manifests, "Service").find(({ metadata }) => metadata.name === name)!;

/** The settings that this pod of the workload starts with. A key of a Secret has the value NAME/KEY. */
async function readSettings(manifests: readonly Manifest[], workload = 0, index = 0): Promise<Record<string, string>> {
  const { metadata, spec } = listWorkloads(manifests)[workload]!;
  const pod = {
    metadata: { name: `${metadata.name}-${index}`, labels: { "apps.kubernetes.io/pod-index": `${index}` } },
    status: { podIP: "10.1.0.7", hostIP: "10.0.0.2" },
  };
  const environment = await resolveEnvironment(pod, spec.template.spec.containers[0], async (name) => ({ word: `${name}/word` }));
  const file = parseProperties(getProperties(spec.template), "the pod");
  return Object.fromEntries([...file, ...readEnvironment(environment)].map(({ key, value }) => [key, value]));
}

describe("workloads", () => {
  test("the chart has the version of the package", () => {
    const { version } = JSON.parse(readFileSync(join(repositoryRoot, "package.json"), "utf8"));
    expect(Bun.YAML.parse(readFileSync(join(CHART, "Chart.yaml"), "utf8"))).toMatchObject({ version, appVersion: version });
  });

  helmTest("the values that a parent chart passes to a dependency are accepted", async () => {
    expect(await renderWorkloads({ enabled: true, global: { team: "platform" } })).toHaveLength(1);
  });

  helmTest("the Service has the port of schema.registry.listener", async () => {
    const manifests = await renderChart({ settings: { "schema.registry.listener": ":8081" } });
    expect(findService(manifests, "weir").spec.ports.at(-1)).toEqual({ name: "registry", port: 8081, targetPort: 8081 });
    expect(findService(await renderChart({}), "weir").spec.ports).toHaveLength(1);
  });

  helmTest("each zone has a Deployment on its own nodes, whose pods advertise their addresses", async () => {
    const manifests = await renderChart({ zones, nodeSelector: { pool: "streams" } });
    expect(listWorkloads(manifests).map(({ kind, metadata, spec }) => [kind, metadata.name, spec.template.spec.nodeSelector])).toEqual(
      zones.map((zone) => ["Deployment", `weir-${zone}`, { "topology.kubernetes.io/zone": zone, pool: "streams" }]),
    );
    expect(listWorkloads(manifests)[0]?.spec).toMatchObject({ minReadySeconds: 20, strategy: { rollingUpdate: { maxUnavailable: 0 } } });
    const settings = await readSettings(manifests, 1);
    expect(settings).toMatchObject({ wal: "s3:", "broker.rack": "b", "advertised.host": "10.1.0.7", "drain.timeout.ms": "45000" });
    expect(settings["drain.linger.ms"]).toBe("10000");
    const [budget, ...others] = ofKind(manifests, "PodDisruptionBudget");
    expect(others).toEqual([]);
    for (const { spec } of listWorkloads(manifests)) expect(spec.template.metadata.labels).toMatchObject(budget?.spec.selector.matchLabels);
  });

  helmTest(
    "with the values of packaging/helm/README.md#kerberos, each pod has the keytab and the principal of its advertised host",
    async () => {
      const text = readSection("../packaging/helm/README.md", "## Kerberos");
      const manifests = await renderChart(Bun.YAML.parse(/^```yaml\n(.*?)^```$/ms.exec(text)![1]!) as Values);
      const settings = await readSettings(manifests, 0, 1);
      const host = new URL(settings["advertised.listeners"]!).hostname;
      expect(settings["sasl.enabled.mechanisms"]).toBe("GSSAPI");
      expect(settings["listener.name.internal.gssapi.sasl.jaas.config"]).toContain(`principal="kafka/${host}@`);
      const { containers, volumes } = listWorkloads(manifests)[0]!.spec.template.spec;
      expect(containers[0].volumeMounts.at(-1)).toMatchObject({ name: volumes.at(-1).name, mountPath: "/etc/weir/kerberos" });
    },
  );

  helmTest("the brokers of every zone are relays for the internal listener, and never for the external one", async () => {
    const outside = { ...external, protocol: "SASL_PLAINTEXT" };
    for (const values of [{}, { external: outside }, { protocol: "SASL_PLAINTEXT", external: { ...outside, type: "NodePort" } }]) {
      const manifests = await renderChart({ zones, zoneRelayPorts, ...values });
      for (const [index, zone] of zones.entries()) {
        const { config } = load({
          lines: Object.entries(await readSettings(manifests, index)).map((entry) => entry.join("=")),
          inMemory: false,
        });
        expect([config.rack, findRelayPorts(config), listRelayedListeners(config)]).toEqual([
          zone,
          { from: 19100, to: 19199 },
          ["INTERNAL"],
        ]);
      }
    }
  });

  helmTest("the values of the page's installation and of the examples have the recommended relays", async () => {
    const installed = /^```yaml\n(.*?)^```$/ms.exec(readSection("kubernetes.md", "## Install"))![1]!;
    const examples = ["gke", "aks", "ack"].map((name) => readFileSync(join(CHART, "..", "examples", `${name}.yaml`), "utf8"));
    for (const text of [installed, ...examples])
      expect(await readSettings(await renderChart(Bun.YAML.parse(text) as Values))).toMatchObject(readRecommendedRelays());
  });

  helmTest("the values of the last release give the same settings as with its chart", async () => {
    const released = await readSettings(await renderChart({ zones }, "weir", getReleasedChart(LAST_VERSION)));
    expect(await readSettings(await renderChart({ zones }))).toEqual(released);
  });

  helmTest("the defaults of 0.7.0, which Helm may reuse, keep their meaning and do not stop new relays", async () => {
    const reused = { zones, zoneRelay: "none", zoneParcels: true, zoneRelayPorts: null };
    const plain = await readSettings(await renderChart({ zones }));
    expect(await readSettings(await renderChart(reused))).toEqual({ ...plain, "zone.parcels": "true" });
    const relayed = await readSettings(await renderChart({ ...reused, zoneRelayPorts }));
    expect([relayed["zone.relay.ports"], relayed["zone.relay"]]).toEqual([zoneRelayPorts, undefined]);
  });

  helmTest("with express, every zone has a volume and the same buckets, also a zone without a bucket", async () => {
    const manifests = await renderChart({ ...express, zones: [...zones, "c"] });
    for (const [index, zone] of [...zones, "c"].entries()) {
      expect(listWorkloads(manifests)[index]?.spec.volumeClaimTemplates).toMatchObject([{ spec: { volumeMode: "Block" } }]);
      expect(await readSettings(manifests, index)).toMatchObject({
        ...{ wal: "mirror:block:/dev/weir-wal,express:", "broker.rack": zone },
        "zone.buckets": `a=${zoneBuckets.a},b=${zoneBuckets.b}`,
      });
    }
  });

  helmTest("auto needs no zone buckets, and takes them when they are added", async () => {
    const wal = { kind: "auto" };
    const [first, grown] = await Promise.all([renderChart({ zones, wal }), renderChart({ zones, zoneBuckets, wal })]);
    expect(await readSettings(first, 0)).toMatchObject({ wal: "mirror:block:/dev/weir-wal,auto:", "broker.rack": "a" });
    expect(await readSettings(first, 0)).not.toHaveProperty(["zone.buckets"]);
    expect(await readSettings(grown, 0)).toMatchObject({ "zone.buckets": `a=${zoneBuckets.a},b=${zoneBuckets.b}` });
  });

  helmTest("only a pod with a block volume is in the group disk, unless the values name other groups", async () => {
    const listGroups = async (values: Values) => (await renderWorkloads(values))[0]!.spec.template.spec.securityContext.supplementalGroups;
    const wal = { kind: "peer" };
    expect([await listGroups({}), await listGroups({ wal })]).toEqual([undefined, [6]]);
    expect(await listGroups({ wal, podSecurityContext: { supplementalGroups: [995] } })).toEqual([995]);
    expect(await listGroups({ wal, podSecurityContext: { supplementalGroups: [] } })).toEqual([]);
  });

  helmTest("volumes, TLS and external access need StatefulSets", async () => {
    for (const values of [{ wal: { kind: "peer" } }, { protocol: "SSL", tls }, { external: { ...external, protocol: "PLAINTEXT" } }]) {
      expect(await renderWorkloads(values)).toMatchObject([{ kind: "StatefulSet", spec: { podManagementPolicy: "Parallel" } }]);
    }
  });

  helmTest("an upgrade does not restart the StatefulSets of all zones at once", async () => {
    const readStrategy = async (values: Values) => (await renderWorkloads({ stableNames: true, ...values }))[0]?.spec.updateStrategy.type;
    expect(await readStrategy({ zones })).toBe("OnDelete");
    expect(await readStrategy({})).toBe("RollingUpdate");
    expect(await readStrategy({ zones, updateStrategy: "RollingUpdate" })).toBe("RollingUpdate");
  });

  helmTest("each pod advertises the node port of its own Service", async () => {
    const manifests = await renderChart({ zones, replicas: 3, tls, external: { enabled: true, type: "NodePort", host: "{nodeIP}" } });
    const { spec } = findService(manifests, "weir-b-2");
    expect(spec).toMatchObject({ selector: { "statefulset.kubernetes.io/pod-name": "weir-b-2" }, ports: [{ nodePort: 30112 }] });
    expect((await readSettings(manifests, 1, 2))["advertised.listeners"]).toEndWith(",EXTERNAL://10.0.0.2:30112");
    const ports = ofKind(manifests, "Service").flatMap((service) => service.spec.ports[0].nodePort ?? []);
    expect(new Set(ports).size).toBe(7);
  });

  helmTest("settings arrive as they were written, and a change replaces the pods", async () => {
    const text = 'RULE:^CN=(\\w+)$/$1/ "x": #y\nwal=memory:';
    const settings = { "log.retention.ms": 86_400_000_000, "auto.create.topics.enable": false, "ssl.principal.mapping.rules": text };
    const secretKey = "listener.name.in_side.scram-sha-512.sasl.jaas.config";
    const manifests = await renderChart({ settings, secretSettings: { [secretKey]: { name: "logins", key: "word" } } });
    expect(await readSettings(manifests)).toMatchObject({
      ...{ "log.retention.ms": "86400000000", "auto.create.topics.enable": "false", "ssl.principal.mapping.rules": text },
      ...{ [secretKey]: "logins/word", wal: "s3:" },
    });
    expect(listWorkloads(manifests)[0]?.spec.template.metadata).not.toEqual((await renderWorkloads({}))[0]?.spec.template.metadata);
  });

  helmTest("the variables of a Service named weir neither reach a pod nor count as settings", async () => {
    expect((await renderWorkloads({}))[0]?.spec.template.spec.enableServiceLinks).toBe(false);
    const names = ["WEIR_PORT", "WEIR_SERVICE_HOST", "WEIR_SERVICE_PORT_KAFKA", "WEIR_PORT_9092_TCP_ADDR", "WEIR_BOOTSTRAP_PORT"];
    expect(readEnvironment(Object.fromEntries(names.map((name) => [name, "tcp://10.96.0.7:9092"])))).toEqual([]);
  });

  helmTest("KEDA asks for the series that the ServiceMonitor makes, and an absent figure is not 0", async () => {
    const manifests = await renderChart({
      zones,
      serviceMonitor: { enabled: true },
      autoscaling: { kind: "keda", prometheusUrl: "http://p" },
    });
    const { selector, endpoints } = ofKind(manifests, "ServiceMonitor")[0]!.spec;
    const isSelected = ({ metadata }: Manifest) =>
      Object.entries(selector.matchLabels).every(([key, value]) => metadata.labels[key] === value);
    const [service, ...others] = ofKind(manifests, "Service").filter(isSelected);
    expect(others).toEqual([]);
    expect(service?.spec.ports.map(({ name }: Manifest) => name)).toContain(endpoints[0].port);
    expect(ofKind(manifests, "ScaledObject")[1]?.spec.triggers[0].metadata).toMatchObject({
      query: `max(weir_zone_brokers_wanted{namespace="streams",service="${service?.metadata.name}",zone="b"})`,
      ignoreNullValues: "false",
    });
    expect(ofKind(manifests, "HorizontalPodAutoscaler")).toEqual([]);
  });

  helmTest("every example of the page renders", async () => {
    const examples = [...page.matchAll(/^```yaml\n# values\.yaml\n(.*?)^```$/gms)].map(([, text = ""]) => Bun.YAML.parse(text) as Values);
    expect(examples.length).toBeGreaterThan(2);
    for (const values of examples) expect(await renderWorkloads(values)).not.toBeEmpty();
  });
});

describe("upgrades", () => {
  const stateful = { zones, wal: { kind: "peer" } };
  const findJob = (manifests: readonly Manifest[], name: string) => ofKind(manifests, "Job").find(({ metadata }) => metadata.name === name);

  helmTest("a pod reads its settings from itself, so an upgrade cannot change them", async () => {
    const { volumes, containers } = (await renderWorkloads(stateful))[0]!.spec.template.spec;
    const { name } = containers[0].volumeMounts.find(({ mountPath }: Manifest) => mountPath === "/etc/weir/settings");
    expect(volumes.find((volume: Manifest) => volume.name === name).downwardAPI.items).toEqual([
      { path: "weir.properties", fieldRef: { fieldPath: "metadata.annotations['weir/settings']" } },
    ]);
  });

  helmTest("a Job replaces the pods of several StatefulSets, unless the values name a strategy", async () => {
    const manifests = await renderChart({ ...stateful, replicas: 2 });
    // Argo CD runs a PostSync hook only when all pods are healthy, so that could not replace a broken one.
    const hooks = { "helm.sh/hook": "post-upgrade,post-rollback", "argocd.argoproj.io/hook": "Sync" };
    expect(findJob(manifests, "weir-rollout")?.metadata.annotations).toMatchObject(hooks);
    expect(ofKind(manifests, "Role")[0]?.rules.at(-1).resourceNames).toEqual(["weir-a-0", "weir-a-1", "weir-b-0", "weir-b-1"]);
    const budget = ofKind(manifests, "PodDisruptionBudget")[0]!.spec.selector.matchLabels;
    for (const { spec } of ofKind(manifests, "Job")) expect(spec.template.metadata.labels).not.toMatchObject(budget);
    for (const values of [{ zones }, { stableNames: true }, { ...stateful, updateStrategy: "OnDelete" }]) {
      const others = await renderChart(values);
      expect([findJob(others, "weir-rollout"), ...ofKind(others, "Role")]).toEqual([undefined]);
    }
  });

  testIf(hasKubernetes && hasWeir, hasWeir ? noKubernetes : weirMissing)(
    "the Job before an upgrade refuses a mistyped key or value, and no setting that needs a Secret",
    async () => {
      using folder = new TemporaryFolder("chart");
      const check = async (settings: Values) => {
        const { template } = findJob(await renderChart({ ...stateful, settings }), "weir-check")!.spec;
        const file = join(folder.path, "weir.properties");
        writeFileSync(file, getProperties(template));
        return runTool([...template.spec.containers[0].args.slice(0, -2), weirExecutable, file]);
      };
      expect(await check({ "log.retention.hour": 24 })).toMatchObject({ exitCode: 2, stderr: expect.stringContaining("did you mean") });
      expect(await check({ "log.retention.hours": "a day" })).toMatchObject({ exitCode: 2 });
      expect(await check({ "console.url": "https://a.test", "console.oidc.issuer": "https://b.test" })).toMatchObject({ exitCode: 0 });
    },
  );

  helmTest("the fields that Kubernetes cannot change are as in the last release, also with reused values", async () => {
    const values = { ...stateful, external, tls };
    const listFixed = (manifests: readonly Manifest[]) =>
      listWorkloads(manifests).map(({ kind, metadata, spec: { template, ...rest } }) => [kind, metadata.name, rest]);
    // `helm upgrade --reuse-values` leaves out the defaults that the chart of the first installation did not have.
    const reused = await renderChart({ ...values, rollout: null, tls: { ...tls, http: null }, image: { repository: "r", digest: null } });
    expect(listFixed(reused)).toEqual(listFixed(await renderChart(values, "weir", getReleasedChart(LAST_VERSION))));
    expect(ofKind(reused, "Job")).toHaveLength(2);
  });

  helmTest("the passwords of users follow their Secret", async () => {
    const settings = await readSettings(await renderChart({ users: { secretName: "users", names: ["alice"] } }));
    expect(settings["scram.password.files.follow"]).toBe("true");
  });

  helmTest("tls.http encrypts the listener, the probes and the scrape, and keeps the kind of workload", async () => {
    const manifests = await renderChart({ tls: { ...tls, http: true }, serviceMonitor: { enabled: true } });
    const { kind, spec } = listWorkloads(manifests)[0]!;
    const probe = { httpGet: { scheme: "HTTPS" } };
    expect([kind, spec.template.spec.containers[0]]).toMatchObject(["Deployment", { livenessProbe: probe, readinessProbe: probe }]);
    expect(await readSettings(manifests)).toMatchObject({
      "http.listener": "https://:8080",
      "ssl.keystore.location": "/etc/weir/tls/tls.crt",
    });
    expect(ofKind(manifests, "ServiceMonitor")[0]?.spec.endpoints[0].scheme).toBe("https");
  });
});

describe("what Kubernetes accepts", () => {
  helmTest("a zone may be any value of a label, and the other values may have Kubernetes' own forms", async () => {
    const manifests = await renderChart({
      zones: ["Room_1.a"],
      image: { repository: "r", tag: 20270101, digest: "sha256:0a", pullSecrets: ["one", { name: "two" }] },
      wal: { kind: "mirror-s3", size: "1.5T" },
      settings: { "console.hosts": ["a", "b"], "log.retention.hours": null },
    });
    const { metadata, spec } = listWorkloads(manifests)[0]!;
    expect([metadata.name, spec.volumeClaimTemplates[0].spec.resources.requests.storage]).toEqual(["weir-room-1-a", "1.5T"]);
    expect(spec.template.spec).toMatchObject({
      nodeSelector: { "topology.kubernetes.io/zone": "Room_1.a" },
      imagePullSecrets: [{ name: "one" }, { name: "two" }],
      containers: [{ image: "r:20270101@sha256:0a" }],
    });
    const settings = await readSettings(manifests);
    expect([settings["console.hosts"], settings["log.retention.hours"]]).toEqual(["a,b", undefined]);
  });

  helmTest("null removes a default, as OpenShift needs for the security context", async () => {
    const names = ["podSecurityContext", "securityContext", "resources", "podLabels", "nodeSelector", "settings", "secretSettings"];
    const [workload] = await renderWorkloads({ ...Object.fromEntries(names.map((name) => [name, null])), backup: { url: "s3://vault" } });
    expect(workload?.spec.template.spec.securityContext).toEqual({});
  });
});

describe("backups", () => {
  const url = "s3://vault/weir?region=eu-west-1";
  const findPod = (manifests: readonly Manifest[]): Manifest => ofKind(manifests, "CronJob")[0]!.spec.jobTemplate.spec.template;

  helmTest("the CronJob is off by default, and shares no identity with the brokers", async () => {
    expect(ofKind(await renderChart({}), "CronJob")).toEqual([]);
    const serviceAccount = { annotations: { role: "vault-writer" } };
    const manifests = await renderChart({
      objectStore: { url: "gs://bucket/weir", credentialsSecret: "broker-keys", keyFileSecret: "broker-file" },
      wal: { kind: "peer" },
      backup: { url, serviceAccount, credentialsSecret: "vault-keys", keyFileSecret: "vault-file" },
    });
    expect(ofKind(manifests, "CronJob")).toMatchObject([{ metadata: { name: "weir-backup" }, spec: { concurrencyPolicy: "Forbid" } }]);
    const { spec } = findPod(manifests);
    expect(ofKind(manifests, "ServiceAccount").filter(({ metadata }) => metadata.annotations?.role)).toMatchObject([
      { metadata: { name: spec.serviceAccountName } },
    ]);
    const listNames = (part: unknown) => JSON.stringify(part).match(/(?:broker|vault)-\w+|weir-backup|weir-wal/g);
    expect(new Set(listNames(spec))).toEqual(new Set(["weir-backup", "vault-keys", "vault-file"]));
    expect(new Set(listNames(listWorkloads(manifests)))).toEqual(new Set(["weir-wal", "broker-keys", "broker-file"]));
  });

  helmTest("no Service and no disruption budget takes its pod for a broker", async () => {
    const manifests = await renderChart({ backup: { url } });
    const budget = ofKind(manifests, "PodDisruptionBudget")[0]!.spec.selector.matchLabels;
    for (const selector of [budget, ...ofKind(manifests, "Service").map(({ spec }) => spec.selector)])
      expect(findPod(manifests).metadata.labels).not.toMatchObject(selector);
  });

  helmTest("its command has the brokers' bucket and upload interval", async () => {
    const manifests = await renderChart({ settings: { "upload.interval.ms": 1_000_000 }, backup: { url, keep: "", profile: "vault" } });
    const settings = await readSettings(manifests);
    const overrides = ["object.store", "upload.interval.ms"].map((key) => `--override=${key}=${settings[key]}`);
    expect(findPod(manifests).spec.containers[0].args).toEqual(["backup", "create", url, ...overrides, "--profile=vault"]);
  });
});

describe("known failures of such charts", () => {
  helmTest("an outage of the bucket restarts no pod", async () => {
    const [container] = (await renderWorkloads({}))[0]!.spec.template.spec.containers;
    expect(container).toMatchObject({ livenessProbe: { httpGet: { path: "/healthz" } }, readinessProbe: { httpGet: { path: "/readyz" } } });
    expect(container.startupProbe).toBeUndefined();
  });

  helmTest("an upgrade does not reset the number of pods that an autoscaler has chosen", async () => {
    expect((await renderWorkloads({ replicas: 4 }))[0]?.spec.replicas).toBe(4);
    for (const kind of ["hpa", "keda"]) {
      expect((await renderWorkloads({ autoscaling: { kind, prometheusUrl: "http://p" } }))[0]?.spec).not.toHaveProperty("replicas");
    }
  });

  helmTest("an autoscaler removes one pod of its zone in five minutes", async () => {
    const [, scaler] = ofKind(await renderChart({ zones, autoscaling: { kind: "hpa" } }), "HorizontalPodAutoscaler");
    expect(scaler?.spec).toMatchObject({
      scaleTargetRef: { kind: "Deployment", name: "weir-b" },
      behavior: { scaleDown: { policies: [{ type: "Pods", value: 1, periodSeconds: 300 }] } },
    });
    const metric = { name: "weir_zone_brokers_wanted", selector: { matchLabels: { zone: "b" } } };
    expect(scaler?.spec.metrics).toMatchObject([{ external: { metric, target: { type: "AverageValue", averageValue: "1" } } }]);
  });

  helmTest("no partition waits for a volume that stays attached to a dead node", async () => {
    for (const [kind, side] of Object.entries({ peer: "peer:", "mirror-s3": "s3:" })) {
      const manifests = await renderChart({ wal: { kind } });
      const { template, volumeClaimTemplates } = listWorkloads(manifests)[0]!.spec;
      expect(volumeClaimTemplates).toMatchObject([{ spec: { volumeMode: "Block" } }]);
      expect((await readSettings(manifests)).wal).toBe(`mirror:block:${template.spec.containers[0].volumeDevices[0].devicePath},${side}`);
    }
    await expect(renderChart({ wal: { kind: "block" } })).rejects.toThrow("/wal/kind");
  });

  helmTest("one more pod restarts no other", async () => {
    const renderPods = async (replicas: number) =>
      (await renderWorkloads({ zones, external, tls, replicas })).map(({ spec }) => spec.template);
    expect(await renderPods(3)).toEqual(await renderPods(2));
  });

  helmTest("clients that never bootstrap again get names that stay", async () => {
    const settings = await readSettings(await renderChart({ stableNames: true }), 0, 1);
    expect(settings["advertised.listeners"]).toBe("INTERNAL://weir-1.weir-brokers.streams.svc.cluster.local:9092");
    expect(page).toMatch(/KIP-899.*`stableNames: true`/s);
  });

  // The device that the user cannot open is in test/nightly/deployment/image.test.ts.

  helmTest("a pod that leaves keeps its name and its external address", async () => {
    const manifests = await renderChart({ external, tls });
    const { serviceName } = listWorkloads(manifests)[0]!.spec;
    expect(findService(manifests, serviceName).spec).toMatchObject({ clusterIP: "None", publishNotReadyAddresses: true });
    expect(findService(manifests, "weir-0").spec.publishNotReadyAddresses).toBe(true);
    for (const name of ["weir", "weir-bootstrap"]) expect(findService(manifests, name).spec).not.toHaveProperty("publishNotReadyAddresses");
  });
});

describe("refusals", () => {
  const cases: readonly (readonly [string, Values])[] = [
    ["image.repository is required", { image: {} }],
    ["objectStore.url is required", { objectStore: {} }],
    ["/objectStore/url", { objectStore: { url: "file:/data" } }],
    ["'replica' not allowed", { replica: 3 }],
    ["more than 52 characters", { zones: ["z".repeat(48)], stableNames: true }],
    ["both have the workload weir-a-1", { zones: ["A.1", "a-1"] }],
    ["because tls.http is true", { tls: { http: true } }],
    ["have no client certificate", { tls: { ...tls, http: true }, settings: { "ssl.client.auth": "required" } }],
    ["zones has only one", { zones: ["a"], wal: { kind: "peer" } }],
    ["wal.kind=auto keeps each copy in another zone", { zones: ["a"], wal: { kind: "auto" } }],
    ["wal.bucket has no effect", { wal: { kind: "peer", bucket: "s3://other" } }],
    ["no effect with wal.kind=express", { ...express, wal: { kind: "express", bucket: "s3://other" } }],
    ["zoneBuckets needs at least two zones", { ...express, zoneBuckets: { a: zoneBuckets.a } }],
    ["the zone b, which is not in zones", { ...express, zones: ["a", "c"] }],
    ["a and b are both in use1-az4", { ...express, zoneBuckets: { ...zoneBuckets, b: "s3://other--use1-az4--x-s3" } }],
    ["/zoneBuckets/b", { ...express, zoneBuckets: { ...zoneBuckets, b: "s3://one,c=s3://two" } }],
    ["Use zoneBuckets.", { settings: { "zone.buckets": "a=s3://fast" } }],
    ["tls.secretName is required", { external }],
    ["no listener would use it", { tls }],
    ["Use zoneParcels", { settings: { "zone.parcels": false } }],
    ["Use zoneRelayPorts", { settings: { "zone.relay.ports": zoneRelayPorts } }],
    ["Only clients in Kubernetes", { settings: { "zone.relay.listeners": "EXTERNAL" } }],
    ["Turn off the relays of 0.7.0", { zones, zoneRelay: "all" }],
    ["zoneRelayPorts needs at least two zones", { zoneRelayPorts }],
    ["is no range of ports", { zones, zoneRelayPorts: "19199-19100" }],
    ["need each other", { users: { names: ["alice"] } }],
    ["external.host is required", { tls, external: { enabled: true } }],
    ["must contain {pod}", { tls, external: { enabled: true, host: "kafka.example.com" } }],
    ["ports for 10 brokers", { tls, replicas: 11, external: { ...external, type: "NodePort" } }],
    ["greater than autoscaling.maxReplicas", { autoscaling: { minReplicas: 11 } }],
    ["also for /metrics", { protocol: "SASL_PLAINTEXT", serviceMonitor: { enabled: true } }],
    ["demand a login", { settings: { "console.url": "https://weir.example.com" }, serviceMonitor: { enabled: true } }],
    ["prometheusUrl is required", { autoscaling: { kind: "keda" } }],
    ["/backup/keep", { backup: { url: "s3://vault", keep: "30" } }],
    ["is that of the brokers", { backup: { url: "s3://vault", serviceAccount: { name: "weir" } } }],
    ["backup.keyFileSecret is for gs://", { backup: { url: "s3://vault", keyFileSecret: "file" } }],
    ["The setting wal belongs to the chart. Use wal.kind.", { settings: { wal: "memory:" } }],
  ];
  for (const [message, values] of cases) helmTest(message, async () => await expect(renderChart(values)).rejects.toThrow(message));
});
