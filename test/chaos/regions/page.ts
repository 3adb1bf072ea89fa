/** Types the commands of docs/restore.md#a-second-region. Only the addresses are replaced. A command's comment says in which region it runs. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { repositoryRoot, runTool } from "../../support/tools.ts";
import { weirExecutable } from "../../support/weir-process.ts";
import type { Region } from "./region.ts";

export class Page {
  readonly #regions: readonly Region[];
  /** By command. */
  readonly #places = new Map<string, string>();
  readonly #typed = new Set<string>();

  constructor(...regions: readonly Region[]) {
    this.#regions = regions;
    const text = readFileSync(join(repositoryRoot, "docs", "restore.md"), "utf8").split("\n## A second region\n")[1] ?? "";
    for (const [, command = "", place = ""] of text.matchAll(/^weir (.*?) *(?:# at (\w+).*)?$/gm)) this.#places.set(command, place);
  }

  get untyped(): string[] {
    return [...this.#places.keys()].filter((command) => !this.#typed.has(command));
  }

  /** Runs the first command that begins with these words, and answers its JSON. */
  async type<Answer>(words: string, wantedExitCode = 0): Promise<Answer> {
    const [command = "", place] = this.#places.entries().find(([each]) => each.startsWith(words)) ?? [];
    const region = this.#regions.find(({ name }) => name === place);
    if (region === undefined) throw new Error(`the page has no command "weir ${words}" with a region`);
    this.#typed.add(command);
    const line = this.#regions.reduce((text, { name, farBootstrap }) => text.replace(`${name}-1:9092`, farBootstrap), command);
    const args = [...line.split(" "), "--bootstrap-server", region.bootstrap, "--output", "json"];
    const { exitCode, stdout, stderr } = await runTool([weirExecutable, ...args], { timeoutMs: 120_000 });
    if (exitCode !== wantedExitCode)
      throw new Error(`weir ${command} at ${place} exited with ${exitCode}:\n${stdout.slice(-3000)}${stderr}`);
    return JSON.parse(stdout);
  }
}
