/**
 * The single stream of server-sent events that all views of a browser tab share. It is open only while a view listens and the tab is
 * visible, so a forgotten tab costs the broker nothing.
 */
import { signal } from "@preact/signals";
import { useEffect, useRef, useState } from "preact/hooks";
import { followStream } from "./follow-stream.ts";

export const streamState = signal<"connecting" | "live" | "lost">("connecting");

const EVENT_NAMES = ["cluster", "brokers", "topics"] as const;
type EventName = (typeof EVENT_NAMES)[number];

const listeners = new Set<{ readonly name: EventName; readonly topics: readonly string[]; readonly take: (json: string) => void }>();
let stream: { readonly key: string; readonly stop: () => void } | undefined;
let timer: number | undefined;

function close(): void {
  stream?.stop();
  stream = undefined;
}

/** Schedules an update of the stream's subscriptions. If several views mount or unmount together, the stream reconnects only once. */
function updateSoon(): void {
  clearTimeout(timer);
  timer = window.setTimeout(update);
}

function onLost(): void {
  streamState.value = "lost";
}

function onEvent(name: string, json: string): void {
  if (name === "problem") onLost();
  if (EVENT_NAMES.includes(name as EventName)) streamState.value = "live";
  for (const listener of listeners) if (listener.name === name) listener.take(json);
}

function update(): void {
  if (listeners.size === 0 || document.hidden) {
    close();
    streamState.value = "connecting";
    return;
  }
  const join = (names: readonly string[]) => [...new Set(names)].sort().join();
  const watch = join([...listeners].flatMap(({ name }) => (name === "topics" ? [] : [name])));
  const query = { watch, topics: join([...listeners].flatMap(({ topics }) => topics)) };
  const key = JSON.stringify(query);
  if (stream?.key !== key) close();
  stream ??= { key, stop: followStream("/events", { getQuery: () => query, onEvent, onLost }) };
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
    const take = (json: string) => {
      const data: T = JSON.parse(json);
      setLatest(data);
      handler.current?.(data);
    };
    const listener = { name, topics, take };
    listeners.add(listener);
    updateSoon();
    return () => {
      listeners.delete(listener);
      updateSoon();
    };
  }, [name, topics.join()]);
  return latest;
}
