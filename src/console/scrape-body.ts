/** The body of a response of /metrics. A long one is streamed, so that no event-loop iteration copies all of it. */
import type { Clock } from "../base/clock.ts";
import { TimeSlices } from "../base/time-slices.ts";

const MAX_WHOLE_LENGTH = 512 * 1024;

export function toScrapeBody(clock: Clock, parts: readonly string[]): string | ReadableStream<Uint8Array> {
  if (parts.reduce((sum, { length }) => sum + length, 0) <= MAX_WHOLE_LENGTH) return parts.join("");
  const slices = new TimeSlices(clock, "a scrape of /metrics");
  const left = parts.toReversed();
  return new ReadableStream({
    async pull(controller) {
      controller.enqueue(Buffer.from(left.pop()!));
      if (left.length === 0) controller.close();
      else if (slices.isOver) await slices.next();
    },
  });
}
