/** A clock for work in turns. Each reading takes 1 ms, so every turn is over at once. */
import { ManualClock } from "./manual-clock.ts";

export class BusyClock extends ManualClock {
  override monotonicMs(): number {
    this.standStill(1);
    return super.monotonicMs();
  }

  /** Ends turns until `work` has settled, and calls `between` after each. */
  async finish<Result>(work: Result | Promise<Result>, between = (): unknown => undefined): Promise<Result> {
    let isSettled = false;
    void Promise.allSettled([work]).then(() => {
      isSettled = true;
    });
    while (!isSettled) {
      await this.endTurn();
      between();
    }
    return work;
  }
}
