/** The list of permitted differences as one run uses it: looked up by difference, and counted, so that entries without a use are found. Neighbour: `allowed.ts`, the list. */
import { allowed, type Exchange, ownNamesId, partings, readings, splitTopicId } from "./allowed.ts";
import type { Difference, Identities } from "./compare.ts";

/** One for each run. */
export class Allowances {
  readonly counts = new Map<string, number>();
  /** Set by an allowance that ends the comparison of its sequence; whoever compares sets it back. */
  hasEndedSequence = false;
  #isCounting = true;

  #count(id: string): void {
    if (this.#isCounting) this.counts.set(id, (this.counts.get(id) ?? 0) + 1);
  }

  /** True for fields whose equal values must be looked at too, since they stand for identities. */
  isIdentity(path: string): boolean {
    return /(?:^|\.)(?:producerId|ongoingTxnProducerId|topicId|memberId)$|^sessionId$/.test(path);
  }

  permits(difference: Difference, identities: Identities): boolean {
    for (const allowance of allowed) {
      if (allowance.apis !== undefined && !allowance.apis.includes(difference.api)) continue;
      if (!allowance.path.test(difference.path) || !allowance.permits(difference, identities)) continue;
      if (difference.weir !== difference.kafka) this.#count(allowance.id);
      if (allowance.endsSequence) this.hasEndedSequence = true;
      return true;
    }
    return false;
  }

  countOwnNames(): void {
    this.#count(ownNamesId);
  }

  countSplitTopic(): void {
    this.#count(splitTopicId);
  }

  /** True when the sequence ends here; the exchange itself is not compared either. */
  hasParted(exchange: Exchange): boolean {
    const parting = partings.find((one) => one.hasParted(exchange));
    if (parting !== undefined) this.#count(parting.id);
    return parting !== undefined;
  }

  /** Entries of the list that no difference has needed. */
  unused(): string[] {
    return [...allowed, ...readings, ...partings].map((one) => one.id).filter((id) => !this.counts.has(id));
  }

  /** For replays, which say nothing about the run. */
  static uncounted(): Allowances {
    const allowances = new Allowances();
    allowances.#isCounting = false;
    return allowances;
  }
}
