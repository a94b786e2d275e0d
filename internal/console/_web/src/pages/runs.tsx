// The list of runs.
import { usePoll } from "../api/live";
import type { Run } from "../api/types";
import { url, useParam } from "../router";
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
  const { limit, more } = useLimit();

  const query = new URLSearchParams({ search, limit: String(limit), ...(event && { event }) });
  groups.get(group)?.forEach((state) => query.append("state", state));
  const live = usePoll<{ runs: Run[]; more?: boolean; partial?: boolean }>(`v1/runs?${query}`);

  return (
    <>
      <Heading title="Runs" />
      <div class="toolbar">
        <Search hint="Search ID, event, node or error" value={search} onChange={setSearch} />
        <Choice name="State" options={[...groups.keys()]} value={group} onChange={setGroup} />
        {event && (
          <button title="Remove this filter" onClick={() => setEvent("")}>
            Event: {event} ×
          </button>
        )}
      </div>
      <Loaded live={live}>
        {(list) => (
          <Card>
            <Table
              rows={list.runs}
              id={(run) => run.id}
              empty={
                search || group || event ? (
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
                    <small class="excerpt">{run.error}</small>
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
                Choose a state or an event, or enter the whole ID.
              </Notice>
            )}
          </Card>
        )}
      </Loaded>
    </>
  );
}
