// Requests that the hub answers in steps, each with the cursor of the next.
import { useEffect, useRef, useState } from "preact/hooks";
import { get, Problem } from "./client";
import { url } from "../router";

export interface Steps<T> {
  /** The answers that were worth keeping, and then the latest one. */
  answers: T[];
  problem?: Problem;
  running: boolean;
  stop: () => void;
  goOn: () => void;
}

/**
 * Follows the cursors of a path until the end, or until an answer pauses them. The caller's component must be keyed
 * by the path. The hub repeats its answer to the last cursor, so nothing is lost by a stop or by a failure.
 */
export function useSteps<T extends { next?: string }>(
  path: string,
  keeps: (answer: T) => boolean = () => false,
  pauses: (sinceResumed: T[]) => boolean = () => false,
): Steps<T> {
  const [answers, setAnswers] = useState<T[]>([]);
  const [problem, setProblem] = useState<Problem>();
  const [running, setRunning] = useState(true);
  const cursor = useRef("");

  useEffect(() => {
    if (!running) return;
    const stop = new AbortController();
    const recent: T[] = [];

    async function follow() {
      setProblem(undefined);
      do {
        const answer = await get<T>(path + url`&after=${cursor.current}`, stop.signal);
        stop.signal.throwIfAborted();
        cursor.current = answer.next ?? "";
        if (keeps(answer)) recent.push(answer);
        setAnswers((earlier) => [...earlier.filter(keeps), answer]);
      } while (cursor.current && !pauses(recent));
    }

    follow()
      .catch((error) => stop.signal.aborted || setProblem(Problem.from(error)))
      .finally(() => stop.signal.aborted || setRunning(false));
    return () => stop.abort();
  }, [running]);

  return { answers, problem, running, stop: () => setRunning(false), goOn: () => setRunning(true) };
}
