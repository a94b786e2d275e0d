// Hooks that keep data up to date. They keep the last data through failures, and try again.
//
// Lists are polled, not streamed, and hidden tabs ask for nothing: over HTTP/1.1 a browser has six
// connections to a gateway for all of its tabs, and each stream would occupy one.
import { useLayoutEffect, useState } from "preact/hooks";
import { Store, useStore } from "../store";
import { events, get, Problem } from "./client";

export interface Live<T> {
  data?: T;
  problem?: Problem;
}

const visible = new Store(!document.hidden);
document.addEventListener("visibilitychange", () => visible.set(!document.hidden));

const refreshes = new Store(0);

/** Reads all data again at once, as after an operation. */
export function refresh() {
  refreshes.set(refreshes.value + 1);
}

/** A Reader publishes data, and returns the ms until it is to be called again, or Infinity. */
type Reader<T> = (signal: AbortSignal, publish: (update: (last?: T) => T | undefined) => void) => Promise<number>;

function useLive<T>(path: string | undefined, read: Reader<T>, intervalMs?: number): Live<T> {
  const [state, setState] = useState<Live<T>>({});
  const active = useStore(visible);
  const round = useStore(refreshes);

  useLayoutEffect(() => {
    if (!path || !active) return;
    const stop = new AbortController();
    let timer: number;

    async function attempt(failures: number) {
      let pause: number;
      try {
        pause = await read(stop.signal, (update) => {
          failures = 0;
          if (!stop.signal.aborted) setState(({ data }) => ({ data: update(data) }));
        });
      } catch (error) {
        if (stop.signal.aborted) return;
        const problem = Problem.from(error);
        setState(({ data }) => ({ data: problem.temporary ? data : undefined, problem }));
        pause = Math.max(problem.retryAfterMs, Math.min(500 * 2 ** failures++, 4000));
      }

      if (!stop.signal.aborted && pause < Infinity) timer = setTimeout(() => attempt(failures), pause);
    }

    attempt(0);
    return () => {
      stop.abort();
      clearTimeout(timer);
    };
  }, [path, active, round, intervalMs]);

  return state;
}

/** Polls a document. One that is slow to make is asked for less often. */
export function usePoll<T>(path: string, intervalMs = 1500): Live<T> {
  return useLive(
    path,
    async (signal, publish) => {
      const began = performance.now();
      const data = await get<T>(path, signal);
      publish(() => data);
      return Math.max(intervalMs, Math.min(4 * (performance.now() - began), 10_000));
    },
    intervalMs,
  );
}

/** Follows a stream while path is set, and folds the events of one name into the data. */
export function useStream<E, T>(path: string | undefined, name: string, fold: (event: E, last?: T) => T): Live<T> {
  return useLive(path, async (signal, publish) => {
    for await (const event of events<E>(path!, signal)) {
      if (event.name === "end") return Infinity;
      publish((last) => (event.name === name ? fold(event.data!, last) : last));
    }
    throw new Problem("The gateway has closed the connection.");
  });
}
