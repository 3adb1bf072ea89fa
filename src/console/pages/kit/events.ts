/**
 * The single stream of server-sent events that all views of a browser tab share. It is open only while a view listens and the tab is
 * visible, so a forgotten tab costs the broker nothing.
 */
import { signal } from "@preact/signals";
import { useEffect, useRef, useState } from "preact/hooks";
import { apiUrl, fetchApi } from "./api.ts";

const RETRY_MS = 3000;
/** The broker sends an event every 2 s. After this much silence, the stream is shown as lost. After as much again, it is replaced. */
const SILENT_MS = 8000;

export const streamState = signal<"connecting" | "live" | "lost">("connecting");

type EventName = "cluster" | "brokers" | "topics";

const listeners = new Set<{ readonly name: EventName; readonly topics: readonly string[]; readonly take: (event: MessageEvent) => void }>();
let stream: { readonly url: string; readonly source: EventSource } | undefined;
let timer: number | undefined;
let silence: number | undefined;

/** A connection that is cut without a reset causes no error. */
function watchSilence(): void {
  clearTimeout(silence);
  silence = window.setTimeout(() => {
    streamState.value = "lost";
    silence = window.setTimeout(lose, SILENT_MS);
  }, SILENT_MS);
}

function close(): void {
  clearTimeout(silence);
  stream?.source.close();
  stream = undefined;
}

/** Schedules an update of the stream's subscriptions. If several views mount or unmount together, the stream reconnects only once. */
function updateSoon(delayMs = 0): void {
  clearTimeout(timer);
  timer = window.setTimeout(update, delayMs);
}

function lose(): void {
  close();
  streamState.value = "lost";
  updateSoon(RETRY_MS);
  // An EventSource does not reveal why it failed, so an ordinary API request is sent as a probe. If the login has ended, that request gets
  // status 401, which redirects to the login page.
  fetchApi("/cluster").catch(() => {});
}

function open(url: string): EventSource {
  const source = new EventSource(url);
  if (streamState.value !== "connecting") watchSilence();
  for (const name of ["cluster", "brokers", "topics"]) {
    source.addEventListener(name, () => {
      streamState.value = "live";
      watchSilence();
    });
  }
  source.addEventListener("problem", () => {
    streamState.value = "lost";
  });
  source.addEventListener("error", lose);
  source.addEventListener("end", lose);
  return source;
}

function update(): void {
  if (listeners.size === 0 || document.hidden) {
    close();
    streamState.value = "connecting";
    return;
  }
  const join = (names: readonly string[]) => [...new Set(names)].sort().join();
  const watch = join([...listeners].flatMap(({ name }) => (name === "topics" ? [] : [name])));
  const url = apiUrl("/events", { watch, topics: join([...listeners].flatMap(({ topics }) => topics)) });
  if (stream?.url !== url) close();
  stream ??= { url, source: open(url) };
  for (const { name, take } of listeners) stream.source.addEventListener(name, take);
}

document.addEventListener("visibilitychange", update);

/**
 * Returns the data of the latest server-sent event with this name. `onEvent` is called for every such event. For the event "topics",
 * `options.topics` must name the topics.
 */
export function useServerEvent<T>(
  name: EventName,
  options: { topics?: readonly string[]; onEvent?: (data: T) => void } = {},
): T | undefined {
  const { topics = [], onEvent } = options;
  const [latest, setLatest] = useState<T>();
  const handler = useRef(onEvent);
  handler.current = onEvent;
  useEffect(() => {
    if (name === "topics" && topics.length === 0) return;
    const take = (event: MessageEvent) => {
      const data: T = JSON.parse(event.data);
      setLatest(data);
      handler.current?.(data);
    };
    const listener = { name, topics, take };
    listeners.add(listener);
    updateSoon();
    return () => {
      listeners.delete(listener);
      stream?.source.removeEventListener(name, take);
      updateSoon();
    };
  }, [name, topics.join()]);
  return latest;
}
