/**
 * The scheduler's events in the order of delivery. Thousands of deadlines wait for seconds, and nearly all are cancelled meanwhile. Most other events are due
 * within a millisecond. Each kind has its own heap, so that a short-lived event is not sifted through all deadlines.
 */

export interface Due {
  /** Must not change while the event is queued. */
  readonly dueMs: number;
  readonly tie: number;
  readonly sequence: number;
}

const SOON_MS = 200;

export class EventQueue<Event extends Due> {
  private readonly soon: Event[] = [];
  private readonly later: Event[] = [];

  push(event: Event, nowMs: number): void {
    const heap = event.dueMs - nowMs < SOON_MS ? this.soon : this.later;
    let at = heap.length;
    heap.push(event);
    while (at > 0) {
      const parent = (at - 1) >>> 1;
      if (!isBefore(event, heap[parent]!)) break;
      heap[at] = heap[parent]!;
      at = parent;
    }
    heap[at] = event;
  }

  pop(): Event | undefined {
    const { soon, later } = this;
    const heap = later.length === 0 || (soon.length > 0 && isBefore(soon[0]!, later[0]!)) ? soon : later;
    const first = heap[0];
    const last = heap.pop();
    if (first === undefined || last === undefined || heap.length === 0) return first;
    let at = 0;
    for (;;) {
      let child = 2 * at + 1;
      if (child >= heap.length) break;
      if (child + 1 < heap.length && isBefore(heap[child + 1]!, heap[child]!)) child++;
      if (!isBefore(heap[child]!, last)) break;
      heap[at] = heap[child]!;
      at = child;
    }
    heap[at] = last;
    return first;
  }
}

function isBefore(a: Due, b: Due): boolean {
  if (a.dueMs !== b.dueMs) return a.dueMs < b.dueMs;
  if (a.tie !== b.tie) return a.tie < b.tie;
  return a.sequence < b.sequence;
}
