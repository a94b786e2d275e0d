// The table of standing workers, which the pages Programs and Cluster both have.
import type { Worker } from "../api/types";
import { useFirst } from "../ui/filters";
import { Card, Tags } from "../ui/layout";
import { State } from "../ui/state";
import { Table } from "../ui/table";
import { Time } from "../ui/time";
import { Host, RunLink } from "./identity";

const fewWorkers = 12;

export function Workers({ workers }: { workers: Worker[] }) {
  const { shown, rest } = useFirst(workers, fewWorkers, "workers");
  const working = workers.filter((worker) => worker.run).length;

  return (
    <Card
      title="Standing workers"
      aside={
        workers.length > 0 && (
          <small>
            {working} working, {workers.length - working} waiting
          </small>
        )
      }
    >
      <Table
        rows={shown}
        empty={
          <>
            No workers. Start one with <code>distgear worker --hub URL --run PATTERN</code>.
          </>
        }
        columns={{
          Worker: (w) => (
            <b class="clipped" title={w.name}>
              {w.name}
            </b>
          ),
          Host: (w) => <Host of={w} />,
          State: (w) => <State of={w.run ? "working" : "waiting"} tone={w.run ? "busy" : "idle"} />,
          Program: (w) => w.run && <RunLink name={w.run} />,
          Accepts: (w) => <Tags of={w.patterns ?? []} />,
          Since: (w) => <Time at={w.since} />,
        }}
      />
      {rest}
    </Card>
  );
}
