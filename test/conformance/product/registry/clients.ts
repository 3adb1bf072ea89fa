/**
 * Three client libraries of a schema registry, each in a program that takes these commands. Each command uses a new registry client, so no
 * answer comes from a client's cache.
 */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { whyNoPythonClient } from "../../../support/installed-tools.ts";
import { LineProgram } from "../../../support/line-program.ts";
import { hasTool, mustRunTool, repositoryRoot } from "../../../support/tools.ts";
import { hasWeir, weirMissing } from "../../../support/weir-process.ts";

export const CLIENT_NAMES = ["python", "javascript", "go"] as const;
export type ClientName = (typeof CLIENT_NAMES)[number];
export type SchemaType = "AVRO" | "PROTOBUF" | "JSON";

export interface Schema {
  readonly schemaType: SchemaType;
  readonly schema: string;
  readonly references?: readonly { readonly name: string; readonly subject: string; readonly version: number }[];
}

export interface Address {
  readonly registry: string;
  /** "USER:PASSWORD" for HTTP Basic. */
  readonly login?: string;
}

interface OnTopic extends Address {
  readonly bootstrap: string;
  /** Only Python: more settings of its Kafka clients. */
  readonly kafka?: Readonly<Record<string, string>>;
  readonly topic: string;
  /** For Protobuf: the message's full name, and a FileDescriptorSet in base64. Go uses the registry's text instead of the set. */
  readonly message?: string | undefined;
  readonly descriptors?: string | undefined;
}

export interface Write extends OnTopic {
  readonly schema: Schema;
  readonly values: readonly unknown[];
  /** The last two stand for auto.register.schemas=false, without and with use.latest.version. */
  readonly mode: "register" | "look-up" | "latest";
  readonly normalize: boolean;
  /** The schema's GUID goes into a header, and the value has no prefix. */
  readonly header: boolean;
}

export type Command =
  | ({ readonly name: "write" } & Write)
  | ({ readonly name: "read"; readonly type: SchemaType; readonly count: number } & OnTopic)
  | ({ readonly name: "call"; readonly method: string; readonly args: readonly unknown[] } & Address)
  /** Only Go. Answers the FileDescriptorSet of `order.proto`. */
  | { readonly name: "compile"; readonly files: Readonly<Record<string, string>> };

/** `status` and `code` are those of the registry's refusal, as the library reports them. */
export interface Outcome {
  readonly result?: unknown;
  readonly error?: string;
  readonly status?: number;
  readonly code?: number;
}

const pythonHome = join(repositoryRoot, "build", "serializers", "python");
const nodeHome = join(repositoryRoot, "build", "serializers", "node");
const NODE_PACKAGE = "@confluentinc/schemaregistry";

export function whyNoClients(): string | undefined {
  if (!hasWeir) return weirMissing;
  if (!hasTool("go") || !hasTool("node")) return "needs Go and Node.js";
  const manifest = join(nodeHome, "node_modules", NODE_PACKAGE, "package.json");
  const installed = existsSync(manifest) ? JSON.parse(readFileSync(manifest, "utf8")).version : "none";
  if (!readFileSync(join(repositoryRoot, ".ci", "install"), "utf8").includes(`${NODE_PACKAGE}@${installed}"`)) {
    return `needs build/serializers/node with the ${NODE_PACKAGE} that .ci/install pins`;
  }
  return whyNoPythonClient("confluent-kafka", pythonHome)?.replace("build/venv", "build/serializers/python");
}

export class Client<Order = Command> {
  readonly #program: LineProgram;
  readonly #waiting: ((outcome: Outcome) => void)[] = [];

  constructor(command: readonly string[]) {
    // The libraries bring the SDKs of clouds for their encryption rules.
    const sink = (line: string) => this.#waiting.shift()?.(JSON.parse(line));
    this.#program = new LineProgram(["env", "AWS_EC2_METADATA_DISABLED=true", ...command], sink);
  }

  /** Rejects if the program ends first. */
  try(command: Order): Promise<Outcome> {
    return new Promise((resolve, reject) => {
      this.#waiting.push(resolve);
      void this.#program.exited.then(() => reject(new Error(`the client has ended: ${this.#program.errors}`)));
      this.#program.writeLine(JSON.stringify(command));
    });
  }

  async must(command: Order): Promise<unknown> {
    const { result, error } = await this.try(command);
    if (error !== undefined) throw new Error(`${JSON.stringify(command).slice(0, 300)}: ${error}`);
    return result;
  }

  kill(): Promise<void> {
    return this.#program.kill();
  }
}

export function startPythonClient(): Client {
  return new Client([join(pythonHome, "bin", "python"), join(import.meta.dir, "client.py")]);
}

/** The Go program is built on first use. */
export async function startClients(): Promise<Record<ClientName, Client>> {
  const executable = join(repositoryRoot, "build", "conformance", "registry-client");
  const cwd = join(import.meta.dir, "go");
  await mustRunTool(["go", "build", "-buildvcs=false", "-p", "2", "-o", executable, "."], { cwd, timeoutMs: 600_000 });
  return {
    python: startPythonClient(),
    javascript: new Client(["node", join(import.meta.dir, "client.mjs"), nodeHome]),
    go: new Client([executable]),
  };
}
