// Pauses of events, actions and keys. They hold back runs and tasks, so the pages of both show them.
import { usePoll } from "../api/live";
import type { Pause } from "../api/types";
import { count } from "../format";
import { useFirst } from "../ui/filters";
import { Card, Failed, Notice } from "../ui/layout";
import { Operate } from "../ui/operation";
import { Table } from "../ui/table";
import { Time } from "../ui/time";

function nameOf({ event, action, key }: Pause): string {
  const parts = Object.entries({ event, action, key }).filter(([, name]) => name);
  return parts.map(([what, name]) => `${what} ${name}`).join(" with ");
}

const waitingIn = (answer: object) => count((answer as { pause: Pause }).pause.waiting);

/** The button that adds a pause. event is filled in. */
export function AddPause({ event }: { event?: string }) {
  return (
    <Operate
      verb="Pause work"
      subject=""
      path="v1/pauses"
      effect="Name an event or an action, a key, or both. Their durable runs and tasks are still accepted, and wait until you resume them."
      fields={[
        { name: "event", initial: event },
        { name: "action" },
        { name: "key" },
        { name: "reason", required: true },
        { name: "force", label: "Even if it may not hold back everything, as with an unknown name", checkbox: true },
      ]}
      dryRun={(answer) =>
        (answer as { changed: boolean }).changed
          ? `Runs and tasks that are ready to continue, and that it would hold back now: ${waitingIn(answer)}.`
          : "This is paused already."
      }
    />
  );
}

/** With ofTasks, it leaves out the pauses of events. */
export function Pauses({ ofTasks }: { ofTasks?: boolean }) {
  const { data, problem } = usePoll<{ pauses: Pause[] }>("v1/pauses", 3000);
  const { shown, rest } = useFirst(data?.pauses.filter((p) => !ofTasks || !p.event) ?? [], 5, "pauses");
  if (problem?.temporary === false) return <Failed problem={problem} />;
  if (shown.length === 0) return null;

  return (
    <Card title="Pauses">
      <Table
        rows={shown}
        empty=""
        columns={{
          Paused: nameOf,
          Waiting: (p) => count(p.waiting),
          Reason: (p) => p.reason,
          By: (p) => p.by,
          Since: (p) => <Time at={p.since} />,
          Operation: (p) => (
            <Operate
              verb="Resume"
              subject={nameOf(p)}
              path="v1/pauses/resume"
              body={{ event: p.event ?? "", action: p.action ?? "", key: p.key ?? "" }}
              fields={[{ name: "reason" }]}
              effect="The runs and tasks that wait continue, unless another pause holds them back."
              dryRun={(answer) => `Runs and tasks that it holds back now: ${waitingIn(answer)}.`}
            />
          ),
        }}
      />
      {rest}
    </Card>
  );
}

/** Says that a pause holds back a run or a task, and leads to the page where it can be resumed. */
export function HeldBack({ by, page }: { by?: string; page: string }) {
  if (!by) return null;
  return <Notice tone="warn" title={`Held back by the pause of ${by}`} actions={<a href={page}>Show pauses</a>} />;
}
