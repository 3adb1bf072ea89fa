/**
 * Stands in for the kubelets, the network and the DNS of a cluster. Each scheduled pod of one namespace becomes a host with a new address, and its
 * containers run from the image. The address vanishes with the pod. A container that ends is restarted. The pods of Jobs run beside the API server.
 */
import { mkdtempSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { waitUntil } from "../cluster/stage.ts";
import type { Host } from "../hosts/host.ts";
import type { Hosts } from "../hosts/hosts.ts";
import { readChildren } from "../hosts/namespaces.ts";
import { createContainer } from "./container.ts";
import { API_VARIABLES, type ControlPlane } from "./control-plane.ts";
import type { Manifest } from "./helm.ts";
import type { Image } from "./image.ts";
import { publishNames } from "./names.ts";
import { expandVariables, resolveEnvironment } from "./pod-environment.ts";
import { readSecret, syncVolumes } from "./pod-volumes.ts";

const POLL_MS = 400;
const SYNC_MS = 5_000;
const BACK_OFF_MS = 10_000;
const ZONE_LABEL = "topology.kubernetes.io/zone";

export interface KubeletOptions {
  readonly plane: ControlPlane;
  readonly hosts: Hosts;
  readonly image: Image;
  readonly namespace: string;
  /** Each gets one node. */
  readonly zones: readonly string[];
  /** POD.DOMAIN leads to a pod too, in place of its load balancer. */
  readonly externalDomain: string;
  /** A name leads to its former address for so long after its pod has got another one. */
  readonly dnsCacheMs: number;
  /** Tag -> the executable in the image of that tag. Other tags have that of `image`. */
  readonly executables: Readonly<Record<string, string | undefined>>;
}

export interface RunningPod {
  readonly manifest: Manifest;
  readonly host: Host;
  isReady: boolean;
  /** It has been ready, and is not stopping. A probe that is late on a busy machine does not change that. */
  isServing: boolean;
  restartCount: number;
}

export class Kubelet {
  readonly findings: string[] = [];
  /** A container that ends by itself with another exit code is a finding. */
  readonly expectedExitCodes = new Set<number>();
  /** What the containers of Jobs have written, oldest first. */
  readonly jobLogs: string[] = [];
  readonly #options: KubeletOptions;
  readonly #path: string;
  /** Node -> its zone and boot id. Pods of one node share a kernel. */
  readonly #nodes = new Map<string, { readonly zone: string; readonly bootId: string }>();
  /** By uid. */
  readonly #running = new Map<string, RunningPod>();
  readonly #seen = new Set<string>();
  readonly #deleted = new Set<string>();
  /** Name -> the address that the caches have. */
  readonly #names = new Map<string, string>();
  #isStopped = false;

  private constructor(options: KubeletOptions) {
    this.#options = options;
    this.#path = `/api/v1/namespaces/${options.namespace}`;
  }

  static async start(options: KubeletOptions): Promise<Kubelet> {
    const kubelet = new Kubelet(options);
    for (const zone of options.zones) {
      const name = `node-${zone}`;
      const resources = { cpu: "8", memory: "32Gi", pods: "20" };
      const metadata = { name, labels: { [ZONE_LABEL]: zone, "kubernetes.io/hostname": name } };
      await options.plane.ask("POST", "/api/v1/nodes", { metadata, status: { capacity: resources, allocatable: resources } });
      kubelet.#nodes.set(name, { zone, bootId: crypto.randomUUID() });
    }
    kubelet.#noteFailure("watching pods", kubelet.#watch());
    return kubelet;
  }

  [Symbol.dispose](): void {
    this.#isStopped = true;
  }

  get pods(): RunningPod[] {
    return [...this.#running.values()];
  }

  /** Resolves when there are exactly so many pods, and all are ready. Rejects at the first finding. */
  async waitForPods(count: number): Promise<void> {
    const hasThem = (): boolean => this.pods.length === count && this.pods.every((pod) => pod.isReady);
    await waitUntil(`${count} pods are ready`, async () => this.findings.length > 0 || hasThem());
    if (this.findings.length > 0) throw new Error(this.findings.join("\n"));
  }

  /** Whether the probe of the pod's container succeeds now. */
  async probe({ manifest, host }: RunningPod, kind: "livenessProbe" | "readinessProbe"): Promise<boolean> {
    const [container] = manifest.spec.containers;
    const { httpGet, timeoutSeconds } = container[kind];
    const { containerPort } = container.ports.find(({ name }: Manifest) => name === httpGet.port);
    const url = `${httpGet.scheme.toLowerCase()}://127.0.0.1:${await host.forward(containerPort)}${httpGet.path}`;
    const options = { signal: AbortSignal.timeout(timeoutSeconds * 1000), keepalive: false, tls: { rejectUnauthorized: false } };
    return (await fetch(url, options).catch(() => undefined))?.ok === true;
  }

  /** As when it runs out of memory. Resolves when the next container of the pod is ready. */
  async killContainer(pod: RunningPod): Promise<void> {
    const { restartCount } = pod;
    this.expectedExitCodes.add(137);
    process.kill(readChildren(pod.host.pid!)[0]!, "SIGKILL");
    await waitUntil("the container is ready again", async () => pod.restartCount > restartCount && pod.isReady);
    this.expectedExitCodes.delete(137);
  }

  async #watch(): Promise<void> {
    while (!this.#isStopped) {
      for (const pod of (await this.#options.plane.ask("GET", `${this.#path}/pods`)).items) {
        const { uid, name, deletionTimestamp } = pod.metadata;
        if (deletionTimestamp !== undefined) this.#deleted.add(uid);
        if (pod.spec.nodeName === undefined || this.#seen.has(uid)) continue;
        this.#seen.add(uid);
        this.#noteFailure(`pod ${name}`, pod.spec.restartPolicy === "Never" ? this.#runJobPod(pod) : this.#runPod(pod));
      }
      await Bun.sleep(POLL_MS);
    }
  }

  #noteFailure(what: string, work: Promise<void>): void {
    work.catch((error: unknown) => this.#isStopped || this.findings.push(`${what}: ${error}`));
  }

  async #runPod(scheduled: Manifest): Promise<void> {
    const { hosts, plane } = this.#options;
    const { uid, name } = scheduled.metadata;
    const { zone, bootId } = this.#nodes.get(scheduled.spec.nodeName)!;
    const host = await hosts.add(zone);
    writeFileSync(join(host.diskPath, "..", "boot_id"), `${bootId}\n`);
    const manifest = { ...scheduled, status: { podIP: host.address, hostIP: host.address } };
    const pod = { manifest, host, isReady: false, isServing: false, restartCount: 0 };
    this.#running.set(uid, pod);
    this.#addNames(pod);

    await this.#initialize(pod);
    while (this.#isWanted(pod)) await this.#runContainer(pod);
    if (this.#isStopped) return;

    pod.isReady = pod.isServing = false;
    const graceSeconds = scheduled.spec.terminationGracePeriodSeconds;
    const timer = setTimeout(() => this.findings.push(`pod ${name} has not ended in its grace period`), graceSeconds * 1000);
    const exitCode = host.pid === undefined ? 0 : await host.stop();
    clearTimeout(timer);
    if (exitCode !== 0 && !this.expectedExitCodes.has(exitCode))
      this.findings.push(`the container of ${name} ended with ${exitCode} after SIGTERM`);
    await host.lose();
    this.#running.delete(uid);
    await plane.ask("DELETE", `${this.#path}/pods/${name}`, { gracePeriodSeconds: 0, preconditions: { uid } });
  }

  async #runJobPod(pod: Manifest): Promise<void> {
    const { plane, hosts } = this.#options;
    const [container] = pod.spec.containers;
    const folder = mkdtempSync(join(hosts.clients.diskPath, "job-"));
    const { exitCode, stdout, stderr } = await plane.runBeside(await this.#createContainer(pod, container, folder));
    this.jobLogs.push(stdout + stderr);
    const containerStatuses = [{ name: container.name, state: { terminated: { exitCode } } }];
    await this.#report(pod, { phase: exitCode === 0 ? "Succeeded" : "Failed", containerStatuses });
  }

  async #initialize({ manifest, host }: RunningPod): Promise<void> {
    for (const container of manifest.spec.initContainers ?? []) {
      const { exitCode, stderr } = await host.run([await this.#createContainer(manifest, container, host.diskPath)]);
      if (exitCode !== 0) throw new Error(`${container.name} ended with ${exitCode}: ${stderr}`);
    }
  }

  #isWanted({ manifest }: RunningPod): boolean {
    return !this.#deleted.has(manifest.metadata.uid) && !this.#isStopped;
  }

  /** Until the pod is deleted, or the container has ended and its back-off is over. */
  async #runContainer(pod: RunningPod): Promise<void> {
    const { manifest, host } = pod;
    const [container] = manifest.spec.containers;
    host.launch({ executable: await this.#createContainer(manifest, container, host.diskPath), restarts: false });
    await this.#reportContainer(pod, false, { state: { running: {} } });
    let [failures, syncedMs] = [0, performance.now()];
    while (host.exitCodes.length === pod.restartCount) {
      if (!this.#isWanted(pod)) return;
      failures = (await this.probe(pod, "readinessProbe")) ? 0 : failures + 1;
      const isReady = failures === 0 || (pod.isReady && failures < container.readinessProbe.failureThreshold);
      if (isReady !== pod.isReady) await this.#reportContainer(pod, isReady, { state: { running: {} } });
      if (performance.now() > syncedMs + SYNC_MS) {
        await syncVolumes(this.#options.plane, manifest, host.diskPath);
        syncedMs = performance.now();
      }
      await Bun.sleep(POLL_MS);
    }
    const terminated = { exitCode: host.exitCodes.at(-1)!, message: host.log().slice(-2000) };
    if (!this.expectedExitCodes.has(terminated.exitCode)) throw new Error(`it ended with ${terminated.exitCode}:\n${terminated.message}`);
    await this.#reportContainer(pod, false, { state: { waiting: { reason: "CrashLoopBackOff" } }, lastState: { terminated } });
    // The kubelet restarts a container at once the first time, and then doubles its wait.
    const dueMs = performance.now() + (pod.restartCount === 0 ? 0 : BACK_OFF_MS * 2 ** (pod.restartCount - 1));
    pod.restartCount++;
    while (this.#isWanted(pod) && performance.now() < dueMs) await Bun.sleep(POLL_MS);
  }

  async #reportContainer(pod: RunningPod, isReady: boolean, states: Manifest): Promise<void> {
    const conditions = [{ type: "Ready", status: isReady ? "True" : "False", lastTransitionTime: new Date().toISOString() }];
    const containerStatuses = [{ name: pod.manifest.spec.containers[0].name, ready: isReady, restartCount: pod.restartCount, ...states }];
    await this.#report(pod.manifest, { phase: "Running", podIP: pod.host.address, conditions, containerStatuses });
    pod.isReady = isReady;
    pod.isServing ||= isReady;
  }

  async #report({ metadata }: Manifest, status: Manifest): Promise<void> {
    await this.#options.plane.ask("PATCH", `${this.#path}/pods/${metadata.name}/status`, { status });
  }

  #addNames({ manifest, host }: RunningPod): void {
    const { hosts, namespace, externalDomain, dnsCacheMs } = this.#options;
    const { hostname, subdomain } = manifest.spec;
    const names =
      subdomain === undefined ? [] : [`${hostname}.${subdomain}.${namespace}.svc.cluster.local`, `${hostname}.${externalDomain}`];
    const publish = (): void => publishNames([hosts.clients, ...hosts.present.filter(({ state }) => state === "running")], this.#names);
    const learn = (): void => {
      for (const name of names) this.#names.set(name, host.address);
      if (!this.#isStopped) publish();
    };
    if (names.some((name) => this.#names.has(name))) {
      publish();
      setTimeout(learn, dnsCacheMs);
    } else learn();
  }

  /** Its volumes have what their sources hold now. */
  async #createContainer(pod: Manifest, container: Manifest, diskPath: string): Promise<string> {
    const { plane, image, executables } = this.#options;
    const volumes = await syncVolumes(plane, pod, diskPath);
    const environment = { ...API_VARIABLES, ...(await resolveEnvironment(pod, container, (name) => readSecret(plane, pod, name))) };
    const { runAsUser, runAsGroup } = pod.spec.securityContext;
    const place = (uses: readonly Manifest[] = []) =>
      Object.fromEntries(uses.map(({ name, mountPath, devicePath }) => [mountPath ?? devicePath, volumes.get(name)!]));
    return createContainer({ diskPath }, image, {
      args: container.args.map((text: string) => expandVariables(text, environment)),
      environment,
      executable: executables[container.image.split(":").at(-1)],
      user: `${runAsUser}:${runAsGroup}`,
      isReadOnly: container.securityContext.readOnlyRootFilesystem,
      mounts: place(container.volumeMounts),
      devices: place(container.volumeDevices),
    });
  }
}
