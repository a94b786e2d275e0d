// The tasks of an executor, and one of them.
import { useState } from "preact/hooks";
import { usePoll } from "../api/live";
import { useRight } from "../api/session";
import type { Executor, Task } from "../api/types";
import { plural } from "../format";
import { url, useParam } from "../router";
import { HeldBack } from "../run/pauses";
import { StateCounts } from "../ui/counts";
import { Entered, Search, usePages } from "../ui/filters";
import { Card, Facts, Heading, Loaded, Notice } from "../ui/layout";
import { Operate } from "../ui/operation";
import { Delete, deletionIsFinal, Repair, type RepairAction } from "../ui/repair";
import { State } from "../ui/state";
import { Table } from "../ui/table";
import { Elapsed, Time } from "../ui/time";
import { ErrorText, InputAndResult, ShortValue } from "../ui/value";

/** The executor whose tasks are the durable runs. */
export const durableRuns = "distgear:events";

const underWay = ["delayed", "ready", "leased"];
const ended = ["ok", "failed", "cancelled", "late"];
const states = [...underWay, "parked", ...ended];
const groups = new Map(states.map((state) => [state, [state]]));

function TaskLink({ task: { id, executor, number } }: { task: Task }) {
  if (!id) return <>number {number}</>; // only a task with an ID can be looked up
  return <a href={executor === durableRuns ? url`#/runs/${id}` : url`#/executors/${executor}/tasks/${id}`}>{id}</a>;
}

/** Returns the counts of an executor's tasks by state, unless one of its queues does not report them. */
function sumStates(queues: Executor[]) {
  if (queues.length === 0 || queues.some((queue) => !queue.states)) return undefined;
  return Object.fromEntries(
    states.map((state) => [state, queues.reduce((sum, q) => sum + (q.states![state] ?? 0), 0)]),
  );
}

function repairsOf(executor: string, filter: URLSearchParams): RepairAction[] {
  const offer = (name: string, action: string, effect: string) => ({
    name,
    effect,
    path: url`v1/executors/${executor}/repairs/${action}?` + filter,
    body: { all: filter.size === 0 },
  });

  return [
    offer(
      "Retry",
      "retry",
      "Parked, failed, cancelled and late tasks run again. If an action is not idempotent, first check what earlier attempts have done.",
    ),
    offer("Cancel", "cancel", "No further attempt starts, and running ones are asked to stop. Nothing is undone."),
    offer("Delete ended tasks", "delete", `Ended tasks are deleted with their inputs and results. ${deletionIsFinal}`),
  ];
}

export function Tasks({ executor, queues }: { executor: string; queues: Executor[] }) {
  const [state, setState] = useParam("state");
  const [prefix, setPrefix] = useParam("prefix");
  const [action, setAction] = useParam("action");
  const [key, setKey] = useParam("key");
  const [repairing, setRepairing] = useState(false);
  const mayLook = useRight("look");
  const mayOperate = useRight("operate");

  const filter = new URLSearchParams(Object.entries({ state, prefix, action, key }).filter(([, value]) => value));
  const { after, pager } = usePages(`${filter}`);
  const live = usePoll<{ tasks: Task[]; next?: string }>(
    url`v1/executors/${executor}/tasks?limit=50&after=${after}&` + filter,
  );
  const uncounted = queues.find((queue) => queue.uncounted)?.uncounted;

  return (
    <>
      <StateCounts groups={groups} counts={sumStates(queues)} value={state} onChange={setState}>
        {(prefix || action || key) && "The counts are of all tasks, whatever the filters. "}
        {uncounted && `Not counted: ${plural(uncounted, "task")} that ended before the hubs were upgraded.`}
      </StateCounts>
      <div class="toolbar">
        <Search hint="Task ID begins with" value={prefix} onChange={setPrefix} />
        <Entered name="Action" hint="Action" value={action} onChange={setAction} />
        {mayLook && <Entered name="Key" hint="Key" value={key} onChange={setKey} />}
        {executor !== durableRuns && (
          <div class="actions">
            <button
              disabled={!mayOperate}
              title={mayOperate ? "Retry, cancel or delete all tasks that match." : "You lack the right to operate."}
              onClick={() => setRepairing(true)}
            >
              Repair…
            </button>
          </div>
        )}
      </div>
      {repairing && (
        <Repair
          title={filter.size > 0 ? "Repair all tasks that match" : "Repair all tasks"}
          noun="task"
          actions={repairsOf(executor, filter)}
          link={(id) => url`#/executors/${executor}/tasks/${id}`}
          onClose={() => setRepairing(false)}
        />
      )}
      <Loaded live={live}>
        {({ tasks, next }) => (
          <Card>
            <Table
              rows={tasks}
              id={(t) => `${t.number}@${t.queue}`}
              empty={
                next
                  ? "No task on this page matches. Older ones are on the next."
                  : filter.size > 0
                    ? "No task matches."
                    : "No tasks."
              }
              columns={{
                Task: (t) => (
                  <>
                    <TaskLink task={t} />
                    <small class="excerpt">{t.reason ?? (t.paused && `Paused: ${t.paused}`) ?? t.error}</small>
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
                Node: (t) => t.node || undefined,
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
        {["parked", "failed", "cancelled", "late"].includes(state) && (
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
        {ended.includes(state) && !live.data!.queue && (
          <Delete
            noun="task"
            id={id}
            path={url`v1/executors/${executor}/repairs/delete`}
            parts="input and result"
            next={url`#/executors/${executor}`}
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
      <HeldBack by={task.paused} page="#/executors" />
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
