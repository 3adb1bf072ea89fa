/** Two real processes: the one that stays learns at once that the other was killed, and talks to the next one that takes its place. */
import { afterAll, expect, test } from "bun:test";
import { join } from "node:path";
import { LineProgram } from "../support/line-program.ts";

const programs: LineProgram[] = [];

afterAll(async () => {
  await Promise.all(programs.map((program) => program.kill()));
});

class PeerProcess {
  readonly program: LineProgram;
  private readonly lines: string[] = [];
  private wake = (): void => {};

  constructor(nodeId: number) {
    this.program = new LineProgram([process.execPath, join(import.meta.dir, "peer-program.ts"), String(nodeId)], (line) => {
      this.lines.push(line);
      this.wake();
    });
    programs.push(this.program);
    void this.program.exited.then(() => this.wake());
  }

  /** The next line that begins so; those before it are skipped. */
  async next(start: string): Promise<string> {
    for (;;) {
      const line = this.lines.shift();
      if (line?.startsWith(start) === true) return line;
      if (line !== undefined) continue;
      if (this.program.hasExited) throw new Error(`the process has ended: ${this.program.errors}`);
      await new Promise<void>((resolve) => {
        this.wake = resolve;
      });
    }
  }
}

test("a peer that is killed with SIGKILL is lost, and its successor is found", async () => {
  const [one, two] = [new PeerProcess(1), new PeerProcess(2)];
  const [first, second] = [await one.next("{"), await two.next("{")];
  two.program.writeLine(`[${first}]`);
  one.program.writeLine(`[${first},${second}]`);
  expect(await one.next("answered")).toBe('answered {"from":1,"body":"hello"}');
  await two.program.kill();
  await one.next("lost 2");

  const successor = new PeerProcess(2);
  const third = await successor.next("{");
  expect(JSON.parse(third).fingerprint).not.toBe(JSON.parse(second).fingerprint);
  successor.program.writeLine(`[${first}]`);
  one.program.writeLine(`[${first},${third}]`);
  expect(await one.next("answered")).toBe('answered {"from":1,"body":"hello"}');
}, 300_000);
