/**
 * A lightweight replacement for AbortSignal, with only `aborted` and its listeners. Each garbage collection pauses the event loop to visit
 * every AbortSignal, so thousands of connections must not have one each.
 */

/** The interface that both `PlainSignal` and AbortSignal satisfy. */
export interface Signal {
  readonly aborted: boolean;
  addEventListener(type: "abort", listener: () => void): void;
  removeEventListener(type: "abort", listener: () => void): void;
}

export class PlainSignal implements Signal {
  #listeners: readonly (() => void)[] = [];
  #isAborted = false;

  get aborted(): boolean {
    return this.#isAborted;
  }

  addEventListener(_type: "abort", listener: () => void): void {
    this.#listeners = [...this.#listeners, listener];
  }

  removeEventListener(_type: "abort", listener: () => void): void {
    this.#listeners = this.#listeners.filter((other) => other !== listener);
  }

  abort(): void {
    if (this.#isAborted) return;
    this.#isAborted = true;
    for (const listener of this.#listeners) listener();
    this.#listeners = [];
  }
}
