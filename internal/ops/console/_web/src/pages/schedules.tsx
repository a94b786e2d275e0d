import { usePoll } from "../api/live";
import type { Schedule } from "../api/types";
import { url, useParam } from "../router";
import { Search, useNumberedPages } from "../ui/filters";
import { Card, Heading, Loaded } from "../ui/layout";
import { Operate } from "../ui/operation";
import { State } from "../ui/state";
import { Table } from "../ui/table";
import { Time } from "../ui/time";

const pathOf = ({ executor, name }: Schedule) =>
  executor ? url`v1/executors/${executor}/schedules/${name}` : url`v1/schedules/${name}`;

export function SchedulesPage() {
  const [prefix, setPrefix] = useParam("prefix");
  const { query, pager } = useNumberedPages(prefix);
  const live = usePoll<{ schedules: Schedule[]; more?: boolean }>(url`v1/schedules?prefix=${prefix}` + query);

  return (
    <>
      <Heading title="Schedules" />
      <div class="toolbar">
        <Search hint="Name begins with" value={prefix} onChange={setPrefix} />
      </div>
      <Loaded live={live}>
        {(list) => (
          <Card>
            <Table
              rows={list.schedules}
              id={pathOf}
              empty={
                prefix
                  ? "No schedule matches."
                  : "No schedules. Programs add them with schedule.EveryWith or executor.Every."
              }
              columns={{
                Schedule: (s) => <b>{s.name}</b>,
                State: (s) => <State of={s.paused ? "paused" : "active"} />,
                When: (s) => <code>{s.when}</code>,
                Starts: (s) =>
                  s.executor ? (
                    <a href={url`#/executors/${s.executor}`}>
                      {s.action} in {s.executor}
                    </a>
                  ) : (
                    <a href={url`#/runs?event=${s.event!}`}>{s.event}</a>
                  ),
                Overlap: (s) => <Overlap schedule={s} />,
                Next: (s) => <Time at={s.paused ? undefined : s.next} />,
                Last: (s) => <Time at={s.last} />,
                Operations: (s) => <Operations schedule={s} />,
              }}
            />
            {pager(list.more)}
          </Card>
        )}
      </Loaded>
    </>
  );
}

function Overlap({ schedule: { executor, overlap, blocked_by: id, skipped } }: { schedule: Schedule }) {
  return (
    <>
      {overlap ?? "allow"}
      {skipped ? `, ${skipped} skipped` : ""}
      {id && (
        <div>
          blocked by <a href={executor ? url`#/executors/${executor}/tasks/${id}` : url`#/runs/${id}`}>{id}</a>
        </div>
      )}
    </>
  );
}

function Operations({ schedule }: { schedule: Schedule }) {
  const { name, executor, paused } = schedule;
  const path = pathOf(schedule);

  return (
    <div class="actions">
      <Operate
        verb="Run now"
        subject={name}
        path={`${path}/run`}
        effect={`One extra ${executor ? "task" : "run"} starts now, with the schedule's input.`}
        next={({ run, task }) => (executor ? url`#/executors/${executor}/tasks/${task}` : url`#/runs/${run}`)}
      />
      {paused ? (
        <Operate
          verb="Resume"
          subject={name}
          path={`${path}/resume`}
          effect="The schedule continues at its next time. Skipped times stay skipped."
        />
      ) : (
        <Operate
          verb="Pause"
          subject={name}
          path={`${path}/pause`}
          effect="The schedule's times are skipped until it is resumed. What it has started continues."
        />
      )}
    </div>
  );
}
