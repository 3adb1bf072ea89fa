/** Keeps a socket paused for as long as there is a reason not to read it. */

/** The reasons, as bit flags. */
export const PAUSE = { parked: 1, pressure: 2, ending: 4, starting: 8, quota: 16 } as const;

export class ReadPauses {
  readonly #onChange: (isPaused: boolean) => void;
  #reasons = 0;

  /** `onChange` is called when the first reason begins, and when the last one ends. */
  constructor(onChange: (isPaused: boolean) => void) {
    this.#onChange = onChange;
  }

  get isPaused(): boolean {
    return this.#reasons !== 0;
  }

  set(reason: (typeof PAUSE)[keyof typeof PAUSE], holds: boolean): void {
    const wasPaused = this.isPaused;
    this.#reasons = holds ? this.#reasons | reason : this.#reasons & ~reason;
    if (this.isPaused !== wasPaused) this.#onChange(this.isPaused);
  }
}
