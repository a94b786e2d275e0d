// Where the goroutines of each go statement run, and why.
import { useState } from "preact/hooks";
import type { Process, ProgramRun, Share, Statement } from "../api/types";
import { count, duration } from "../format";
import { useFirst } from "../ui/filters";
import { Card } from "../ui/layout";
import { describeProcess, plural, ProcessName, sum, toneOfProcess } from "./identity";

const fewStatements = 4;
const fewShares = 8;

const workOf = ({ ran }: Statement) => sum(ran ?? [], (share) => share.work_ms);

// The shares count a goroutine that has moved more than once, but a program built with 0.5.0 reports nothing else.
const goroutinesOf = ({ goroutines, ran }: Statement) => goroutines ?? sum(ran ?? [], (share) => share.goroutines);

export function Statements({ run }: { run: ProgramRun }) {
  const processes = new Map(run.processes.map((process) => [process.number, process]));
  const sorted = (run.statements ?? []).toSorted((a, b) => workOf(b) - workOf(a) || goroutinesOf(b) - goroutinesOf(a));
  const { shown, rest } = useFirst(sorted, fewStatements, "statements");

  return (
    <Card title="Where goroutines run" aside={<small>by go statement, most work first</small>}>
      {shown.length === 0 ? (
        <p class="empty">Home has reported no go statement.</p>
      ) : (
        <ul class="statements">
          {shown.map((statement) => (
            <Placement key={`${statement.place} ${statement.name}`} statement={statement} processes={processes} />
          ))}
        </ul>
      )}
      {rest}
    </Card>
  );
}

function Placement({ statement, processes }: { statement: Statement; processes: Map<number, Process> }) {
  const [all, setAll] = useState(false);
  const shares = (statement.ran ?? []).filter((share) => share.goroutines > 0).sort((a, b) => a.process - b.process);
  const largest = shares.toSorted((a, b) => b.goroutines - a.goroutines).slice(0, fewShares);
  const work = workOf(statement);

  const describe = ({ process, goroutines, work_ms }: Share) =>
    `${describeProcess(process, processes.get(process))}: ${plural(goroutines, "goroutine")}` +
    (work_ms ? `, ${duration(work_ms)} of work` : "");

  return (
    <li>
      <div class="line">
        <h3 class="clipped" title={statement.name}>
          <code>{statement.name}</code>
        </h3>
        <small class="clipped" title={statement.place}>
          {statement.place}
        </small>
        <span class="total">
          {plural(goroutinesOf(statement), "goroutine")}
          {work > 0 && <small> · {duration(work)} of work</small>}
        </span>
      </div>

      <div class="shares" aria-hidden="true">
        {shares.map((share) => (
          <span title={describe(share)} style={{ ...toneOfProcess(share.process), flexGrow: share.goroutines }} />
        ))}
      </div>
      <div class="legend">
        {shares
          .filter((share) => all || largest.includes(share))
          .map((share) => (
            <span>
              <ProcessName number={share.process} process={processes.get(share.process)} />{" "}
              <b title={describe(share)}>{count(share.goroutines)}</b>
            </span>
          ))}
        {shares.length > fewShares && (
          <button aria-expanded={all} onClick={() => setAll(!all)}>
            {all ? "fewer" : `${shares.length - fewShares} more`}
          </button>
        )}
      </div>

      <p>{statement.why}</p>
    </li>
  );
}
