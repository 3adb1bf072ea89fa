/**
 * At most one broker releases data for a partition and term. Clients see both halves: whose acknowledgement named an offset, and, when the batch is read, under
 * which term it was written.
 */
export class ReleaseCheck {
  private readonly find: (anomaly: string, detail: string) => void;
  /** By first offset of a batch. */
  private readonly acknowledgedBy = new Map<number, string>();
  private readonly terms = new Map<number, number>();
  private readonly releasers = new Map<number, string>();

  constructor(find: (anomaly: string, detail: string) => void) {
    this.find = find;
  }

  acknowledged(baseOffset: number, host: string): void {
    this.acknowledgedBy.set(baseOffset, host);
    this.match(baseOffset);
  }

  read(baseOffset: number, term: number): void {
    if (this.terms.has(baseOffset)) return;
    this.terms.set(baseOffset, term);
    this.match(baseOffset);
  }

  private match(baseOffset: number): void {
    const host = this.acknowledgedBy.get(baseOffset);
    const term = this.terms.get(baseOffset);
    if (host === undefined || term === undefined) return;
    const before = this.releasers.get(term) ?? host;
    this.releasers.set(term, before);
    if (before !== host)
      this.find("two-owners", `${before} and ${host} both acknowledged records under term ${term}, the latter at ${baseOffset}`);
  }
}
