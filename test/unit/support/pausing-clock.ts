/** A clock under which work in `TimeSlices` pauses at every chance, because each reading takes 10 ms. Its timers never run. */
import { ManualClock } from "./manual-clock.ts";

export class PausingClock extends ManualClock {
  pauses = 0;
  /** Stands for whatever else the event loop does during a pause. */
  onPause = (): void => {};
  #readings = 0;

  override monotonicMs(): number {
    return 10 * this.#readings++;
  }

  override defer(callback: () => void): void {
    queueMicrotask(() => {
      this.pauses++;
      this.onPause();
      callback();
    });
  }
}
