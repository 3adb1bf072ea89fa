/**
 * At most one broker releases data for a partition and leader epoch. Clients see both halves: whose acknowledgement named an offset, and,
 * when the batch is read, under which leader epoch it was written.
 */
export class ReleaseCheck {
  private readonly find: (anomaly: string, detail: string) => void;
  /** By first offset of a batch. */
  private readonly acknowledgedBy = new Map<number, string>();
  private readonly leaderEpochs = new Map<number, number>();
  private readonly releasers = new Map<number, string>();

  constructor(find: (anomaly: string, detail: string) => void) {
    this.find = find;
  }

  acknowledged(baseOffset: number, host: string): void {
    this.acknowledgedBy.set(baseOffset, host);
    this.match(baseOffset);
  }

  read(baseOffset: number, leaderEpoch: number): void {
    if (this.leaderEpochs.has(baseOffset)) return;
    this.leaderEpochs.set(baseOffset, leaderEpoch);
    this.match(baseOffset);
  }

  private match(baseOffset: number): void {
    const host = this.acknowledgedBy.get(baseOffset);
    const leaderEpoch = this.leaderEpochs.get(baseOffset);
    if (host === undefined || leaderEpoch === undefined) return;
    const before = this.releasers.get(leaderEpoch) ?? host;
    this.releasers.set(leaderEpoch, before);
    if (before !== host)
      this.find(
        "two-owners",
        `${before} and ${host} both acknowledged records under leader epoch ${leaderEpoch}, the latter at ${baseOffset}`,
      );
  }
}
