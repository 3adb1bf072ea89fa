/**
 * When a transactional id is busy, a broker's request to verify a transaction can wait at the coordinator (`held-requests.ts`). This file
 * limits the number of such waiting requests between two brokers. The sender and the receiver both enforce the limit. It is half of the
 * open requests that their connection allows, so the other half stays free for verifications that need not wait. Above the limit, a request
 * for a busy transactional id gets CONCURRENT_TRANSACTIONS at once, as in Kafka.
 */
import { OPEN_TRANSACTION_CALLS_MAX } from "../peer/open-calls.ts";

export const HELD_MAX = OPEN_TRANSACTION_CALLS_MAX / 2;

export class HoldLimit {
  /** For each other broker's node id, the number of verifications in flight that are allowed to wait for a busy transactional id. */
  readonly #counts = new Map<number, number>();

  async run<Reply>(nodeId: number, verify: (mayBeHeld: boolean) => Promise<Reply>): Promise<Reply> {
    const count = this.#counts.get(nodeId) ?? 0;
    if (count >= HELD_MAX) return verify(false);
    this.#counts.set(nodeId, count + 1);
    try {
      return await verify(true);
    } finally {
      const left = this.#counts.get(nodeId)! - 1;
      if (left === 0) this.#counts.delete(nodeId);
      else this.#counts.set(nodeId, left);
    }
  }
}
