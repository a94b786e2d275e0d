// One run of an unchanged program, followed live.
import { useMemo } from "preact/hooks";
import { usePoll } from "../api/live";
import type { ProgramRun } from "../api/types";
import { historyOf } from "../program/history";
import { census, describeProcess, isAlive, outcomeOf, plural } from "../program/identity";
import { LoadCharts } from "../program/load";
import { MovingLocks } from "../program/locks";
import { SharedMemory } from "../program/memory";
import { Pools } from "../program/pools";
import { Processes } from "../program/processes";
import { Statements } from "../program/statements";
import { Timeline } from "../program/timeline";
import { url, useParam } from "../router";
import { Card, Facts, Heading, Loaded, Notice } from "../ui/layout";
import { Operate } from "../ui/operation";
import { Elapsed, Time } from "../ui/time";
import { ErrorText } from "../ui/value";

export function ProgramPage({ name }: { name: string }) {
  const live = usePoll<ProgramRun>(url`v1/programs/${name}`, 1000);
  const run = live.data;

  return (
    <>
      <Heading title={name} parent={["Programs", "#/programs"]} state={run && outcomeOf(run)}>
        {run && run.state !== "ended" && (
          <Operate
            verb="Stop"
            subject={name}
            style="danger"
            path={url`v1/programs/${name}/stop`}
            fields={[{ name: "reason", hint: "Kept in the audit log" }]}
            effect="The program ends immediately in all its processes. Work that it has not saved is lost."
          />
        )}
      </Heading>
      <Loaded live={live}>{(data) => <Run run={data} />}</Loaded>
    </>
  );
}

function Run({ run }: { run: ProgramRun }) {
  const history = useMemo(() => historyOf(run.processes), [run]);
  const [number, select] = useParam("process");
  const selected = run.processes.find((process) => String(process.number) === number);

  return (
    <>
      {run.state === "waiting" && <Waiting run={run} />}
      {!run.reports && (
        <Notice tone="idle" title="The processes of this run have sent no report">
          If an older release of DistGear has built the program, build it again to see names and load, and to stop it
          from here.
        </Notice>
      )}
      <Summary run={run} />

      <Pools run={run} />
      {selected && (
        <Notice
          tone="busy"
          title={`The charts show only ${describeProcess(selected.number, selected)}`}
          actions={<button onClick={() => select("")}>Show all</button>}
        />
      )}
      <LoadCharts history={history} processes={selected ? [selected] : run.processes} />
      <Processes processes={run.processes} history={history} />

      <div class="columns uneven">
        <Statements run={run} />
        <MovingLocks locks={run.locks ?? []} />
      </div>
      <Timeline run={run} />
      {run.state !== "ended" && <SharedMemory name={run.name} />}
    </>
  );
}

function Waiting({ run }: { run: ProgramRun }) {
  const members = run.processes.filter((process) => isAlive(process) && !process.home).length;

  return (
    <Notice tone="warn" title="The program has not begun">
      {run.awaited_members
        ? `Home waits for ${plural(run.awaited_members, "member")}, and has ${members}.`
        : "Its processes are starting."}
    </Notice>
  );
}

function Summary({ run }: { run: ProgramRun }) {
  const hosts = new Set(run.processes.map((process) => process.host).filter(Boolean));

  return (
    <Card>
      <Facts
        of={{
          Processes: census(run),
          Hosts: hosts.size || undefined,
          Began: <Time at={run.began} exact />,
          Duration: <Elapsed from={run.began} to={run.ended} />,
          "Exit code": run.exit_code,
          Durable: run.durable ? "yes" : "no",
          Build: run.build && <code>{run.build}</code>,
        }}
      />
      <ErrorText of={{ error: run.cause }} />
    </Card>
  );
}
