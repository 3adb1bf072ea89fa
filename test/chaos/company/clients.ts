/** Runs the clients of `../cluster/load/company/`, whose first lines describe the commands. */
import { mkdirSync } from "node:fs";
import { dirname, join } from "node:path";
import { LineProgram } from "../../support/line-program.ts";
import { mustRunTool, repositoryRoot } from "../../support/tools.ts";

const EXECUTABLE = join(repositoryRoot, "build", "chaos", "company-clients");
const COMMAND_TIMEOUT_MS = 300_000;

export type Operation = "transaction" | "offset commit" | "heartbeat" | "scrape";

export interface OperationFigures {
  readonly count: number;
  /** How many applications have succeeded since the last `begin` or `roll-call`. */
  readonly clients: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly maxMs: number;
}

export interface ClientFigures {
  /** These four count from the last `begin`. */
  readonly operations: Readonly<Partial<Record<Operation, OperationFigures>>>;
  readonly requests: Readonly<Record<string, number>>;
  readonly errors: readonly string[];
  readonly handshakes: number;
  /** These three count from the start. */
  readonly findings: readonly string[];
  readonly cpuMs: number;
  readonly verified: number;
}

export async function buildCompanyClients(): Promise<void> {
  mkdirSync(dirname(EXECUTABLE), { recursive: true });
  const cwd = join(repositoryRoot, "test", "chaos", "cluster", "load");
  await mustRunTool(["go", "build", "-p", "2", "-o", EXECUTABLE, "./company"], { cwd, timeoutMs: 600_000 });
}

export class CompanyClients {
  readonly #program: LineProgram;
  #answer = Promise.withResolvers<string>();

  constructor(wrapper: readonly string[], flags: Readonly<Record<string, string | number>>) {
    const args = Object.entries(flags).map(([name, value]) => `-${name}=${value}`);
    this.#program = new LineProgram([...wrapper, EXECUTABLE, ...args], (line) => this.#answer.resolve(line));
  }

  /** The program ends with its input, or with its machine. */
  [Symbol.dispose](): void {
    this.#program.end();
  }

  /** One command at a time. */
  async tell(command: "create" | "start" | "begin" | "roll-call" | "figures" | "verify"): Promise<ClientFigures> {
    this.#answer = Promise.withResolvers();
    this.#program.writeLine(command);
    const timer = setTimeout(this.#answer.reject, COMMAND_TIMEOUT_MS, new Error(`the clients do not finish "${command}"`));
    const line = await Promise.race([this.#answer.promise, this.#program.exited]).finally(() => clearTimeout(timer));
    if (typeof line === "number") throw new Error(`the clients have ended with exit code ${line}: ${this.#program.errors}`);
    return JSON.parse(line);
  }
}
