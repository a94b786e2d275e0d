// The address without a page. It leads to what the cluster runs.
import { useEffect } from "preact/hooks";
import { get } from "../api/client";
import type { AllCopies, Executor, Programs, Run } from "../api/types";

/** Prefers what runs now to what has run. A list that cannot be read counts as empty. */
async function choosePage(cancel: AbortSignal): Promise<string> {
  const list = <T,>(path: string) => get<Partial<T>>(`v1/${path}`, cancel).catch((): Partial<T> => ({}));
  const [{ runs = [] }, { programs = [], workers = [] }, { states = [] }, { executors = [] }] = await Promise.all([
    list<{ runs: Run[] }>("runs?limit=20"),
    list<Programs>("programs"),
    list<AllCopies>("copies"),
    list<{ executors: Executor[] }>("executors?limit=1"),
  ]);

  if (runs.some((run) => !run.ended)) return "runs";
  if (states.some((state) => state.copies.length > 0) || programs.some((run) => run.state !== "ended"))
    return "programs";
  if (runs.length > 0) return "runs";
  if (states.length + programs.length + workers.length > 0) return "programs";
  return executors.length > 0 ? "executors" : "runs";
}

export function StartPage() {
  useEffect(() => {
    const left = new AbortController();
    choosePage(left.signal).then((page) => {
      if (!left.signal.aborted && /^#?\/?$/.test(location.hash.split("?")[0])) location.replace(`#/${page}`);
    });
    return () => left.abort();
  }, []);

  return (
    <p class="empty" aria-busy="true">
      Loading…
    </p>
  );
}
