// When each step ran: one bar for each attempt and undo.
import type { Run, Step } from "../api/types";
import { duration, millis } from "../format";
import { Card } from "../ui/layout";
import { State, toneOf } from "../ui/state";
import { useNow } from "../ui/time";

const maxRows = 300;

/** Returns the bars of a step. Only durable runs record single attempts. */
function barsOf(step: Step, now: number) {
  if (!step.attempts)
    return [{ from: millis(step.started)!, to: millis(step.ended) ?? now, state: step.state, node: step.node }];

  return step.attempts.map(({ sent, ended, undo, outcome, node }) => {
    const state = undo && outcome === "ok" ? "undone" : (outcome ?? (undo ? "undoing" : "running"));
    return { from: millis(sent)!, to: millis(ended) ?? now, state, node };
  });
}

export function Timeline({ run }: { run: Run }) {
  const now = useNow();
  const steps = (run.plans ?? []).flatMap((plan) => plan.steps).filter((step) => step.started);
  if (steps.length === 0) return null;

  // The axis covers the steps, not the run: a day's wait for an approval would flatten all bars.
  const rows = steps.slice(-maxRows).map((step) => ({ step, bars: barsOf(step, millis(run.ended) ?? now) }));
  const all = rows.flatMap((row) => row.bars);
  const start = Math.min(...all.map((bar) => bar.from));
  const length = Math.max(1, ...all.map((bar) => bar.to - start));
  const percent = (ms: number) => `${(100 * Math.max(ms, 0)) / length}%`;

  return (
    <Card
      title="Timeline"
      aside={
        <>
          {steps.length > maxRows && (
            <small>
              the last {maxRows} of {steps.length} steps
            </small>
          )}
          {[...new Set(all.map((bar) => bar.state))].map((state) => (
            <State of={state} />
          ))}
        </>
      }
    >
      <div class="timeline" tabIndex={0}>
        <small class="axis">
          <span>0</span>
          <span>{duration(length / 2)}</span>
          <span>{duration(length)}</span>
        </small>
        {rows.map(({ step, bars }) => (
          <>
            <span title={step.name}>{step.name}</span>
            <div class="track">
              {bars.map(({ from, to, state, node }) => (
                <span
                  role="img"
                  class={toneOf(state)}
                  title={`${state}, ${duration(to - from)} on ${node ?? "no node"}`}
                  style={{ left: percent(from - start), width: percent(to - from) }}
                />
              ))}
            </div>
          </>
        ))}
      </div>
    </Card>
  );
}
