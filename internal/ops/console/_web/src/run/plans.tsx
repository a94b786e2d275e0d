// The plans of a run as graphs, with the details of the selected step.
import { useState } from "preact/hooks";
import type { Plan, Run, Step } from "../api/types";
import { useParam } from "../router";
import { drawable, Graph } from "../ui/graph";
import { Card, Facts } from "../ui/layout";
import { State, toneOf } from "../ui/state";
import { Table } from "../ui/table";
import { Elapsed, Time } from "../ui/time";
import { ErrorText, ShortValue } from "../ui/value";
import { Fork, stepPath } from "./operations";

const plansAtOnce = 20;

export function Plans({ run }: { run: Run }) {
  const [shown, setShown] = useState(plansAtOnce);
  const plans = run.plans ?? [];
  const first = Math.max(0, plans.length - shown);

  return (
    <>
      {first > 0 && <button onClick={() => setShown(shown + plansAtOnce)}>Show more of {first} earlier plans</button>}
      {plans.slice(first).map((plan, i) => (
        <PlanCard key={first + i} run={run} plan={plan} number={first + i + 1} />
      ))}
    </>
  );
}

function PlanCard({ run, plan, number }: { run: Run; plan: Plan; number: number }) {
  const [selection, select] = useParam("step");
  const idOf = (index: number) => `${number}.${index + 1}`;
  const selected = plan.steps.find((_, i) => idOf(i) === selection);
  const toggle = (i: number) => ({
    "aria-pressed": idOf(i) === selection,
    onClick: () => select(idOf(i) === selection ? "" : idOf(i)),
  });

  const title = `Plan ${plan.name || number}`;
  const edges = plan.steps.flatMap((step) => (step.after ?? []).map((from) => ({ from, to: step.name })));
  const vertex = (step: Step, i: number) => ({
    id: step.name,
    content: (
      <button class={`vertex ${toneOf(step.state)}`} title={step.name} {...toggle(i)}>
        <StepSummary step={step} />
      </button>
    ),
  });

  return (
    <Card title={title} aside={<Tally plan={plan} />}>
      {plan.steps.length > 0 && drawable(plan.steps, edges) ? (
        <Graph name={title} vertices={plan.steps.map(vertex)} edges={edges} />
      ) : (
        <div class="tiles">
          {plan.steps.map((step, i) => (
            <button class={toneOf(step.state)} title={`${step.name}: ${step.state}`} {...toggle(i)} />
          ))}
        </div>
      )}
      {selected && <StepDetails run={run} plan={plan} step={selected} />}
    </Card>
  );
}

function Tally({ plan }: { plan: Plan }) {
  const counts = new Map<string, number>();
  plan.steps.forEach(({ state }) => counts.set(state, (counts.get(state) ?? 0) + 1));

  return (
    <>
      {plan.rollback && <small>with rollback</small>}
      {[...counts].map(([state, n]) => (
        <State of={`${n} ${state}`} tone={toneOf(state)} />
      ))}
    </>
  );
}

function StepSummary({ step }: { step: Step }) {
  const last = step.attempts?.findLast((attempt) => !attempt.undo); // step.ended includes the undo

  return (
    <>
      <b>{step.name}</b>
      <span>
        {step.state === "undone" && step.error && <em class="bad">failed · </em>}
        <em>
          {!!step.undo_attempt && "↶ "}
          {step.state}
        </em>
        {(step.attempt ?? 0) > 1 && ` · ${step.attempt} attempts`}
      </span>
      <small>
        {step.started && (
          <>
            <Elapsed from={step.started} to={step.ended && (last?.ended ?? step.ended)} /> ·{" "}
          </>
        )}
        {step.node ?? `target: ${step.target}`}
      </small>
    </>
  );
}

function StepDetails({ run, plan, step }: { run: Run; plan: Plan; step: Step }) {
  return (
    <section class="details" aria-label={`Step ${step.name}`}>
      <header>
        <h3>{step.name}</h3>
        <State of={step.state} />
        <div class="actions">
          <Fork run={run} from={[stepPath(plan, step)]} verb="Fork from here" />
        </div>
      </header>
      <Facts
        of={{
          Action: step.kind,
          Target: step.target,
          Node: step.node,
          After: step.after?.join(", "),
          Started: step.started && <Time at={step.started} exact />,
          Attempts: step.attempt,
          "Attempts to undo": step.undo_attempt,
          Progress: step.progress !== undefined && <ShortValue of={step.progress} />,
        }}
      />
      <ErrorText of={step} />
      {step.attempts && (
        <Table
          rows={step.attempts}
          empty="No attempts."
          columns={{
            Attempt: (a) => `${a.undo ? "undo " : ""}${a.number}`,
            Outcome: (a) => <State of={a.outcome ?? (run.ended ? "unknown" : "running")} />,
            Node: (a) => a.node,
            Duration: (a) => <Elapsed from={a.sent} to={a.ended ?? run.ended} />,
            Error: (a) => a.error,
          }}
        />
      )}
    </section>
  );
}
