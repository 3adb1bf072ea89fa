/** A command on a pseudo-terminal, as a person runs it. */

export class TerminalRun implements AsyncDisposable {
  /** Everything that the terminal has received, with its control sequences. */
  text = "";
  readonly #child: Bun.Subprocess;
  readonly #closed = Promise.withResolvers<void>();
  #changed = Promise.withResolvers<void>();

  constructor(command: readonly string[], columns = 200) {
    const decoder = new TextDecoder();
    const data = (_: unknown, bytes: Uint8Array): void => {
      this.text += decoder.decode(bytes, { stream: true });
      this.#changed.resolve();
      this.#changed = Promise.withResolvers();
    };
    const terminal = { cols: columns, rows: 24, data, exit: () => this.#closed.resolve() };
    this.#child = Bun.spawn([...command], { terminal, env: { ...process.env, TERM: "xterm" } });
  }

  async waitFor(pattern: RegExp): Promise<void> {
    let isClosed = false;
    const closed = this.#closed.promise.then(() => (isClosed = true));
    while (!pattern.test(this.text)) {
      if (isClosed) throw new Error(`the command has ended without ${pattern}: ${JSON.stringify(this.text)}`);
      await Promise.race([this.#changed.promise, closed]);
    }
  }

  type(keys: string): void {
    this.#child.terminal!.write(keys);
  }

  /** `screen` lacks the lines that were erased. */
  async end(): Promise<{ readonly exitCode: number; readonly screen: string }> {
    const [exitCode] = await Promise.all([this.#child.exited, this.#closed.promise]);
    const lines = this.text.split("\r\n").map((line) => line.split("\r\x1b[K").at(-1));
    return { exitCode, screen: lines.join("\n") };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#child.kill("SIGKILL");
    await this.#child.exited;
    this.#child.terminal!.close();
  }
}
