/** One release of the chart on a control plane, with the objects that an operator provides. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { mustRunTool } from "../../support/tools.ts";
import { BUCKET_ENVIRONMENT } from "../hosts/bucket.ts";
import type { ControlPlane } from "./control-plane.ts";
import { CHART, type Values } from "./helm.ts";

export const NAMESPACE = "streams";
export const EXTERNAL_DOMAIN = "kafka.test";

export class Release {
  readonly #plane: ControlPlane;
  #password: string = crypto.randomUUID();

  private constructor(plane: ControlPlane) {
    this.#plane = plane;
  }

  /** Its namespace admits only pods of the strictest Pod Security Standard. The Secret `bucket` has the keys of the hosts' bucket. */
  static async prepare(plane: ControlPlane): Promise<Release> {
    const labels = { "pod-security.kubernetes.io/enforce": "restricted" };
    await plane.ask("POST", "/api/v1/namespaces", { metadata: { name: NAMESPACE, labels } });
    const release = new Release(plane);
    await release.#addSecret("bucket", BUCKET_ENVIRONMENT);
    return release;
  }

  /** Installs or upgrades it, and resolves with what Helm prints. */
  apply(values: Values, flags: readonly string[] = [], chart = CHART): Promise<string> {
    return this.#plane.run(
      ["helm", "upgrade", "--install", "weir", chart, `--namespace=${NAMESPACE}`, "--values=-", ...flags],
      JSON.stringify(values),
    );
  }

  /** The API server checks every field of these values' objects, and stores nothing. */
  async validate(values: Values): Promise<void> {
    const text = await this.#plane.run(
      ["helm", "template", "other", CHART, `--namespace=${NAMESPACE}`, "--values=-"],
      JSON.stringify(values),
    );
    await this.#plane.run(["kubectl", "create", "--dry-run=server", "--validate=strict", "--filename=-"], text);
  }

  /** Offers block devices in the class `local`. `devices`: zone -> path. */
  async addVolumes(devices: ReadonlyMap<string, string>, size: string): Promise<void> {
    const storageClass = {
      metadata: { name: "local" },
      provisioner: "kubernetes.io/no-provisioner",
      volumeBindingMode: "WaitForFirstConsumer",
    };
    await this.#plane.ask("POST", "/apis/storage.k8s.io/v1/storageclasses", storageClass);
    for (const [zone, path] of devices) {
      const matchExpressions = [{ key: "topology.kubernetes.io/zone", operator: "In", values: [zone] }];
      const spec = {
        ...{ storageClassName: "local", volumeMode: "Block", accessModes: ["ReadWriteOnce"], capacity: { storage: size }, local: { path } },
        nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions }] } },
      };
      await this.#plane.ask("POST", "/api/v1/persistentvolumes", { metadata: { name: zone }, spec });
    }
  }

  /** Adds the Secrets `tls` and `users`. Resolves with the path of alice's `--command-config` in `folder`. */
  async addLogin(folder: string): Promise<string> {
    const [key, certificate, settings] = ["tls.key", "tls.crt", "alice.properties"].map((name) => join(folder, name)) as [
      string,
      string,
      string,
    ];
    await mustRunTool([
      ...["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=weir"],
      ...["-addext", `subjectAltName=DNS:*.${EXTERNAL_DOMAIN}`, "-keyout", key, "-out", certificate],
    ]);
    await this.#addSecret("tls", { "tls.key": readFileSync(key, "utf8"), "tls.crt": readFileSync(certificate, "utf8") });
    await this.#addSecret("users", { alice: this.#password });
    const login = `org.apache.kafka.common.security.scram.ScramLoginModule required username="alice" password="${this.#password}";`;
    const lines = [
      "security.protocol=SASL_SSL",
      "sasl.mechanism=SCRAM-SHA-512",
      `ssl.truststore.location=${certificate}`,
      `sasl.jaas.config=${login}`,
    ];
    writeFileSync(settings, lines.join("\n"));
    return settings;
  }

  /** Changes alice's password in the Secret. Resolves with the path of a copy of her `--command-config` that has the new one. */
  async changePassword(settingsPath: string): Promise<string> {
    const former = this.#password;
    this.#password = crypto.randomUUID();
    await this.#plane.ask("PATCH", `/api/v1/namespaces/${NAMESPACE}/secrets/users`, { stringData: { alice: this.#password } });
    writeFileSync(`${settingsPath}.new`, readFileSync(settingsPath, "utf8").replace(former, this.#password));
    return `${settingsPath}.new`;
  }

  async #addSecret(name: string, stringData: Readonly<Record<string, string>>): Promise<void> {
    await this.#plane.ask("POST", `/api/v1/namespaces/${NAMESPACE}/secrets`, { metadata: { name }, stringData });
  }
}
