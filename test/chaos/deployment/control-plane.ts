/** Kubernetes without nodes: etcd, the API server, the controllers and the scheduler, in namespaces of their own. */
import { generateKeyPairSync } from "node:crypto";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { LineProgram } from "../../support/line-program.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { mustRunTool, runTool, type ToolResult } from "../../support/tools.ts";
import { waitUntil } from "../cluster/stage.ts";
import { Namespaces } from "../hosts/namespaces.ts";
import { KUBERNETES_BIN, type Manifest } from "./helm.ts";

const TOOL_TIMEOUT_MS = 600_000;
const API_SERVER = [
  ...[
    "kube-apiserver",
    "--etcd-servers=http://127.0.0.1:2379",
    "--cert-dir=.",
    "--bind-address=127.0.0.1",
    "--advertise-address=192.0.2.1",
  ],
  ...[
    "--endpoint-reconciler-type=none",
    "--token-auth-file=tokens",
    "--authorization-mode=RBAC",
    "--service-cluster-ip-range=10.96.0.0/24",
  ],
  ...["--service-account-issuer=test", "--service-account-key-file=signing.key", "--service-account-signing-key-file=signing.key"],
  // No controller would remove these taints and finalizers.
  "--disable-admission-plugins=TaintNodesByCondition,StorageObjectInUseProtection",
];
const CLIENT = ["--kubeconfig=config", "--leader-elect=false", "--secure-port=0"];
const CONTROLLERS = "--controllers=statefulset,deployment,replicaset,job,disruption,serviceaccount,persistentvolume-binder";

export const API_VARIABLES = { KUBERNETES_SERVICE_HOST: "127.0.0.1", KUBERNETES_SERVICE_PORT: "6443" };

export class ControlPlane {
  readonly #folder: TemporaryFolder;
  readonly #namespaces: Namespaces;
  readonly #programs: LineProgram[] = [];

  private constructor(folder: TemporaryFolder, namespaces: Namespaces) {
    this.#folder = folder;
    this.#namespaces = namespaces;
  }

  static async start(): Promise<ControlPlane> {
    const folder = new TemporaryFolder("kubernetes");
    const plane = new ControlPlane(folder, await Namespaces.open('ip link set lo up; cd "$1"', [folder.path]));
    await plane.#start().catch(async (error: unknown) => {
      const errors = plane.#programs.map((program) => program.errors.slice(-800)).join("\n");
      await plane[Symbol.asyncDispose]();
      throw new Error(`Kubernetes did not start: ${error}\n${errors}`);
    });
    return plane;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#namespaces.close();
    this.#folder[Symbol.dispose]();
  }

  /** Runs `helm`, `kubectl` or a shell as the administrator, and resolves with the output. */
  run(command: readonly string[], stdin = ""): Promise<string> {
    return mustRunTool(this.#wrap(command), { stdin, timeoutMs: TOOL_TIMEOUT_MS });
  }

  /** Runs a program that reaches the API server at `API_VARIABLES`. */
  runBeside(program: string): Promise<ToolResult> {
    return runTool(this.#wrap([program]), { timeoutMs: TOOL_TIMEOUT_MS });
  }

  readCertificate(): string {
    return readFileSync(join(this.#folder.path, "apiserver.crt"), "utf8");
  }

  /** One request to the API server. A PATCH is a merge patch. */
  async ask(method: string, path: string, body?: unknown): Promise<Manifest> {
    const answer = await fetch(`http://localhost${path}`, {
      ...{ method, unix: join(this.#folder.path, "api.socket") },
      headers: { "content-type": method === "PATCH" ? "application/merge-patch+json" : "application/json" },
      body: body === undefined ? null : JSON.stringify(body),
    });
    if (!answer.ok) throw new Error(`${method} ${path}: ${answer.status} ${await answer.text()}`);
    return (await answer.json()) as Manifest;
  }

  async #start(): Promise<void> {
    const token = crypto.randomUUID();
    const { privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
    const config = {
      ...{ apiVersion: "v1", kind: "Config", "current-context": "test" },
      clusters: [{ name: "test", cluster: { server: "https://127.0.0.1:6443", "certificate-authority": "apiserver.crt" } }],
      users: [{ name: "admin", user: { token } }],
      contexts: [{ name: "test", context: { cluster: "test", user: "admin" } }],
    };
    const files = {
      tokens: `${token},admin,1,system:masters\n`,
      "signing.key": privateKey.export({ type: "sec1", format: "pem" }),
      config: JSON.stringify(config),
    };
    for (const [name, text] of Object.entries(files)) writeFileSync(join(this.#folder.path, name), text, { mode: 0o600 });
    this.#launch([
      "etcd",
      "--data-dir=etcd",
      "--unsafe-no-fsync",
      "--listen-client-urls=http://127.0.0.1:2379",
      "--advertise-client-urls=http://127.0.0.1:2379",
    ]);
    this.#launch(API_SERVER);
    await waitUntil("the API server has a certificate", async () => existsSync(join(this.#folder.path, "apiserver.key")));
    this.#launch(["kubectl", "proxy", "--unix-socket=api.socket"]);
    await waitUntil("the API server answers", () => this.ask("GET", "/api/v1/namespaces/default").then(() => true));
    this.#launch(["kube-controller-manager", ...CLIENT, CONTROLLERS]);
    this.#launch(["kube-scheduler", ...CLIENT]);
  }

  #launch(command: readonly string[]): void {
    this.#programs.push(new LineProgram(this.#wrap(command), () => {}));
  }

  #wrap(command: readonly string[]): string[] {
    const { path } = this.#folder;
    return [
      ...this.#namespaces.wrapper,
      "env",
      "-i",
      `PATH=${KUBERNETES_BIN}:/usr/bin:/bin`,
      `HOME=${path}`,
      `KUBECONFIG=${path}/config`,
      ...command,
    ];
  }
}
