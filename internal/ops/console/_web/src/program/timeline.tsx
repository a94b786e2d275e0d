// When each process joined a run and when it went: one bar for each, and the same as a list.
import type { ProgramRun } from "../api/types";
import { clock, duration, millis } from "../format";
import { Card } from "../ui/layout";
import { State, type Tone } from "../ui/state";
import { useNow } from "../ui/time";
import { describeProcess, ProcessName, toneOfProcess } from "./identity";

const tones = new Map<string, Tone>([
  ["began", "busy"],
  ["joined", "good"],
  ["lost", "bad"],
  ["stopped", "warn"],
]);

export function Timeline({ run }: { run: ProgramRun }) {
  return (
    <div class="columns uneven">
      <Lifetimes run={run} />
      <Card title="Joins and losses" aside={<small>latest first</small>}>
        <ol class="events" tabIndex={0} aria-label="Joins and losses">
          {(run.events ?? []).toReversed().map(({ at, kind, text }) => (
            <li>
              <time dateTime={at} title={at}>
                {clock(Date.parse(at) / 1000)}
              </time>
              <State of={kind} tone={tones.get(kind) ?? "idle"} />
              <span>{text}</span>
            </li>
          ))}
        </ol>
      </Card>
    </div>
  );
}

function Lifetimes({ run }: { run: ProgramRun }) {
  const now = useNow();

  // The browser's clock may be behind the hub's, so the axis also covers every time that the hub names.
  const named = [run.began, run.ended, ...run.processes.flatMap((p) => [p.joined, p.gone])];
  const times = named.flatMap((time) => millis(time) ?? []);
  const start = Math.min(...times);
  const end = Math.max(...times, start + 1, run.state === "ended" ? 0 : now);
  const percent = (ms: number) => `${(100 * ms) / (end - start)}%`;

  return (
    <Card title="Timeline">
      <div class="timeline lifetimes" tabIndex={0}>
        <small class="axis">
          <span>0</span>
          <span>{duration((end - start) / 2)}</span>
          <span>{duration(end - start)}</span>
        </small>
        {run.processes.map((process) => {
          const from = millis(process.joined) ?? start;
          const to = millis(process.gone) ?? end;
          const stay = process.gone ? `${process.state} after` : `${process.state} for`;

          return (
            <>
              <ProcessName number={process.number} process={process} />
              <div class="track" style={toneOfProcess(process.number)}>
                <span
                  role="img"
                  data-state={process.state}
                  title={`${describeProcess(process.number, process)}: joined at ${clock(from / 1000)}, ${stay} ${duration(to - from)}`}
                  style={{ left: percent(from - start), width: percent(to - from) }}
                />
              </div>
            </>
          );
        })}
      </div>
    </Card>
  );
}
