/**
 * Counts the state of a broker's open partitions that has no memory budget. None of it may be rejected or dropped for lack of memory, so it
 * is only reported (`broker/wire-client-state.ts`).
 */

export class Tally {
  items = 0;
  bytes = 0;

  add(items: number, bytes: number): void {
    this.items += items;
    this.bytes += bytes;
  }
}

export class StateTallies {
  readonly abortedTransactions = new Tally();
  readonly leaderEpochs = new Tally();
  readonly verifications = new Tally();
}
