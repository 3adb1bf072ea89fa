/** A broker with logins and an authorizer, and its HTTP API as any of its users. `root` is a super user. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { STANDARD_AUTHORIZER } from "../../src/config/security/authorizer-settings.ts";
import { getFreePortRun } from "./ports.ts";
import { TemporaryFolder } from "./temporary.ts";
import { mustRunTool } from "./tools.ts";
import { WeirProcess, weirExecutable } from "./weir-process.ts";

export const ROOT = "root";
export const passwordOf = (user: string): string => `password-of-${Buffer.from(user).toString("hex")}`;
export const basicLogin = (user: string, password = passwordOf(user)): string => `Basic ${Buffer.from(`${user}:${password}`).toBase64()}`;

export class SecuredBroker {
  readonly folder: TemporaryFolder;
  readonly weir: WeirProcess;
  readonly url: string;

  private constructor(folder: TemporaryFolder, weir: WeirProcess) {
    this.folder = folder;
    this.weir = weir;
    this.url = `http://${weir.host}:${weir.httpPort}`;
  }

  /** `users` have no permissions. */
  static async start(
    users: readonly string[] = [],
    more: Readonly<Record<string, string>> = {},
    environment: Readonly<Record<string, string>> = {},
    { isImpaired = false } = {},
  ): Promise<SecuredBroker> {
    const folder = new TemporaryFolder("secured");
    const kafkaPort = Number(/:(\d+)/.exec(more.listeners ?? "")?.[1] ?? getFreePortRun(1));
    const settings = {
      listeners: `SASL_PLAINTEXT://127.0.0.1:${kafkaPort}`,
      wal: `file:${join(folder.path, "wal")}?size=64MiB`,
      "sasl.enabled.mechanisms": "SCRAM-SHA-256,SCRAM-SHA-512",
      "authorizer.class.name": STANDARD_AUTHORIZER,
      "super.users": `User:${ROOT}`,
      ...more,
    };
    const args = [ROOT, ...users].flatMap((user) => {
      const file = join(folder.path, `${user}.password`);
      writeFileSync(file, passwordOf(user), { mode: 0o600 });
      return ["--add-scram", `SCRAM-SHA-512=[name=${user},password-file=${file}]`];
    });
    return new SecuredBroker(folder, await WeirProcess.start({ folder: folder.path, kafkaPort, settings, args, environment, isImpaired }));
  }

  /** `path` is below /api/v1. `login`: the header Authorization, or null for none. */
  fetch(method: string, path: string, body?: unknown, login: string | null = basicLogin(ROOT)): Promise<Response> {
    const headers = {
      ...(login === null ? {} : { authorization: login }),
      ...(body === undefined ? {} : { "content-type": "application/json" }),
    };
    return fetch(`${this.url}/api/v1${path}`, { method, headers, body: body === undefined ? null : JSON.stringify(body) });
  }

  /** As `fetch`. Throws unless the answer is a success. */
  async must<Answer>(method: string, path: string, body?: unknown, login?: string): Promise<Answer> {
    const answer = await this.fetch(method, path, body, login);
    if (!answer.ok) throw new Error(`${method} ${path}: ${answer.status} ${await answer.text()}`);
    return (answer.status === 204 ? undefined : await answer.json()) as Answer;
  }

  /** Registers an Avro schema as `root`. */
  async register(subject: string, schema: unknown): Promise<void> {
    const init = { method: "POST", headers: { authorization: basicLogin(ROOT) }, body: JSON.stringify({ schema: JSON.stringify(schema) }) };
    const answer = await fetch(`${this.url}/registry/subjects/${encodeURIComponent(subject)}/versions`, init);
    if (!answer.ok) throw new Error(`${subject}: ${answer.status} ${await answer.text()}`);
  }

  /** Runs a verb of `weir`, and answers what it has printed. Throws if it fails. */
  run(words: readonly string[], { user = ROOT, password = passwordOf(user), mechanism = "SCRAM-SHA-512", stdin = "" }: VerbOptions = {}) {
    const file = join(this.folder.path, `${Bun.hash(`${user} ${password} ${mechanism}`)}.properties`);
    const jaas = `org.apache.kafka.common.security.scram.ScramLoginModule required username="${user}" password="${password}";`;
    writeFileSync(file, `security.protocol=SASL_PLAINTEXT\nsasl.mechanism=${mechanism}\nsasl.jaas.config=${jaas}\n`);
    return mustRunTool([weirExecutable, ...words, "--bootstrap-server", this.weir.bootstrap, "--command-config", file], { stdin });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.weir.kill();
    this.folder[Symbol.dispose]();
  }
}

interface VerbOptions {
  readonly user?: string;
  readonly password?: string;
  readonly mechanism?: string;
  readonly stdin?: string;
}
