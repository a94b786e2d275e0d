// What an operator can do to a run, and when.
import type { Plan, Run, Step } from "../api/types";
import { url } from "../router";
import { Notice } from "../ui/layout";
import { Operate, type Field } from "../ui/operation";
import { Delete, problemOfReport } from "../ui/repair";

const reason: Field = { name: "reason", required: true, hint: "Kept with the run" };
const approvalPrefix = "approve ";

const hasEnded = (run: Run) => ["ok", "failed", "rolled back", "cancelled"].includes(run.state);

/** Reports whether a run has failed, and is parked with steps that nothing has undone. See journal.EffectsStand. */
const awaitsEnding = (run: Run) =>
  run.state === "parked" && !!run.error?.startsWith("the run has failed, and nothing has undone its steps");

export const stepPath = (plan: Plan, step: Step) => (plan.name ? `${plan.name}/${step.name}` : step.name);

export function RunOperations({ run }: { run: Run }) {
  const steps = (run.plans ?? []).flatMap((plan) => plan.steps.map((step) => stepPath(plan, step)));
  const open = !hasEnded(run);
  const cancellable = ["running", "waiting", "parked"].includes(run.state) && !awaitsEnding(run);

  return (
    <>
      {run.durable && ["failed", "rolled back"].includes(run.state) && (
        <Operate
          verb="Retry run"
          subject={run.id}
          path="v1/repairs/retry"
          body={{ ids: [run.id] }}
          fields={[{ ...reason, required: false }]}
          effect="The run is resumed with the same ID. It keeps the steps that are still done, and repeats those that failed or were undone."
          problemOf={problemOfReport}
        />
      )}
      <Fork run={run} from={steps} verb="Fork" />
      {open && run.durable && <Signal run={run} />}
      {cancellable && (
        <Operate
          verb="Cancel run"
          subject={run.id}
          path={url`v1/runs/${run.id}/cancel`}
          effect="No further step starts, running steps are cancelled, and plans with rollback are undone."
        />
      )}
      {open && run.durable && (
        <Operate
          verb="Terminate"
          subject={run.id}
          style="danger"
          path={url`v1/runs/${run.id}/terminate`}
          fields={[reason]}
          effect="The run ends immediately and nothing is undone. You must clean up what its steps have done."
        />
      )}
      {!open && run.durable && (
        <Delete
          noun="run"
          id={run.id}
          path="v1/repairs/delete"
          parts="input, result, journal and children"
          next="#/runs"
        />
      )}
    </>
  );
}

export function Fork({ run, from, verb }: { run: Run; from: string[]; verb: string }) {
  if (!run.durable || from.length === 0 || !(hasEnded(run) || run.state === "parked")) return null;

  return (
    <Operate
      verb={verb}
      subject={`(${run.id})`}
      path={url`v1/runs/${run.id}/fork`}
      effect="A new run repeats this step, the steps after it and all that did not succeed. The others keep their results; if the new run is rolled back, it undoes them too. If they can be undone, a parked run ends."
      fields={[
        { name: "from", label: "From step", required: true, options: from },
        { name: "input", json: true, hint: "JSON; empty keeps the input" },
        { name: "id", label: "ID of the new run" },
      ]}
      next={(answer) => url`#/runs/${answer.run}`}
    />
  );
}

function Signal({ run, name }: { run: Run; name?: string }) {
  return (
    <Operate
      verb={name ? "Send signal" : "Signal"}
      subject={name ?? run.id}
      style={name ? "primary" : undefined}
      path={url`v1/runs/${run.id}/signal`}
      effect="The run receives the value when its handler waits for a signal of this name. A signal cannot be taken back."
      fields={[
        { name: "name", required: true, initial: name },
        { name: "value", json: true, hint: "JSON" },
      ]}
    />
  );
}

/** Shows each thing that a run waits for a person to do. */
export function Decisions({ run }: { run: Run }) {
  if (hasEnded(run)) return null;
  const stuck = (run.plans ?? []).flatMap((plan) => plan.steps).filter((step) => step.state === "stuck");

  return (
    <>
      {run.waits?.map((wait) =>
        wait.startsWith(approvalPrefix) ? (
          <Approval run={run} name={wait.slice(approvalPrefix.length)} />
        ) : (
          <Notice tone="busy" title={`Waits for the signal ${wait}`} actions={<Signal run={run} name={wait} />} />
        ),
      )}
      {run.needs?.map((need) => (
        <Notice tone="warn" title={`Waits for a worker of ${need}`}>
          Start a node that handles it. The run then resumes automatically.
        </Notice>
      ))}
      {stuck.map((step) => (
        <StuckStep run={run} step={step} />
      ))}
      {awaitsEnding(run) && <Ending run={run} />}
      {run.state === "parked" && !awaitsEnding(run) && (
        <Notice
          tone="warn"
          title="Parked until an operator decides"
          actions={
            <Operate
              verb="Adopt"
              subject={run.id}
              style="primary"
              path={url`v1/runs/${run.id}/adopt`}
              effect="The run resumes with the current version of its handler, even if that builds other plans than the journal has."
            />
          }
        />
      )}
    </>
  );
}

function Ending({ run }: { run: Run }) {
  const common = {
    subject: run.id,
    body: { ids: [run.id] },
    fields: [{ ...reason, required: false }],
    problemOf: problemOfReport,
  };

  return (
    <Notice
      tone="warn"
      title="Failed with steps that were not undone"
      actions={
        <>
          <Operate
            {...common}
            verb="Keep steps"
            path="v1/repairs/keep"
            effect="The run ends with its error, and its steps stay done. You can then retry it."
          />
          <Operate
            {...common}
            verb="Roll back"
            style="primary"
            path="v1/repairs/rollback"
            effect="The steps are undone, the last one first and back to a pivot. The run ends with its error, and you can then retry it."
          />
        </>
      }
    />
  );
}

function Approval({ run, name }: { run: Run; name: string }) {
  const common = { subject: name, path: url`v1/runs/${run.id}/approve`, fields: [{ ...reason, required: false }] };

  return (
    <Notice
      tone="warn"
      title={`Waits for approval: ${name}`}
      actions={
        <>
          <Operate
            {...common}
            verb="Refuse"
            body={{ name, approved: false }}
            effect="The handler receives the refusal and decides how the run continues. This cannot be taken back."
          />
          <Operate
            {...common}
            verb="Approve"
            style="primary"
            body={{ name, approved: true }}
            effect="The run continues with your approval. This cannot be taken back."
          />
        </>
      }
    />
  );
}

/** What becomes of a stuck step. Nodes of earlier releases do not say. */
const retries = {
  automatic: "It is tried again automatically, at growing intervals.",
  manual: "It is not tried again until you decide.",
  unknown: "It is tried again slowly, unless its failure is permanent.",
};

function StuckStep({ run, step }: { run: Run; step: Step }) {
  const common = { subject: step.name, path: url`v1/runs/${run.id}/undo/${step.name}` };
  const what = step.undo_attempt ? "undo" : "step"; // after a pivot, the step itself gets stuck

  return (
    <Notice
      tone="bad"
      title={step.undo_attempt ? `The undo of ${step.name} is stuck` : `${step.name} is stuck`}
      actions={
        <>
          {what === "undo" && (
            <Operate
              {...common}
              verb="Skip"
              body={{ how: "skip" }}
              fields={[reason]}
              effect="The undo is given up, and what the step has changed stays as it is. The run will not count as rolled back."
            />
          )}
          <Operate
            {...common}
            verb="Mark done"
            body={{ how: "done" }}
            fields={[reason]}
            effect={`You state that the ${what} was done by hand, and it is not tried again. The run will not count as rolled back.`}
          />
          <Operate
            {...common}
            verb="Retry"
            style="primary"
            body={{ how: "retry" }}
            effect={`The ${what} is tried again now. If it keeps failing, the run is stuck again.`}
          />
        </>
      }
    >
      {step.error}
      <p>{retries[step.retry ?? "unknown"]}</p>
    </Notice>
  );
}
