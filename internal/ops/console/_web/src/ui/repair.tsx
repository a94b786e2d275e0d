// Applies one action to many runs, tasks or items. Nothing changes before a dry run has been shown.
import { useEffect, useRef, useState } from "preact/hooks";
import { events, Problem } from "../api/client";
import { refresh } from "../api/live";
import { count, plural } from "../format";
import { useFirst } from "./filters";
import { Card, Notice } from "./layout";
import { confirmation, Operate } from "./operation";
import { Table } from "./table";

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
  warning?: string;
}

export interface RepairAction {
  name: string;
  /** What the action will do. */
  effect: string;
  path: string;
  body?: object;
}

interface Props {
  title: string;
  /** What is repaired, in the singular. */
  noun: keyof typeof afterInterruption;
  actions: RepairAction[];
  /** Returns the page of one that was skipped or has failed. */
  link?: (id: string) => string;
  onClose: () => void;
}

const mostListed = 100;

const afterInterruption = {
  run: "Repeat it with the same reason: it then takes only the other runs.",
  task: "Repeat it for the other tasks. It also takes tasks that match again, such as those that have failed since.",
  item: "Repeat it for the other items. It also discards those that were added since.",
};

export const deletionIsFinal = "This cannot be undone, and work that is sent with a deleted ID runs again.";

interface Report {
  runs?: Repaired[];
  error?: string;
  warning?: string;
}

/** Deletes one run or task by its ID. */
export function Delete(props: { noun: string; id: string; path: string; parts: string; next: string }) {
  return (
    <Operate
      verb={`Delete ${props.noun}`}
      subject={props.id}
      style="danger"
      path={props.path}
      body={{ ids: [props.id] }}
      fields={[{ name: "reason", required: true, hint: "Kept in the audit" }]}
      effect={`The ${props.noun} is deleted with its ${props.parts}. ${deletionIsFinal}`}
      dryRun={(answer) => {
        const { runs, warning } = answer as Report;
        return `The ${props.noun} can be deleted${runs?.[0]?.why ? `, ${runs[0].why}` : ""}. ${warning ?? ""}`;
      }}
      problemOf={problemOfReport}
      next={() => props.next}
    />
  );
}

/** Returns why a repair of one ID is not done, if that is so. One that has failed may have taken effect. */
export function problemOfReport({ runs = [], error }: Report) {
  const other = runs.find(({ result }) => result !== "done");
  const message = other?.why ?? error;
  return message ? new Problem(message, 409, other?.result === "skipped" ? "never ran" : "unknown") : undefined;
}

export function Repair(props: Props) {
  // The key discards the dry run when the filter changes, so that it is never taken for another's.
  return <RepairForm key={props.actions[0].path} {...props} />;
}

function RepairForm({ title, noun, actions, link, onClose }: Props) {
  const [chosen, setChosen] = useState(0);
  const [report, setReport] = useState<Progress & { dry: boolean; ended: boolean; others: Repaired[] }>();
  const [problem, setProblem] = useState<Problem>();
  const [running, setRunning] = useState(false);
  const stop = useRef<AbortController>(undefined);
  useEffect(() => () => stop.current?.abort(), []);

  const action = actions[chosen];
  const { shown, rest } = useFirst(report?.others ?? [], 5, "listed");
  const checked = report?.dry && report.ended && !report.error && report.done > 0;

  async function send(form: HTMLFormElement, dry: boolean) {
    if (running || !form.reportValidity()) return;

    const body = { ...action.body, reason: new FormData(form).get("reason"), dry_run: dry };
    const listed: Record<string, Repaired[]> = { failed: [], skipped: [], done: [] };

    stop.current = new AbortController();
    setReport(undefined);
    setProblem(undefined);
    setRunning(true);
    try {
      let ended = false;
      for await (const { name, data } of events<Progress>(action.path, stop.current.signal, body)) {
        if (!data) continue;
        const { run } = data;
        if (link && run?.why && listed[run.result].length < mostListed) listed[run.result].push(run);
        ended = name === "end";
        setReport({ ...data, dry, ended, others: Object.values(listed).flat() });
      }
      if (!ended) throw new Problem("The gateway has closed the connection.");
    } catch (error) {
      setProblem(stop.current.signal.aborted ? new Problem("You have stopped it.") : Problem.from(error));
    }
    setRunning(false);

    // The form may be gone, because the page or its filter has changed.
    if (!dry && stop.current.signal.aborted) confirmation.set(`Stopped before its end: ${action.name}`);
    refresh();
  }

  function choose(index: number) {
    setChosen(index);
    setReport(undefined);
    setProblem(undefined);
  }

  const close = running ? () => stop.current!.abort() : onClose;
  return (
    <Card title={title} aside={<button onClick={close}>{running ? "Stop" : "Close"}</button>}>
      <form class="repair" onSubmit={(e) => (e.preventDefault(), send(e.currentTarget, true))}>
        <div class="toolbar">
          {actions.length > 1 && (
            <select
              name="action"
              aria-label="Action"
              disabled={running}
              onChange={(e) => choose(e.currentTarget.selectedIndex)}
            >
              {actions.map(({ name }) => (
                <option>{name}</option>
              ))}
            </select>
          )}
          <input name="reason" aria-label="Reason" placeholder="Reason, for the audit" required autocomplete="off" />
          <button class="primary" aria-disabled={running}>
            Dry run
          </button>
        </div>
        <p>{action.effect}</p>
        {report && (
          <div class="toolbar">
            {!report.ended && running && (
              <progress
                aria-label="Progress"
                value={report.done + report.skipped + report.failed}
                max={report.matched}
              />
            )}
            <p role="status">
              {report.dry && "Dry run: "}
              {count(report.matched)} match; {count(report.done)} {report.dry ? "would be done" : "done"},{" "}
              {count(report.skipped)} skipped, {count(report.failed)} failed{!report.ended && " so far"}.
            </p>
            {/* A button of its own, so that a repeated click or Enter cannot confirm what nobody has read. */}
            {checked && (
              <button type="button" class="danger" onClick={(e) => send(e.currentTarget.form!, false)}>
                Apply to {plural(report.done, noun)}
              </button>
            )}
          </div>
        )}
        {checked && <p>Any {noun}s that match by then are included, even if the dry run has not counted them.</p>}
      </form>
      {report?.warning && (
        <Notice tone="busy" title="Warning">
          {report.warning}
        </Notice>
      )}
      {(problem || report?.error) && (
        <Notice tone="bad" title={problem?.outcome === "never ran" && !report ? "Not done" : "Not complete"}>
          {problem?.message ?? report?.error}
          {report && !report.dry && <p>{afterInterruption[noun]}</p>}
        </Notice>
      )}
      {shown.length > 0 && (
        <Table
          rows={shown}
          empty=""
          columns={{
            ID: ({ id }) => <a href={link!(id)}>{id}</a>,
            Result: ({ result }) => result,
            Why: ({ why }) => why,
          }}
        />
      )}
      {rest}
    </Card>
  );
}
