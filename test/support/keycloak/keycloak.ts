/** A real Keycloak on 127.0.0.1, with the realm `company`. It runs from a copy, because it writes into its own folder. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { askUntil } from "../local-brokers.ts";
import { getFreePortRun } from "../ports.ts";
import { TemporaryFolder } from "../temporary.ts";
import { hasTool, repositoryRoot } from "../tools.ts";

const HOME = join(repositoryRoot, "build", "keycloak");
const VERSION = /^version=(.+)$/m.exec(readFileSync(join(import.meta.dir, "setup.sh"), "utf8"))?.[1];
const INSTALLED = join(HOME, "installed");
const ADMIN = { username: "admin", password: "the password of Keycloak's admin" };
const START_WITHIN_MS = 600_000;

export const hasKeycloak = hasTool("java") && existsSync(INSTALLED) && readFileSync(INSTALLED, "utf8").trim() === VERSION;
export const keycloakMissing = `needs Java and Keycloak ${VERSION}: run test/support/keycloak/setup.sh`;

export class Keycloak {
  readonly #port = getFreePortRun(1);
  readonly origin = `http://localhost:${this.#port}`;
  readonly issuer = `${this.origin}/realms/company`;
  readonly #folder = new TemporaryFolder("keycloak");
  #child: ChildProcess | undefined;
  #log = "";

  /** `realm` has the clients, users and groups, in the format of Keycloak's export. */
  constructor(realm: object) {
    cpSync(join(HOME, "server"), this.#folder.path, { recursive: true });
    const imports = join(this.#folder.path, "data", "import");
    mkdirSync(imports, { recursive: true });
    writeFileSync(join(imports, "company-realm.json"), JSON.stringify({ id: "company", realm: "company", enabled: true, ...realm }));
  }

  /** Starts it, or starts it again with its keys and users. */
  async start(): Promise<void> {
    const options = ["--import-realm", "--http-host=127.0.0.1", `--http-port=${this.#port}`, `--hostname=${this.origin}`];
    const env = {
      ...process.env,
      KC_BOOTSTRAP_ADMIN_USERNAME: ADMIN.username,
      KC_BOOTSTRAP_ADMIN_PASSWORD: ADMIN.password,
      JAVA_OPTS_APPEND: "-XX:TieredStopAtLevel=1",
    };
    // The script passes SIGTERM on to Java, or has been replaced by it.
    const child = spawn(join(this.#folder.path, "bin", "kc.sh"), ["start-dev", ...options], { env, stdio: ["ignore", "pipe", "pipe"] });
    this.#child = child;
    for (const output of [child.stdout, child.stderr]) output.on("data", (chunk) => (this.#log += chunk));
    const isUp = async (): Promise<boolean> => {
      if (child.exitCode !== null || child.signalCode !== null) throw new Error(`Keycloak has ended:\n${this.#log.slice(-4000)}`);
      return this.#requestAdminToken().then(Boolean, () => false);
    };
    await askUntil(isUp, Boolean, START_WITHIN_MS);
  }

  async stop(): Promise<void> {
    const child = this.#child;
    if (child === undefined || child.exitCode !== null || child.signalCode !== null) return;
    child.kill("SIGTERM");
    await once(child, "exit");
  }

  /** Returns a token of the client's service account. */
  requestToken(clientId: string, secret: string): Promise<string> {
    return this.#grant(this.issuer, { grant_type: "client_credentials", client_id: clientId, client_secret: secret });
  }

  /** Adds a key that signs all further tokens. The former keys stay published. */
  async rotateKey(): Promise<void> {
    const key = { name: "rotated", providerId: "rsa-generated", providerType: "org.keycloak.keys.KeyProvider", parentId: "company" };
    const answer = await fetch(`${this.origin}/admin/realms/company/components`, {
      method: "POST",
      headers: { authorization: `Bearer ${await this.#requestAdminToken()}`, "content-type": "application/json" },
      body: JSON.stringify({ ...key, config: { priority: ["1000"] } }),
    });
    if (!answer.ok) throw new Error(`Keycloak has not added the key: ${answer.status} ${await answer.text()}`);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop();
    this.#folder[Symbol.dispose]();
  }

  #requestAdminToken(): Promise<string> {
    return this.#grant(`${this.origin}/realms/master`, { grant_type: "password", client_id: "admin-cli", ...ADMIN });
  }

  async #grant(realm: string, form: Record<string, string>): Promise<string> {
    const answer = await fetch(`${realm}/protocol/openid-connect/token`, { method: "POST", body: new URLSearchParams(form) });
    if (!answer.ok) throw new Error(`Keycloak gives no token: ${answer.status} ${await answer.text()}`);
    return ((await answer.json()) as { access_token: string }).access_token;
  }
}
