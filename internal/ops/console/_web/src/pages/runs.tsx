// The list of runs.
import { useState } from "preact/hooks";
import { usePoll } from "../api/live";
import { useRight } from "../api/session";
import type { Run, RunCounts } from "../api/types";
import { plural } from "../format";
import { url, useParam, useParams } from "../router";
import { Labels } from "../run/labels";
import { AddPause, Pauses } from "../run/pauses";
import { StartRun } from "../run/start";
import { StateCounts } from "../ui/counts";
import { Entered, Search, usePages } from "../ui/filters";
import { Card, Heading, Loaded, Notice } from "../ui/layout";
import { Operate } from "../ui/operation";
import { deletionIsFinal, Repair, type RepairAction } from "../ui/repair";
import { State } from "../ui/state";
import { Table } from "../ui/table";
import { Elapsed, Time } from "../ui/time";
import { durableRuns } from "./tasks";

/** The filters, with the states that each selects. */
const groups = new Map([
  ["running", ["running", "cancelling", "rolling back"]],
  ["waiting", ["waiting"]],
  ["stuck or parked", ["stuck", "parked"]],
  ["failed", ["failed", "rolled back"]],
  ["cancelled", ["cancelled"]],
  ["succeeded", ["ok"]],
]);

function repairsOf(filter: URLSearchParams): RepairAction[] {
  const offer = (name: string, action: string, effect: string, body?: object) => ({
    name,
    effect,
    path: `v1/repairs/${action}?${filter}`,
    body,
  });

  return [
    offer("Retry", "retry", "Failed, parked and stuck runs continue under their IDs."),
    offer("Cancel and undo", "cancel", "No further step starts, and plans with rollback are undone."),
    offer(
      "Terminate, undoing nothing",
      "terminate",
      "The runs end immediately. You must clean up what their steps have done.",
    ),
    offer("Skip stuck undos", "resolve", "The undos are given up, and what their steps have changed stays.", {
      how: "skip",
    }),
    offer("Mark stuck steps done", "resolve", "You state that the stuck steps and undos were done by hand.", {
      how: "done",
    }),
    offer("Delete ended runs", "delete", `Ended runs are deleted with their children. ${deletionIsFinal}`),
  ];
}

export function RunsPage() {
  const [search, setSearch] = useParam("search");
  const [group, setGroup] = useParam("state");
  const [event, setEvent] = useParam("event");
  const [labels, setLabels] = useParams("label");
  const [since, setSince] = useParam("since");
  const [until, setUntil] = useParam("until");
  const [repairing, setRepairing] = useState(false);

  const filter = new URLSearchParams(Object.entries({ event, since, until }).filter(([, value]) => value));
  labels.forEach((label) => filter.append("label", label));
  groups.get(group)?.forEach((state) => filter.append("state", state));
  const query = new URLSearchParams([...filter, ["search", search]]);
  const { after, pager } = usePages(`${query}`);

  // The hub cannot search for words, so a repair would take more runs than the list shows.
  const repairable = useRight("operate") && filter.size > 0 && !search;

  function addLabel(event: SubmitEvent) {
    event.preventDefault();
    const form = event.target as HTMLFormElement;
    const label = (new FormData(form).get("label") as string).trim();
    const name = label.slice(0, label.indexOf("=") + 1);
    setLabels([...labels.filter((other) => !other.startsWith(name)), label]);
    form.reset();
  }

  const live = usePoll<{ runs: Run[]; next?: string; partial?: boolean }>(
    `v1/runs?${query}` + url`&limit=50&after=${after}`,
  );
  const counts = usePoll<RunCounts>("v1/run-counts");
  const { states, uncounted, missing, paused } = counts.data ?? {};

  return (
    <>
      <Heading title="Runs">
        <button
          disabled={!repairable}
          title="Retry, cancel, resolve or delete all runs that match. It needs the right to operate, and a filter other than words."
          onClick={() => setRepairing(true)}
        >
          Repair…
        </button>
        <AddPause event={event} />
        <StartRun event={event} known={[...new Set(live.data?.runs.map((run) => run.event))]} />
      </Heading>
      {paused && (
        <Notice
          tone="warn"
          title="All durable runs are paused"
          actions={
            <Operate
              verb="Resume"
              subject="all durable runs"
              path={url`v1/executors/${durableRuns}/resume`}
              effect="Nodes are given the waiting runs again. Pauses of events, actions and keys stay."
            />
          }
        >
          {paused}
        </Notice>
      )}
      <Pauses />
      <StateCounts groups={groups} counts={counts.problem ? undefined : states} value={group} onChange={setGroup}>
        {counts.problem && `No counts: ${counts.problem.message} `}
        {(search || event || since || until || labels.length > 0) &&
          "The counts are of all runs, whatever the filters. "}
        {uncounted && `Not counted: ${plural(uncounted, "run")} that ended before the hubs were upgraded. `}
        {missing && `Of ${missing.join(", ")}, only durable runs are counted.`}
      </StateCounts>
      <div class="toolbar">
        <Search hint="Search ID, event, node or error" value={search} onChange={setSearch} />
        <form onSubmit={addLabel}>
          <input name="label" aria-label="Add a label" placeholder="Label: name=value" pattern="[^=]+=.+" required />
        </form>
        <Moment hint="Since" value={since} onChange={setSince} />
        <Moment hint="Until" value={until} onChange={setUntil} />
        {labels.map((label) => (
          <button title="Remove this filter" onClick={() => setLabels(labels.filter((other) => other !== label))}>
            {label} ×
          </button>
        ))}
        {event && (
          <button title="Remove this filter" onClick={() => setEvent("")}>
            Event: {event} ×
          </button>
        )}
      </div>
      {repairing && repairable && (
        <Repair
          title="Repair all runs that match"
          noun="run"
          actions={repairsOf(filter)}
          link={(id) => url`#/runs/${id}`}
          onClose={() => setRepairing(false)}
        />
      )}
      <Loaded live={live}>
        {(list) => (
          <Card>
            <Table
              rows={list.runs}
              id={(run) => run.id}
              empty={
                after || list.next ? (
                  "No run on this page matches."
                ) : search || filter.size > 0 ? (
                  "No run matches."
                ) : (
                  <>
                    No runs yet. Start one here, or with <code>distgear raise EVENT</code>.
                  </>
                )
              }
              columns={{
                Run: (run) => (
                  <>
                    <a href={url`#/runs/${run.id}`}>{run.id}</a>
                    <small class="excerpt">
                      {run.error ??
                        (run.paused && `Paused: ${run.paused}`) ??
                        (run.limit && `Waits for the ${run.limit}`)}
                    </small>
                    {run.labels && <Labels of={run.labels} />}
                  </>
                ),
                State: (run) => <State of={run.state} />,
                Event: (run) => (
                  <a class="quiet" href={url`#/runs?event=${run.event}`}>
                    {run.event}
                  </a>
                ),
                Node: (run) => run.node || undefined,
                Started: (run) => <Time at={run.started} />,
                Duration: (run) => <Elapsed from={run.started} to={run.ended} />,
              }}
            />
            {pager(list.next)}
            {list.partial && (
              <Notice tone="idle" title="Older runs were not searched">
                The next page searches them. A state, an event, a label, a time or the whole ID is faster.
              </Notice>
            )}
          </Card>
        )}
      </Loaded>
    </>
  );
}

/** A field for an age or a time. */
function Moment({ hint, ...control }: { hint: string; value: string; onChange: (value: string) => void }) {
  return (
    <Entered
      name={`Raised ${hint.toLowerCase()}`}
      hint={`${hint}: 2h, or 14:30 UTC`}
      title="When the run was raised: an age such as 2h or 3d, or a time such as 2027-01-31 14:30. Without a zone such as +01:00, it is UTC."
      {...control}
    />
  );
}
