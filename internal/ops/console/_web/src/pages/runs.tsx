// The list of runs.
import { useState } from "preact/hooks";
import { usePoll } from "../api/live";
import { useRight } from "../api/session";
import type { Run } from "../api/types";
import { url, useParam, useParams } from "../router";
import { Labels } from "../run/labels";
import { Repair } from "../run/repair";
import { Choice, Search, useLimit } from "../ui/filters";
import { Card, Heading, Loaded, Notice } from "../ui/layout";
import { State } from "../ui/state";
import { Table } from "../ui/table";
import { Elapsed, Time } from "../ui/time";

/** The filters, with the states that each selects. */
const groups = new Map([
  ["running", ["running", "cancelling", "rolling back"]],
  ["waiting", ["waiting"]],
  ["stuck or parked", ["stuck", "parked"]],
  ["failed", ["failed", "rolled back"]],
  ["cancelled", ["cancelled"]],
  ["succeeded", ["ok"]],
]);

export function RunsPage() {
  const [search, setSearch] = useParam("search");
  const [group, setGroup] = useParam("state");
  const [event, setEvent] = useParam("event");
  const [labels, setLabels] = useParams("label");
  const [since, setSince] = useParam("since");
  const [until, setUntil] = useParam("until");
  const { limit, more } = useLimit();
  const [repairing, setRepairing] = useState(false);

  const filter = new URLSearchParams(Object.entries({ event, since, until }).filter(([, value]) => value));
  labels.forEach((label) => filter.append("label", label));
  groups.get(group)?.forEach((state) => filter.append("state", state));
  const query = new URLSearchParams([...filter, ["search", search], ["limit", String(limit)]]);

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

  const live = usePoll<{ runs: Run[]; more?: boolean; partial?: boolean }>(`v1/runs?${query}`);

  return (
    <>
      <Heading title="Runs">
        <button
          disabled={!repairable}
          title="Retry, cancel or resolve all runs that match. It needs the right to operate, and a filter other than words."
          onClick={() => setRepairing(true)}
        >
          Repair…
        </button>
      </Heading>
      <div class="toolbar">
        <Search hint="Search ID, event, node or error" value={search} onChange={setSearch} />
        <Choice name="State" options={[...groups.keys()]} value={group} onChange={setGroup} />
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
      {repairing && repairable && <Repair key={`${filter}`} filter={`${filter}`} onClose={() => setRepairing(false)} />}
      <Loaded live={live}>
        {(list) => (
          <Card>
            <Table
              rows={list.runs}
              id={(run) => run.id}
              empty={
                search || filter.size > 0 ? (
                  "No run matches."
                ) : (
                  <>
                    No runs yet. Start one with <code>distgear raise EVENT</code>.
                  </>
                )
              }
              columns={{
                Run: (run) => (
                  <>
                    <a href={url`#/runs/${run.id}`}>{run.id}</a>
                    <small class="excerpt">{run.error ?? (run.limit && `Waits for the ${run.limit}`)}</small>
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
            {list.more && more}
            {list.partial && (
              <Notice tone="idle" title="Older runs were not searched">
                Choose a state, an event, a label or a time, or enter the whole ID.
              </Notice>
            )}
          </Card>
        )}
      </Loaded>
    </>
  );
}

/** A field for an age or a time. Half a time is none, so it reports its text only when that is entered. */
function Moment({ hint, value, onChange }: { hint: string; value: string; onChange: (value: string) => void }) {
  return (
    <input
      key={value}
      size={20}
      aria-label={`Raised ${hint.toLowerCase()}`}
      placeholder={`${hint}: 2h, or 14:30 UTC`}
      title="When the run was raised: an age such as 2h or 3d, or a time such as 2027-01-31 14:30. Without a zone such as +01:00, it is UTC."
      defaultValue={value}
      onChange={(e) => onChange(e.currentTarget.value.trim())}
    />
  );
}
