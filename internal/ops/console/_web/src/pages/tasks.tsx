// The tasks of an executor, and one of them.
import { usePoll } from "../api/live";
import type { Task } from "../api/types";
import { url, useParam } from "../router";
import { Choice, Search, usePages } from "../ui/filters";
import { Card, Facts, Heading, Loaded, Notice } from "../ui/layout";
import { Operate } from "../ui/operation";
import { State } from "../ui/state";
import { Table } from "../ui/table";
import { Elapsed, Time } from "../ui/time";
import { ErrorText, InputAndResult, ShortValue } from "../ui/value";

/** The executor whose tasks are the durable runs. */
export const durableRuns = "distgear:events";

const underWay = ["delayed", "ready", "leased"];
const states = [...underWay, "parked", "ok", "failed", "cancelled", "late"];

function TaskLink({ task: { id, executor, number } }: { task: Task }) {
  if (!id) return <>number {number}</>; // only a task with an ID can be looked up
  return <a href={executor === durableRuns ? url`#/runs/${id}` : url`#/executors/${executor}/tasks/${id}`}>{id}</a>;
}

export function Tasks({ executor }: { executor: string }) {
  const [state, setState] = useParam("state");
  const [prefix, setPrefix] = useParam("prefix");
  const path = url`v1/executors/${executor}/tasks?limit=50&state=${state}&prefix=${prefix}`;
  const { after, pager } = usePages(path);
  const live = usePoll<{ tasks: Task[]; next?: string }>(path + url`&after=${after}`);

  return (
    <>
      <div class="toolbar">
        <Search hint="Task ID begins with" value={prefix} onChange={setPrefix} />
        <Choice name="State" options={states} value={state} onChange={setState} />
      </div>
      <Loaded live={live}>
        {({ tasks, next }) => (
          <Card>
            <Table
              rows={tasks}
              id={(t) => `${t.number}@${t.queue}`}
              empty={
                next
                  ? "No task on this page matches. Older ones are on the next."
                  : state || prefix
                    ? "No task matches."
                    : "No tasks."
              }
              columns={{
                Task: (t) => (
                  <>
                    <TaskLink task={t} />
                    <small class="excerpt">{t.reason ?? t.error}</small>
                  </>
                ),
                State: (t) => (
                  <>
                    <State of={t.state} />{" "}
                    {t.total && <progress aria-label="Progress" value={Number(t.done ?? 0)} max={Number(t.total)} />}
                  </>
                ),
                Action: (t) => t.action,
                Attempts: (t) => t.attempts,
                Node: (t) => t.node,
                Submitted: (t) => <Time at={t.submitted} />,
              }}
            />
            {pager(next)}
          </Card>
        )}
      </Loaded>
    </>
  );
}

export function TaskPage({ executor, id }: { executor: string; id: string }) {
  const path = url`v1/executors/${executor}/tasks/${id}`;
  const live = usePoll<Task>(path);
  const state = live.data?.state ?? "";
  const caution = live.data?.idempotent
    ? ""
    : " Its action is not idempotent: first check what earlier attempts have done.";

  return (
    <>
      <Heading title={id} parent={[executor, url`#/executors/${executor}`]} state={state}>
        {["parked", "failed"].includes(state) && (
          <Operate
            verb="Retry"
            subject={id}
            style="primary"
            path={`${path}/retry`}
            effect={`The task runs again with the same input.${caution}`}
          />
        )}
        {underWay.includes(state) && (
          <Operate
            verb="Park"
            subject={id}
            path={`${path}/park`}
            fields={[{ name: "reason", required: true }]}
            effect="The task is held back until it is retried or cancelled. An attempt that is under way may still succeed."
          />
        )}
        {[...underWay, "parked"].includes(state) && (
          <Operate
            verb="Cancel task"
            subject={id}
            style="danger"
            path={`${path}/cancel`}
            effect="No further attempt starts, and a running one is asked to stop. Nothing is undone."
          />
        )}
      </Heading>
      <Loaded live={live}>{(task) => <TaskDetails task={task} />}</Loaded>
    </>
  );
}

function TaskDetails({ task }: { task: Task }) {
  return (
    <>
      {task.state === "parked" && (
        <Notice tone="warn" title="Parked">
          {task.reason}
        </Notice>
      )}
      <Card>
        <Facts
          of={{
            Action: task.action,
            Node: task.node,
            Attempts: task.attempts,
            "Retries allowed": task.retries,
            Progress: task.total && `${task.done ?? 0} of ${task.total}`,
            "Last report": task.progress !== undefined && <ShortValue of={task.progress} />,
            Submitted: <Time at={task.submitted} exact />,
            [task.state === "delayed" ? "Due" : "Last change"]: <Time at={task.since} />,
            Deadline: task.deadline && <Time at={task.deadline} exact />,
            Key: task.key,
            Batch: task.batch,
            Priority: task.priority,
            Labels: task.labels?.join(", "),
          }}
        />
        <ErrorText of={task} />
      </Card>
      <InputAndResult of={task} />
      <Card title="History">
        <Table
          rows={task.history ?? []}
          empty="No attempt has failed."
          columns={{
            Began: (a) => <Time at={a.began} exact />,
            Outcome: (a) => <State of={a.lost ? "lost" : a.outcome.replace(/^(clean|dirty)$/, "failed, $1")} />,
            Node: (a) => a.node,
            Duration: (a) => <Elapsed from={a.began} to={a.ended} />,
            Error: (a) => a.error,
          }}
        />
      </Card>
    </>
  );
}
