/** The console's hooks for the state of a page: loading data from the API, running the user's actions, and storing state in the URL. */
import { useCallback, useEffect, useRef, useState } from "preact/hooks";
import { useLocation } from "preact-iso/router";
import { ApiError, api } from "./api.ts";
import { PREFIX, withoutPrefix } from "./prefix.ts";
import { type Query, withQuery } from "./urls.ts";

export interface Loaded<T> {
  /** The last response. It stays while the next one is loaded. */
  readonly data: T | undefined;
  readonly error: Error | undefined;
  /** Whether a load is running. It stays false during a periodic refresh. */
  readonly isLoading: boolean;
  readonly reload: () => void;
}

const MISSING_OR_REFUSED = [401, 403, 404];

/**
 * A hook that calls `load`, and returns its result or error. It calls `load` again when `inputs` change. With `refreshMs`, it also does so
 * that long after each response, while the browser tab is visible.
 */
export function useLoad<T>(load: (signal: AbortSignal) => Promise<T>, inputs: readonly unknown[], refreshMs?: number): Loaded<T> {
  const [state, setState] = useState<Omit<Loaded<T>, "reload">>({ data: undefined, error: undefined, isLoading: true });
  const [round, setRound] = useState(0);
  useEffect(() => {
    const ended = new AbortController();
    const { signal } = ended;
    let timer: number | undefined;
    const refresh = () => (document.hidden ? document.addEventListener("visibilitychange", refresh, { once: true, signal }) : run());
    const run = async () => {
      try {
        const data = await load(signal);
        if (!signal.aborted) setState({ data, error: undefined, isLoading: false });
      } catch (error) {
        const isGone = error instanceof ApiError && MISSING_OR_REFUSED.includes(error.status);
        if (!signal.aborted) setState(({ data }) => ({ data: isGone ? undefined : data, error: error as Error, isLoading: false }));
      }
      if (refreshMs !== undefined && !signal.aborted) timer = window.setTimeout(refresh, refreshMs);
    };
    setState((old) => (old.isLoading ? old : { ...old, isLoading: true }));
    void run();
    return () => {
      ended.abort();
      clearTimeout(timer);
    };
  }, [...inputs, round, refreshMs]);
  return { ...state, reload: useCallback(() => setRound((old) => old + 1), []) };
}

export function useApi<T>(path: string, { query = {}, refreshMs }: { query?: Query; refreshMs?: number } = {}): Loaded<T> {
  return useLoad((signal) => api<T>(path, { query, signal }), [withQuery(path, query)], refreshMs);
}

export interface Action {
  /** Runs `work`, and returns whether it succeeded. It never throws, but stores the failure in `error`. */
  readonly run: (work: () => unknown) => Promise<boolean>;
  readonly isBusy: boolean;
  readonly error: Error | undefined;
}

/**
 * A hook that runs an action of the user, such as a deletion, and tracks whether it is running or has failed. A second click is ignored
 * while the first action runs.
 */
export function useAction(): Action {
  const [state, setState] = useState<Omit<Action, "run">>({ isBusy: false, error: undefined });
  const isRunning = useRef(false);
  const run = async (work: () => unknown) => {
    if (isRunning.current) return false;
    isRunning.current = true;
    setState({ isBusy: true, error: undefined });
    let error: Error | undefined;
    try {
      await work();
    } catch (thrown) {
      error = thrown as Error;
    }
    isRunning.current = false;
    setState({ isBusy: false, error });
    return error === undefined;
  };
  return { ...state, run };
}

/**
 * A hook that stores a page's state in the URL's query string. It returns the state, and a function that changes it. Values that equal
 * their defaults are left out of the URL. A change replaces the browser's current history entry, unless `push` is set.
 */
export function useQuery<State extends Record<string, string>>(
  defaults: State,
): [State, (change: Partial<State>, options?: { push?: boolean }) => void] {
  const { query, route } = useLocation();
  const state = Object.fromEntries(Object.entries(defaults).map(([name, value]) => [name, query[name] ?? value])) as State;
  const change = (changes: Partial<State>, { push = false } = {}) => {
    const search = new URLSearchParams(location.search);
    for (const [name, value] of Object.entries(changes)) {
      if (value === undefined || value === defaults[name]) search.delete(name);
      else search.set(name, value);
    }
    route(location.pathname + (search.size === 0 ? "" : `?${search}`), !push);
  };
  return [state, change];
}

/** Goes to another view. */
export function useNavigate(): (url: string, replace?: boolean) => void {
  const { route } = useLocation();
  return (url, replace) => route(PREFIX + url, replace);
}

/** The path of the current view, such as "/topics". */
export function usePath(): string {
  return withoutPrefix(useLocation().path);
}

/** Whether the window is as narrow as a phone's. The style sheets change their layout at the same width. */
export function useIsNarrow(): boolean {
  const [query] = useState(() => matchMedia("(max-width: 820px)"));
  const [isNarrow, setNarrow] = useState(query.matches);
  useEffect(() => {
    const update = () => setNarrow(query.matches);
    update();
    query.addEventListener("change", update);
    return () => query.removeEventListener("change", update);
  }, []);
  return isNarrow;
}
