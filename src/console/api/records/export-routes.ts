/**
 * The HTTP route that exports records as a file. The next page of records is read only when the previous one was sent, and permissions are
 * checked for each page.
 *
 * An incomplete file must not look complete, even behind a proxy that hides the broken connection. So the last two bytes of each chunk are
 * held back until the next chunk. If the broker dies, the file then ends in an unfinished line. After any other failure, a last line names
 * the error, and the connection is reset.
 */

import { createRoute, type z } from "@hono/zod-openapi";
import type { Context } from "hono";
import { TimeSlices } from "../../../base/time-slices.ts";
import { LinkedController } from "../../../base/waits/linked-controller.ts";
import { earlierOf } from "../../../client/admin/groups/partition-bounds.ts";
import { type ConsumedRecord, LATEST, readOffsets } from "../../../client/consumer.ts";
import { CSV_HEAD, writeCsvRow, writeFailureRow } from "../../../client/records/record-csv.ts";
import { toShownPart, writeFailureLine, writeRecordLine } from "../../../client/records/record-lines.ts";
import { MemoryFull } from "../../access/http-memory.ts";
import { UserLimiter } from "../../access/user-limiter.ts";
import type { HttpUser } from "../../users/http-user.ts";
import { type ApiEnv, type ApiRouter, PROBLEMS, TopicPath } from "../api-router.ts";
import { ApiProblem, toProblem } from "../problems.ts";
import { parseCursor, writeCursor } from "./cursor.ts";
import { findRangeError } from "./export-range.ts";
import { LINES_TYPE } from "./parse-records.ts";
import { type RawPage, type Reading, readRecords } from "./read-records.ts";
import { ExportQuery, ReadQuery } from "./record-schemas.ts";
import { expectShowable } from "./show-record.ts";

const PAGE_RECORDS = 10_000;
const HELD_BYTES = 2;
/** The interval at which an export that finds no matching records sends white space. Otherwise a proxy would close the idle connection. */
const QUIET_MS = 20_000;
/**
 * An export reads its records page by page. It fails after this many consecutive pages that do not advance its position in the topic. Each
 * of those reads has already waited for records.
 */
const MAX_STUCK_PAGES = 10;
const LAST_LINE_MS = 200;

const EXPORT = createRoute({
  method: "get",
  path: "/topics/{topic}/export",
  operationId: "exportRecords",
  summary: "Download records as a file",
  request: { params: TopicPath, query: ExportQuery },
  responses: {
    200: {
      description: "The records up to the current end, oldest first. If the export fails, the connection is reset.",
      content: { [LINES_TYPE]: { schema: { type: "string" } }, "text/csv": { schema: { type: "string" } } },
    },
    ...PROBLEMS,
  },
});

type Selection = z.infer<typeof ExportQuery>;
/**
 * A function that validates the search filter and the schema registry subjects of a query. It returns the context for reading the topic:
 * the Kafka client, the compiled filter and the decoder.
 */
type BeginReading = (context: Context<ApiEnv>, topic: string, ended: LinkedController, query: ReadQuery) => Promise<Reading>;

export function addExportRoutes(api: ApiRouter, beginReading: BeginReading): void {
  const exports = new UserLimiter("running exports", { each: 4, all: 16 });
  api.openapi(EXPORT, async (context) => {
    const selection = context.req.valid("query");
    if (selection.offset !== undefined && selection.time !== undefined)
      throw new ApiProblem(400, "invalid-start", "offset and time exclude each other");
    const rangeError = findRangeError(selection);
    if (rangeError !== undefined) throw new ApiProblem(400, "invalid-start", rangeError);
    const { topic } = context.req.valid("param");
    const { user } = context.var;
    const query: ReadQuery = { ...ReadQuery.parse({ limit: PAGE_RECORDS }), ...selection };
    const ended = new LinkedController();
    ended.signal.addEventListener("abort", exports.take(user.principal), { once: true });
    try {
      const reading = await beginReading(context, topic, ended, query);
      const pages = readSelection(reading, query, await findEnds(reading, selection), user);
      // The first page is read before the response begins, so that an error can still set the HTTP status.
      const first = (await pages.next()).value ?? [];
      const isCsv = selection.format === "csv";
      const headers = {
        "content-type": isCsv ? "text/csv; charset=utf-8" : LINES_TYPE,
        "content-disposition": `attachment; filename="${topic}.${selection.format}"`,
        "x-accel-buffering": "no",
      };
      if (context.req.raw.method !== "HEAD")
        return new Response(
          streamFile(reading, selection, first, pages, () => ended.abort()),
          { headers },
        );
      ended.abort();
      return new Response(null, { headers });
    } catch (error) {
      ended.abort();
      throw error;
    }
  });
}

/**
 * Returns the offset at which the export ends in each partition. These are fixed at the start, or the export of a busy topic would never
 * end.
 */
function findEnds({ kafka, topic: name }: Reading, { isolation, endOffset, endTime }: Selection): Promise<ReadonlyMap<number, bigint>> {
  return kafka.retrying(async () => {
    const topic = (await kafka.topics([name]))[0]!;
    const isCommitted = isolation === "read_committed";
    const ends = await readOffsets(kafka, topic, LATEST, isCommitted);
    const byTime = endTime === undefined ? undefined : await readOffsets(kafka, topic, BigInt(endTime), isCommitted);
    for (const [partition, end] of ends) {
      const limits = [byTime?.get(partition) ?? -1n, BigInt(endOffset ?? -1)].filter((limit) => limit >= 0n);
      ends.set(partition, limits.reduce(earlierOf, end));
    }
    return ends;
  });
}

/** Yields the records of the export, page by page. It throws if a record cannot be read, so that none is silently left out. */
async function* readSelection(
  reading: Reading,
  query: ReadQuery,
  ends: ReadonlyMap<number, bigint>,
  user: HttpUser,
): AsyncGenerator<readonly ConsumedRecord[], undefined> {
  const isWanted = (partition: number, offset: bigint): boolean => offset < (ends.get(partition) ?? 0n);
  let cursor: string | undefined;
  for (let stuckPages = 0; stuckPages < MAX_STUCK_PAGES;) {
    const page = await readRecords(reading, { ...query, cursor }).catch(async (error: unknown) => {
      if (cursor !== undefined && error instanceof MemoryFull) return undefined;
      if (cursor === undefined || !(error instanceof ApiProblem) || error.status !== 429) throw error;
      await reading.services.clock.sleep(Math.min(QUIET_MS, 1000 * Number(error.headers["retry-after"])), reading.signal);
    });
    if (!user.isValid()) throw new ApiProblem(401, "login-ended", "the login has expired, or its user has changed");
    if (page !== undefined) expectWhole(page, isWanted);
    yield page?.records.filter(({ partition, offset }) => isWanted(partition, offset)) ?? [];
    if (page === undefined) continue;
    const { topicId, offsets } = parseCursor(page.cursor);
    const unfinished = new Map([...offsets].filter(([partition, offset]) => isWanted(partition, offset)));
    if (unfinished.size === 0) return;
    const next = writeCursor({ topicId, isOfAll: false, offsets: unfinished });
    stuckPages = next === cursor ? stuckPages + 1 : 0;
    cursor = next;
  }
  throw new ApiProblem(503, "broker-busy", "the export made no progress, because fetches from the topic return no records");
}

function expectWhole({ skipped, scanned }: RawPage, isWanted: (partition: number, offset: bigint) => boolean): void {
  const gap = skipped.find(({ partition, start }) => isWanted(partition, BigInt(start)));
  if (gap !== undefined) {
    const message = `the batch at offset ${gap.start} of partition ${gap.partition} is damaged, or too large for the console`;
    throw new ApiProblem(422, "unreadable-batch", message, { remedy: "export the records with `weir consume`" });
  }
  if (scanned.undecoded) throw new ApiProblem(503, "not-decoded", "the search would miss records, because their schemas are unavailable");
}

async function render({ services, memory, topic, decoding }: Reading, { format, decode }: Selection, records: readonly ConsumedRecord[]) {
  const decoded = format === "csv" && decode === "true" ? await decoding.decode(records) : [];
  const slices = new TimeSlices(services.clock, "an export");
  const [pieces, lines] = [[] as Buffer[], [] as string[]];
  const endPiece = (): number => pieces.push(Buffer.from(lines.splice(0).join("")));
  for (const [at, record] of records.entries()) {
    if (slices.isOver) {
      endPiece();
      await slices.next();
    }
    if (format === "csv")
      lines.push(writeCsvRow({ ...record, shownKey: toShownPart(decoded[at]?.key), shownValue: toShownPart(decoded[at]?.value) }));
    else {
      expectShowable(record, memory);
      lines.push(writeRecordLine(topic, record));
    }
  }
  endPiece();
  return pieces;
}

function streamFile(
  reading: Reading,
  selection: Selection,
  first: readonly ConsumedRecord[],
  pages: AsyncIterator<readonly ConsumedRecord[], undefined>,
  end: () => void,
): ReadableStream<Uint8Array> {
  const { services, signal } = reading;
  const { clock } = services;
  const isCsv = selection.format === "csv";
  let records: readonly ConsumedRecord[] | undefined = first;
  let held = Buffer.from(isCsv ? CSV_HEAD : "");
  let failure: ApiProblem | undefined;

  /**
   * Returns the next chunk of the exported file, without its last two bytes, which wait in `held`. Returns undefined when all records are
   * read, so that only `held` is left to send.
   */
  const readPiece = async (): Promise<Uint8Array | undefined> => {
    for (const sinceMs = clock.monotonicMs(); clock.monotonicMs() - sinceMs < QUIET_MS;) {
      const next = records ?? (await pages.next()).value;
      records = undefined;
      if (next === undefined) return undefined;
      const bytes = Buffer.concat([held, ...(await render(reading, selection, next))]);
      held = Buffer.from(bytes.subarray(-HELD_BYTES));
      if (bytes.length > HELD_BYTES) return bytes.subarray(0, -HELD_BYTES);
    }
    return Buffer.from(isCsv ? "\r\n" : " ");
  };

  return new ReadableStream<Uint8Array>(
    {
      async pull(stream) {
        if (failure !== undefined) {
          // After a failure, the last line of the file names the error. This pause lets that line be sent, because resetting the connection
          // discards unsent bytes.
          await clock.sleep(LAST_LINE_MS);
          return stream.error();
        }
        try {
          const piece = await readPiece();
          signal.throwIfAborted();
          stream.enqueue(piece ?? held);
          if (piece !== undefined) return;
          stream.close();
        } catch (error) {
          if (signal.aborted) return stream.error();
          failure = toProblem(error, services);
          stream.enqueue(Buffer.concat([held, Buffer.from((isCsv ? writeFailureRow : writeFailureLine)(failure.message))]));
        }
        end();
      },
      cancel: end,
    },
    { highWaterMark: 0 },
  );
}
