// One run, followed live.
import { useStream } from "../api/live";
import type { Run, Step } from "../api/types";
import { url } from "../router";
import { Journal } from "../run/journal";
import { Labels } from "../run/labels";
import { Decisions, RunOperations } from "../run/operations";
import { HeldBack } from "../run/pauses";
import { Plans } from "../run/plans";
import { Timeline } from "../run/timeline";
import { Card, Facts, Heading, Loaded, Notice } from "../ui/layout";
import { Elapsed, Time } from "../ui/time";
import { ErrorText, InputAndResult, ShortValue } from "../ui/value";

/** Returns the stack of the run's panic, or of the step whose panic its error reports. */
function stackOf({ stack, error, plans = [] }: Run) {
  return stack ?? plans.flatMap((plan) => plan.steps).find((step) => step.stack && error?.includes(step.error!))?.stack;
}

/** Returns the ID of the key that the gateway lacks. The gateway then leaves out the plans, and replaces the input. */
function missingKey({ input, plans }: Run) {
  return typeof input === "string" && !plans ? /^\(sealed with the key (\w+)\)$/.exec(input)?.[1] : undefined;
}

/** A record calls a step running as soon as it is due. This marks those as waiting that the run's limit holds back. */
function withHeldSteps(run: Run): Run {
  if (!run.limit) return run;

  const isHeld = (step: Step) => step.state === "running" && !step.attempts && run.limit!.endsWith(` of ${step.kind}`);
  const mark = (step: Step) => (isHeld(step) ? { ...step, state: "waiting", started: undefined } : step);
  return { ...run, plans: run.plans?.map((plan) => ({ ...plan, steps: plan.steps.map(mark) })) };
}

export function RunPage({ id }: { id: string }) {
  const live = useStream<Run, Run>(url`v1/runs/${id}/events`, "run", withHeldSteps);

  return (
    <>
      <Heading title={id} parent={["Runs", "#/runs"]} state={live.data?.state}>
        {live.data && <RunOperations run={live.data} />}
      </Heading>
      <Loaded live={live}>
        {(run) => (
          <>
            <Decisions run={run} />
            <HeldBack by={run.paused} page="#/runs" />
            {missingKey(run) && (
              <Notice tone="idle" title={`Encrypted with the key ${missingKey(run)}, which this gateway lacks`}>
                Only a gateway with that key shows the run's plans and values, or can send it a value.
              </Notice>
            )}
            {run.untaken?.map(({ name, value }) => (
              <Notice tone="warn" title={`Ended without taking the signal ${name}`}>
                {value !== undefined && <ShortValue of={value} />}
              </Notice>
            ))}
            <Card>
              <Facts
                of={{
                  Event: <a href={url`#/runs?event=${run.event}`}>{run.event}</a>,
                  Durable: run.durable ? "yes" : "no",
                  Status: run.status === undefined ? undefined : <ShortValue of={run.status} />,
                  Round: run.round,
                  Labels: run.labels && <Labels of={run.labels} />,
                  Key: run.key,
                  "Waits for": run.limit && `the ${run.limit}`,
                  Node: run.node,
                  Started: <Time at={run.started} exact />,
                  Duration: <Elapsed from={run.started} to={run.ended} />,
                  Continues: run.until && <Time at={run.until} />,
                }}
              />
              <ErrorText of={{ error: run.error, stack: stackOf(run) }} />
            </Card>
            <Plans run={run} />
            <Timeline run={run} />
            <InputAndResult of={run} />
            {run.durable && <Journal run={run} />}
          </>
        )}
      </Loaded>
    </>
  );
}
