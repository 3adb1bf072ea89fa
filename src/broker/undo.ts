/**
 * Closes what a broker has opened if its startup fails, newest first. Errors from closing are dropped, so that the original error is
 * reported.
 */
export class Undo {
  private readonly steps: { readonly run: () => unknown }[] = [];

  push(run: () => unknown): { forget(): void } {
    const step = { run };
    this.steps.push(step);
    return {
      forget: () => {
        const index = this.steps.indexOf(step);
        if (index >= 0) this.steps.splice(index, 1);
      },
    };
  }

  /** Registers `part` to be closed if the broker's start fails, and returns it. */
  add<Part extends { close(): unknown } | undefined>(part: Part): Part {
    this.push(() => part?.close());
    return part;
  }

  async run(): Promise<void> {
    for (const step of this.steps.splice(0).reverse()) {
      try {
        await step.run();
      } catch {
        // Ignore errors from closing, because the error that made the start fail is the one to report.
      }
    }
  }
}
