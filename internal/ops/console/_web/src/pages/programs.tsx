// The list of program runs, and the workers that wait for them.
import { usePoll } from "../api/live";
import type { AllCopies, Process, ProgramRun, Programs, States } from "../api/types";
import { bytes } from "../format";
import { census, isAlive, outcomeOf, RunLink, sum } from "../program/identity";
import { Workers } from "../program/workers";
import { useParam } from "../router";
import { Search } from "../ui/filters";
import { Card, Heading, Loaded, Notice } from "../ui/layout";
import { State } from "../ui/state";
import { Table } from "../ui/table";
import { Elapsed, Time } from "../ui/time";
import { StateList } from "./states";

/** Returns a column that adds up a figure of the processes that are alive. */
const total = (figure: (process: Process) => number, format: (n: number) => string) => (run: ProgramRun) =>
  run.state === "ended" ? "–" : format(sum(run.processes.filter(isAlive), figure));

export function ProgramsPage() {
  const live = usePoll<Programs>("v1/programs");
  const states = usePoll<States>("v1/states?limit=1000").data;
  const copies = usePoll<AllCopies>("v1/copies?limit=1000").data;
  const hasStates = !!(states?.states.length || copies?.states.length);
  const [search, setSearch] = useParam("search");
  const found = (...words: (string | undefined)[]) => words.join(" ").toLowerCase().includes(search.toLowerCase());

  return (
    <>
      <Heading title="Programs" />
      <div class="toolbar">
        <Search hint="Search program, process or host" value={search} onChange={setSearch} />
      </div>
      <StateList list={states} copies={copies} matches={found} />
      <Loaded live={live}>
        {({ programs, workers, more }) => {
          const matching = workers.filter((w) => found(w.name, w.host, w.run));
          return (
            <>
              {(programs.length > 0 || !hasStates || search) && (
                <Runs
                  runs={programs.filter((run) =>
                    found(run.name, outcomeOf(run), ...run.processes.flatMap((p) => [p.name, p.host])),
                  )}
                  filtered={!!search}
                />
              )}
              {more && (
                <Notice tone="idle" title="Some programs are not listed">
                  The list has its greatest length. The address of any other program ends in{" "}
                  <code>#/programs/NAME</code>.
                </Notice>
              )}
              {(matching.length > 0 || (!search && (programs.length > 0 || !hasStates))) && (
                <Workers workers={matching} />
              )}
            </>
          );
        }}
      </Loaded>
    </>
  );
}

function Runs({ runs, filtered }: { runs: ProgramRun[]; filtered: boolean }) {
  return (
    <Card>
      <Table
        rows={runs}
        id={(run) => `${run.began} ${run.name}`}
        empty={
          filtered ? (
            "No program matches."
          ) : (
            <>
              No programs. Start one with <code>distgear run -hub URL ./app</code>.
            </>
          )
        }
        columns={{
          Program: (run) => (
            <>
              <RunLink name={run.name} />
              <small class="excerpt">{run.cause}</small>
            </>
          ),
          State: (run) => <State of={outcomeOf(run)} />,
          Processes: (run) => <span class="nowrap">{census(run)}</span>,
          "CPU, cores": total(
            (p) => p.cpu,
            (cores) => cores.toFixed(2),
          ),
          Memory: total((p) => p.memory, bytes),
          Sent: (run) => bytes(sum(run.processes, (p) => p.sent)),
          Began: (run) => <Time at={run.began} />,
          Duration: (run) => <Elapsed from={run.began} to={run.ended} />,
        }}
      />
    </Card>
  );
}
