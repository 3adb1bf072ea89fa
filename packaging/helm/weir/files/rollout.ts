/**
 * The program of the Job that replaces the pods of several StatefulSets one at a time. Kubernetes would update all StatefulSets at once.
 * The runtime in Weir's executable runs it, so it needs no second image.
 *
 *   rollout.ts SELECTOR SECONDS   SECONDS limits the time for each pod.
 *
 * The exit code is 2 if the rollout has stopped. After any other failure, Kubernetes runs it again.
 */
import { readFileSync } from "node:fs";
import { chooseStep, isReady, type Pod, type StatefulSet, type Step } from "./next-step.ts";

const POLL_MS = 2_000;
const REQUEST_MS = 15_000;
const BROKER_MS = 3_000;
const HTTP_PORT = 8080;

const [selector = "", seconds = ""] = process.argv.slice(2);
const { KUBERNETES_SERVICE_HOST: host = "", KUBERNETES_SERVICE_PORT: port } = process.env;
const toUrlHost = (address: string): string => (address.includes(":") ? `[${address}]` : address);
const server = `https://${toUrlHost(host)}:${port}`;
const readAccount = (name: string): string => readFileSync(`/var/run/secrets/kubernetes.io/serviceaccount/${name}`, "utf8");
const namespace = readAccount("namespace");

async function ask(api: string, path: string, body?: object): Promise<unknown> {
  const response = await fetch(`${server}/${api}/namespaces/${namespace}/${path}`, {
    ...(body === undefined ? {} : { method: "POST", body: JSON.stringify(body) }),
    // The kubelet renews the token, so it is read each time.
    headers: { authorization: `Bearer ${readAccount("token")}`, "content-type": "application/json" },
    tls: { ca: readAccount("ca.crt") },
    signal: AbortSignal.timeout(REQUEST_MS),
  });
  const answer = (await response.json()) as { readonly message?: string };
  if (!response.ok) throw new Error(`${path}: ${response.status} ${answer.message}`);
  return answer;
}

async function list<Item>(api: string, resource: string): Promise<readonly Item[]> {
  return ((await ask(api, `${resource}?labelSelector=${encodeURIComponent(selector)}`)) as { readonly items: readonly Item[] }).items;
}

const unreached = new Set<string>();

/** A network policy or a service mesh may keep this Job from the brokers. Their readiness then decides alone. */
async function readProblem({ metadata: { name }, spec, status }: Pod): Promise<readonly (readonly [name: string, problem: string])[]> {
  const isTls = spec?.containers.some(({ readinessProbe }) => readinessProbe?.httpGet?.scheme === "HTTPS");
  try {
    const response = await fetch(`${isTls ? "https" : "http"}://${toUrlHost(status.podIP ?? "")}:${HTTP_PORT}/readyz?strict`, {
      // Like the kubelet's probe, this sends no secret, and the certificate does not name the pod's address.
      tls: { rejectUnauthorized: false },
      signal: AbortSignal.timeout(BROKER_MS),
    });
    const [reason = ""] = (await response.text()).split("\n");
    return response.status === 503 ? [[name, reason]] : [];
  } catch (error) {
    if (!unreached.has(name)) console.log(`Only the readiness of ${name} counts, because its port ${HTTP_PORT} does not respond: ${error}`);
    unreached.add(name);
    return [];
  }
}

async function takeStep(): Promise<Step> {
  const pods = await list<Pod>("api/v1", "pods");
  const sets = await list<StatefulSet>("apis/apps/v1", "statefulsets");
  const step = chooseStep(sets, pods, new Map((await Promise.all(pods.filter(isReady).map(readProblem))).flat()));
  if (step.kind !== "replace") return step;
  // An eviction obeys the disruption budget, so the drain of a node cannot take a second pod meanwhile.
  const { name, uid } = step.pod.metadata;
  const eviction = { apiVersion: "policy/v1", kind: "Eviction", metadata: { name }, deleteOptions: { preconditions: { uid } } };
  await ask("api/v1", `pods/${name}/eviction`, eviction);
  return step;
}

function stop(reason: string): never {
  console.error(
    `The rollout has stopped, because ${reason}\nThe remaining pods were not replaced. Fix the cause and upgrade again, or roll back.`,
  );
  process.exit(2);
}

// Process 1 ignores a signal that it does not handle.
process.on("SIGTERM", () => process.exit(1));

let [progressMs, said] = [performance.now(), ""];
for (;;) {
  const step = await takeStep().catch((error: unknown): Step => ({ kind: "wait", reason: `a request to Kubernetes fails: ${error}` }));
  if (step.kind === "done") break;
  if (step.kind === "fail") stop(step.reason);
  if (step.kind === "replace") progressMs = performance.now();
  else if (performance.now() - progressMs > Number(seconds) * 1000)
    stop(`${step.reason}. It has waited for ${seconds} s (rollout.podSeconds).`);
  const line = step.kind === "replace" ? `Replacing ${step.pod.metadata.name}` : `Waiting, because ${step.reason}`;
  if (line !== said) console.log(line);
  said = line;
  await Bun.sleep(POLL_MS);
}
console.log("All pods are up to date and ready.");
