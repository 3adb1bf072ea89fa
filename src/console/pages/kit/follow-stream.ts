/**
 * Follows a stream of server-sent events, and reconnects when it ends, fails or falls silent. It uses `fetch`, because an EventSource shows
 * neither heartbeats nor why it was rejected.
 */
import { ApiError, fetchApi } from "./api.ts";
import type { Query } from "./urls.ts";

const RETRY_MS = 2000;
/**
 * The broker sends something at least every 5 s, and a connection that is cut without a reset causes no error. After this much silence, the
 * stream counts as lost. After as much again, it is replaced.
 */
const SILENT_MS = 8000;

export interface Follower {
  /** Returns the query of the next connection. */
  readonly getQuery: () => Query;
  /** Receives each event with its JSON text. An event without a name is a "message". A comment is a "heartbeat", and has no data. */
  readonly onEvent: (name: string, data: string) => void;
  /** Called when the stream is interrupted. `refusal` is set if a connection was rejected or could not be made. */
  readonly onLost: (refusal?: ApiError) => void;
}

/** Follows the stream at the API's `path` until the returned function is called. */
export function followStream(path: string, { getQuery, onEvent, onLost }: Follower): () => void {
  let isStopped = false;
  let connection: AbortController;
  let timer: number | undefined;
  const schedule = (delayMs: number, act: () => void): void => {
    clearTimeout(timer);
    if (!isStopped) timer = window.setTimeout(act, delayMs);
  };
  const watchSilence = (): void =>
    schedule(SILENT_MS, () => {
      schedule(SILENT_MS, () => connection.abort());
      onLost();
    });
  const read = async (signal: AbortSignal): Promise<void> => {
    const { body } = await fetchApi(path, { query: getQuery(), headers: { accept: "text/event-stream" }, signal });
    const reader = body!.pipeThrough(new TextDecoderStream()).getReader();
    let unfinished = "";
    for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
      watchSilence();
      const events = (unfinished + chunk.value).split("\n\n");
      unfinished = events.pop()!;
      for (const event of events) {
        const data = getField(event, "data");
        if (!isStopped) onEvent(getField(event, "event") ?? (data === undefined ? "heartbeat" : "message"), data ?? "");
      }
    }
  };
  const connect = async (): Promise<void> => {
    connection = new AbortController();
    watchSilence();
    const error: unknown = await read(connection.signal).catch((thrown: unknown) => thrown);
    connection.abort();
    schedule(RETRY_MS, connect);
    if (!isStopped) onLost(error instanceof ApiError ? error : undefined);
  };
  void connect();
  return () => {
    isStopped = true;
    clearTimeout(timer);
    connection.abort();
  };
}

/** The broker writes each field of an event on one line. */
function getField(event: string, name: string): string | undefined {
  const line = event.split("\n").find((each) => each.startsWith(`${name}: `));
  return line?.slice(name.length + 2);
}
