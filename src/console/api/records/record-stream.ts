/**
 * Streams records as server-sent events. Each event is one page of records, and its id is the cursor that continues after that page. The
 * next page is read only when the connection has accepted the previous one. Each page is a separate read, so permissions are checked for
 * each.
 */
import { MemoryFull } from "../../access/http-memory.ts";
import type { HttpUser } from "../../users/http-user.ts";
import { ApiProblem, toProblem } from "../problems.ts";
import { EVENT_HEADERS, encodeEvents } from "../stats/event-stream.ts";
import { GoneProblem } from "./find-start.ts";
import { type Reading, readPage } from "./read-records.ts";
import type { ReadQuery, RecordPage } from "./record-schemas.ts";

const HEARTBEAT_MS = 5000;
/**
 * How long a stream of records pauses before its next read, once it has reached the end of the topic. Records accumulate meanwhile, so that
 * a steady trickle does not cost one read for each record.
 */
const GATHER_MS = 20;
/**
 * The pause between two pages of records if the request has the parameter `maxLag`. Such a stream may skip records, and is meant for a
 * person who watches it.
 */
const WATCH_MS = 250;

const toEvent = (page: RecordPage): string => `id: ${page.cursor}\ndata: ${JSON.stringify(page)}\n\n`;

/**
 * Responds with a stream of pages. The first page is read before the response begins, so that an error can still set the HTTP status. `end`
 * aborts `reading.signal`.
 */
export async function streamRecords(reading: Reading, query: ReadQuery, user: HttpUser, end: () => void): Promise<Response> {
  const { services, signal } = reading;
  // No function below refers to the first page, which would otherwise stay in memory as long as the stream.
  const first = await readPage(reading, { ...query, waitMs: 0 });
  const opening = [Buffer.from(`retry: 1000\n${toEvent(first)}`)];
  let { cursor, remaining } = first;

  const readEvent = async (): Promise<string> => {
    if (query.maxLag !== undefined || remaining === "0") await services.clock.sleep(query.maxLag ? WATCH_MS : GATHER_MS, signal);
    const page = await readPage(reading, { ...query, cursor, waitMs: HEARTBEAT_MS }).catch(async (error: unknown) => {
      if (error instanceof MemoryFull) return undefined;
      if (!(error instanceof ApiProblem) || error.status !== 429) throw error;
      await services.clock.sleep(Math.min(HEARTBEAT_MS, 1000 * Number(error.headers["retry-after"])), signal);
    });
    if (!user.isValid()) throw new ApiProblem(401, "login-ended", "the login has expired, or its user has changed");
    if (page === undefined || page.cursor === cursor) return ": waiting\n\n";
    ({ cursor, remaining } = page);
    return toEvent(page);
  };

  const body = new ReadableStream<Uint8Array>(
    {
      start: (stream) => stream.enqueue(opening.pop()!),
      async pull(stream) {
        try {
          const event = await readEvent();
          if (!signal.aborted) stream.enqueue(Buffer.from(event));
        } catch (error) {
          if (signal.aborted) return;
          const { status, code, message } = toProblem(error, services);
          const ranges = error instanceof GoneProblem ? error.ranges : undefined;
          stream.enqueue(Buffer.from(encodeEvents([["problem", { status, code, message, ranges }]])));
          stream.close();
          end();
        }
      },
      cancel: end,
    },
    { highWaterMark: 0 },
  );
  return new Response(body, { headers: EVENT_HEADERS });
}
