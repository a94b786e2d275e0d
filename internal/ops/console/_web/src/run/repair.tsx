// Repairs all runs that match the filters of the list. Nothing changes before a dry run has been shown.
import { useEffect, useRef, useState } from "preact/hooks";
import { events, Problem } from "../api/client";
import { refresh } from "../api/live";
import { url } from "../router";
import { Card, Notice } from "../ui/layout";
import { Table } from "../ui/table";

interface Repaired {
  id: string;
  result: string;
  why?: string;
}

interface Progress {
  matched: number;
  done: number;
  skipped: number;
  failed: number;
  run?: Repaired;
  error?: string;
}

/** What the form offers, with the route's action and the decision about stuck steps. */
const actions = new Map<string, [action: string, how?: string]>([
  ["Retry", ["retry"]],
  ["Cancel and undo", ["cancel"]],
  ["Terminate, undoing nothing", ["terminate"]],
  ["Skip stuck undos", ["resolve", "skip"]],
  ["Mark stuck steps done", ["resolve", "done"]],
]);

const mostListed = 100;

/** The caller gives it a new key when the filter changes, so that a dry run is never taken for another's. */
export function Repair({ filter, onClose }: { filter: string; onClose: () => void }) {
  const [report, setReport] = useState<Progress & { dry: boolean; ended: boolean; others: Repaired[] }>();
  const [problem, setProblem] = useState<Problem>();
  const [running, setRunning] = useState(false);
  const stop = useRef<AbortController>(undefined);
  useEffect(() => () => stop.current?.abort(), []);
  const checked = report?.dry && report.ended && report.done > 0;

  async function submit(event: SubmitEvent) {
    event.preventDefault();
    if (running) return;

    const form = new FormData(event.target as HTMLFormElement);
    const [action, how] = actions.get(form.get("action") as string)!;
    const dry = !checked;
    const body = { reason: form.get("reason"), dry_run: dry, ...(how && { how }) };
    const others: Repaired[] = [];

    stop.current = new AbortController();
    setReport(undefined);
    setProblem(undefined);
    setRunning(true);
    try {
      let ended = false;
      for await (const { name, data } of events<Progress>(
        `v1/repairs/${action}?${filter}`,
        stop.current.signal,
        body,
      )) {
        if (!data) continue;
        if (data.run?.why && others.length < mostListed) others.push(data.run);
        ended = name === "end";
        setReport({ ...data, dry, ended, others });
      }
      if (!ended) throw new Problem("The gateway has closed the connection.");
    } catch (error) {
      setProblem(stop.current.signal.aborted ? new Problem("You have stopped it.") : Problem.from(error));
    }
    setRunning(false);
    refresh();
  }

  return (
    <Card title="Repair all runs that match" aside={<button onClick={onClose}>{running ? "Stop" : "Close"}</button>}>
      <form class="toolbar" onSubmit={submit}>
        <select name="action" aria-label="Action" disabled={running} onChange={() => setReport(undefined)}>
          {[...actions.keys()].map((name) => (
            <option>{name}</option>
          ))}
        </select>
        <input name="reason" aria-label="Reason" placeholder="Reason, kept with each run" required autocomplete="off" />
        <button class={checked ? "danger" : "primary"} aria-disabled={running}>
          {checked ? `Apply to ${report.done} runs` : "Dry run"}
        </button>
        {report && (
          <p role="status">
            {report.dry && "Dry run: "}
            {report.matched} match; {report.done} {report.dry ? "would be done" : "done"}, {report.skipped} skipped,{" "}
            {report.failed} failed{running && " so far"}.
          </p>
        )}
      </form>
      {(problem || report?.error) && (
        <Notice tone="bad" title="Not complete; with the same reason, a repetition takes only the other runs">
          {problem?.message ?? report?.error}
        </Notice>
      )}
      {report && report.others.length > 0 && (
        <Table
          rows={report.others}
          empty=""
          columns={{
            Run: (run) => <a href={url`#/runs/${run.id}`}>{run.id}</a>,
            Result: (run) => run.result,
            Why: (run) => run.why,
          }}
        />
      )}
    </Card>
  );
}
