/**
 * Builds and encodes a response with long lists over several event-loop iterations. The entries of a lazy list are built only while it is
 * encoded. Normally the dispatcher encodes the response, as its last step. A handler wrapper that must act after the entries are built
 * encodes it earlier, and returns the result as its response.
 */
import type { Clock } from "../../base/clock.ts";
import type { AnyApiDefinition, ApiDefinition } from "../../protocol/api-definition.ts";
import { isLazy } from "../../protocol/lists/lazy-list.ts";
import { ENTRIES_AT_ONCE, type WrittenMessage, writeLists } from "../../protocol/lists/write-lists.ts";
import { Reader } from "../../protocol/reader.ts";
import { ScratchWriter } from "../../protocol/scratch-writer.ts";
import type { RequestContext } from "../handler.ts";
import { readSplit, runSplit } from "./split-work.ts";

/** The encoded body of a response. Topic and group names are as the client sees them, which may be without its tenant's prefix. */
export class EncodedResponse implements WrittenMessage {
  readonly pieces: WrittenMessage["pieces"];
  readonly errors: WrittenMessage["errors"];

  constructor({ pieces, errors }: WrittenMessage) {
    this.pieces = pieces;
    this.errors = errors;
  }

  toBytes(): Buffer {
    return Buffer.concat(this.pieces);
  }
}

/** The buffer in which a response was encoded is reused for the next response only if it has not grown beyond this size. */
export const KEPT_WRITER_BYTES = 256 * 1024;
const scratch = new ScratchWriter(KEPT_WRITER_BYTES);

/** Encodes a response, which must not contain records. */
export function encodeResponse(
  clock: Clock,
  api: AnyApiDefinition,
  response: object,
  context: RequestContext,
): EncodedResponse | Promise<EncodedResponse> {
  if (response instanceof EncodedResponse) return response;
  const writer = scratch.take();
  writer.maxBytes = context.work?.memory.limitBytes ?? Number.POSITIVE_INFINITY;
  const writeTop = (top: object): void => {
    writer.clear();
    writer.namePrefix = context.connection.namePrefix ?? "";
    writer.entriesLeft = ENTRIES_AT_ONCE;
    api.writeResponse(writer, top, context.apiVersion);
  };
  const finish = (written: WrittenMessage): EncodedResponse => {
    const throttleTimeMs = countSplitTime(context);
    if (throttleTimeMs > ((response as { throttleTimeMs?: number }).throttleTimeMs ?? Number.POSITIVE_INFINITY)) {
      // Encoding took so long that the request quota demands a higher throttle time. That field has a fixed size and precedes the lists, so
      // it can be overwritten in the encoded bytes.
      writeTop({ ...response, throttleTimeMs });
      written.pieces[0]!.set(writer.cutFrom(0).subarray(0, writer.deferred?.[0]?.at));
    }
    writer.clear();
    scratch.giveBack(writer);
    return new EncodedResponse(written);
  };
  writeTop(response);
  const place = context.largeResponses?.open(context.work);
  const steps = writeLists(writer, response, context.apiVersion, place);
  const written = runSplit(clock, context, steps);
  if (!(written instanceof Promise)) return finish(written);
  return written.then(
    (message) => {
      place?.leave();
      return finish(message);
    },
    (error: unknown) => {
      place?.leave();
      countSplitTime(context);
      throw error;
    },
  );
}

/**
 * Returns whether a handler's response is already encoded, or has lists whose entries are not built yet. Code that wants to read the lists
 * of such a response must call `toPlainResponse` first.
 */
export function isListing(response: unknown): response is object {
  return response instanceof EncodedResponse || isLazy(response as object);
}

/** Converts a handler's result to a response with plain arrays instead of lazy lists. Names include their tenant's prefix. */
export async function toPlainResponse<Response>(
  clock: Clock,
  api: ApiDefinition<unknown, Response>,
  response: unknown,
  context: RequestContext,
): Promise<Response> {
  if (!isListing(response)) return response as Response;
  const reader = new Reader((await encodeResponse(clock, api, response, context)).toBytes());
  reader.namePrefix = context.connection.namePrefix ?? "";
  return readSplit(clock, context, reader, api.readResponse, api.readResponseInSteps);
}

/** Counts the processing time in `context.splitMs` against the client's request quota, and returns the throttle time. */
function countSplitTime(context: RequestContext): number {
  const { splitMs = 0 } = context;
  context.splitMs = 0;
  return splitMs === 0 ? 0 : (context.quotas?.countRequestTime(context, splitMs) ?? 0);
}
