/**
 * Makes object store requests queue for network bandwidth by priority (`flow/network/bandwidth.ts`). This wrapper is outside the retry
 * layer, which starts a call's deadline. So time in the queue does not count against the deadline.
 */
import type { Bandwidth, Priority } from "../flow/network/bandwidth.ts";
import { SMALL_BYTES } from "../flow/network/delivery-window.ts";
import type { ObjectStore } from "./object-store.ts";
import { type SendCall, type StoreCall, StoreDecorator } from "./store-decorator.ts";

export class ScheduledStore extends StoreDecorator {
  readonly #bandwidth: Bandwidth;
  readonly #priority: Priority;

  /** `priority` is the default for calls that do not set one. */
  constructor(inner: ObjectStore, bandwidth: Bandwidth, priority: Priority) {
    super(inner);
    this.#bandwidth = bandwidth;
    this.#priority = priority;
  }

  protected override async pass<Answer>(call: StoreCall, send: SendCall<Answer>): Promise<Answer> {
    const { operation, options } = call;
    const priority = options?.priority ?? this.#priority;
    const bytes = countMovedBytes(call);
    const progress = watchCall(this.#bandwidth, call, priority);
    if (priority === "metadata" || priority === "wal") {
      const answer = await send({ progress });
      if (operation === "createOnce" && bytes <= SMALL_BYTES) this.#bandwidth.wal.noteUsual(progress.ageMs, this.#bandwidth.isFull);
      return answer;
    }
    const [queue, transfer] = [this.#bandwidth[priority], { bytes, progress }];
    const turn = queue.begin(transfer, options?.signal);
    if (turn !== undefined) await turn;
    let isDelivered = false;
    try {
      const answer = await send({ progress });
      isDelivered = true;
      return answer;
    } finally {
      queue.end(transfer, isDelivered);
    }
  }
}

/** Returns the progress tracker of a store call. A new one is created unless an outer decorator has already set one. */
export const watchCall = (bandwidth: Bandwidth, call: StoreCall, priority: Priority) =>
  call.options?.progress ?? bandwidth.watch(priority, countMovedBytes(call));

/** Returns the number of bytes that a call is known to transfer. `getTail` counts as 0, because its length is only an upper limit. */
export function countMovedBytes({ operation, bytes }: StoreCall): number {
  return operation === "getTail" ? 0 : bytes;
}
