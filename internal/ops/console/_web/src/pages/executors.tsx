// All executors, and one of them.
import { queueID, series, useExecutors } from "../api/samples";
import type { Executor } from "../api/types";
import { count } from "../format";
import { url } from "../router";
import { AddPause, Pauses } from "../run/pauses";
import { Chart } from "../ui/chart";
import { Card, Heading, Loaded, Notice } from "../ui/layout";
import { Operate } from "../ui/operation";
import { State } from "../ui/state";
import { Table } from "../ui/table";
import { Elapsed } from "../ui/time";
import { durableRuns, Tasks } from "./tasks";

/** What the executors are for that no program has named. */
const purposes = new Map([
  [durableRuns, "durable runs"],
  ["distgear:limits", "attempts of actions with limits"],
]);

export function ExecutorsPage() {
  const live = useExecutors();

  return (
    <>
      <Heading title="Executors">
        <small>Charts show what this tab has seen in the last 15 minutes</small>
        <AddPause />
      </Heading>
      <Pauses />
      <Loaded live={live}>
        {({ executors, more }) => (
          <>
            {executors.length > 0 && <Charts />}
            <Queues queues={executors} />
            {more && <small>Only the first {executors.length} queues are shown.</small>}
            <Limits queues={executors} />
          </>
        )}
      </Loaded>
    </>
  );
}

export function ExecutorPage({ name }: { name: string }) {
  const live = useExecutors();
  const queues = live.data?.executors.filter((queue) => queue.name === name) ?? [];
  const paused = queues.find((queue) => queue.paused)?.paused;
  const unserved = [...new Set(queues.flatMap((queue) => queue.unserved ?? []))];

  return (
    <>
      <Heading title={name} parent={["Executors", "#/executors"]}>
        {paused && (
          <Operate
            verb="Resume"
            subject={name}
            style="primary"
            path={url`v1/executors/${name}/resume`}
            effect="Workers are given the waiting tasks again."
          />
        )}
        {queues.some((queue) => !queue.paused) && (
          <Operate
            verb="Pause"
            subject={name}
            path={url`v1/executors/${name}/pause`}
            fields={[{ name: "reason" }]}
            effect="Workers are given no further tasks. Running tasks continue, and new ones wait."
          />
        )}
      </Heading>
      {paused && (
        <Notice tone="warn" title="Paused">
          {paused}
        </Notice>
      )}
      <Pauses ofTasks={name !== durableRuns} />
      {unserved.length > 0 && (
        <Notice tone="warn" title={`No worker offers ${unserved.join(", ")}`}>
          Start one that does, or cancel these tasks.
        </Notice>
      )}
      <Loaded live={live}>
        {() =>
          queues.length > 0 && (
            <>
              <Charts executor={name} />
              <Queues queues={queues} />
              <Limits queues={queues} />
            </>
          )
        }
      </Loaded>
      <Tasks executor={name} queues={queues} />
    </>
  );
}

function Charts({ executor }: { executor?: string }) {
  return (
    <div class="charts">
      <Chart title="Depth" unit="waiting" tone="busy" {...series("depth", executor)} />
      <Chart title="Rate" unit="tasks/s" tone="good" {...series("rate", executor)} />
      <Chart title="Oldest ready task" unit="s" tone="warn" {...series("oldest", executor)} />
      <Chart title="Failure rate" unit="attempts/s" tone="bad" {...series("failures", executor)} />
    </div>
  );
}

function stateOf(queue: Executor): string {
  if (queue.paused) return "paused";
  if (queue.unserved) return "no worker";
  return queue.leased || queue.rate ? "active" : "idle";
}

function Queues({ queues }: { queues: Executor[] }) {
  return (
    <Card>
      <Table
        rows={queues}
        id={queueID}
        empty="No executors. One appears when a program submits a task or starts a worker."
        columns={{
          Executor: (q) => (
            <>
              <a href={url`#/executors/${q.name}`}>{q.name}</a> <small>{purposes.get(q.name)}</small>
            </>
          ),
          State: (q) => <State of={stateOf(q)} />,
          Queue: (q) => (q.node ? `in ${q.node}` : q.class),
          Waiting: (q) => count(q.waiting),
          Leased: (q) => count(q.leased),
          Parked: (q) => q.parked && <a href={url`#/executors/${q.name}?state=parked`}>{count(q.parked)}</a>,
          Failed: (q) =>
            q.states?.failed && <a href={url`#/executors/${q.name}?state=failed`}>{count(q.states.failed)}</a>,
          "Tasks/s": (q) => count(q.rate),
          Oldest: (q) => <Elapsed from={q.oldest} />,
          Workers: (q) => (
            <>
              {q.workers} <small>({count(q.slots)} slots)</small>
            </>
          ),
        }}
      />
    </Card>
  );
}

/** Writes a rate in the shortest unit of time that has a whole start. */
function formatRate(perSecond?: number) {
  if (!perSecond) return undefined;

  const units = Object.entries({ s: 1, min: 60, h: 3600, d: 86400 });
  const [unit, seconds] = units.find(([, seconds]) => perSecond * seconds > 0.999) ?? units.at(-1)!;
  return `${+(perSecond * seconds).toPrecision(7)}/${unit}`;
}

function Limits({ queues }: { queues: Executor[] }) {
  const rows = queues.flatMap(({ name, limits = [] }) =>
    limits.map((limit) => ({ ...limit, of: `${name === durableRuns ? "event" : "action"} ${limit.name}` })),
  );
  if (rows.length === 0) return null;

  return (
    <Card title="Limits">
      <Table
        rows={rows}
        id={(l) => l.of}
        empty=""
        columns={{
          Of: (l) => l.of,
          Concurrency: (l) => l.concurrency,
          Rate: (l) => formatRate(l.rate),
          KeyConcurrency: (l) => l.key_concurrency,
          KeyRate: (l) => formatRate(l.key_rate),
          Running: (l) => count(l.running),
          Waiting: (l) => count(l.waiting),
          Oldest: (l) => <Elapsed from={l.oldest} />,
        }}
      />
    </Card>
  );
}
