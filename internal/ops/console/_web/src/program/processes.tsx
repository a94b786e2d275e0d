// The table of a run's processes.
import type { Process, ProcessSample } from "../api/types";
import { bytes } from "../format";
import { useParam } from "../router";
import { Search, useFirst } from "../ui/filters";
import { Card } from "../ui/layout";
import { Sparkline } from "../ui/sparkline";
import { State } from "../ui/state";
import { Table } from "../ui/table";
import { valuesOf, type History } from "./history";
import { Host, isAlive, ProcessName, toneOfProcess } from "./identity";

const fewProcesses = 12;

const traffic = (sample: ProcessSample) => sample.sent_per_second + sample.received_per_second;

/** The orders of the table, by their names. Each ranks a process, and the highest comes first. */
const orders = new Map<string, (process: Process) => number>([
  ["number", (p) => -p.number],
  ["CPU", (p) => (isAlive(p) ? p.cpu : -1)],
  ["memory", (p) => (isAlive(p) ? p.memory : -1)],
  ["traffic", (p) => p.sent + p.received],
]);

export function Processes({ processes, history }: { processes: Process[]; history: History }) {
  const [search, setSearch] = useParam("search");
  const [order, setOrder] = useParam("order");
  const [selected, select] = useParam("process");

  const rank = orders.get(order) ?? orders.get("number")!;
  const matches = (p: Process) =>
    [p.number, p.name, p.host, p.state, p.home ? "home" : ""].join(" ").toLowerCase().includes(search.toLowerCase());
  const { shown, rest } = useFirst(
    processes.filter(matches).sort((a, b) => rank(b) - rank(a)),
    fewProcesses,
    "processes",
  );

  // All rows of a column have one scale, so that an idle process looks idle.
  function trend(figure: (sample: ProcessSample) => number, describe: (process: Process) => string) {
    const peak = (p: Process) => Math.max(0, ...valuesOf(history, p, figure).map(Number));
    const max = Math.max(...processes.map(peak));

    return (p: Process) => (
      <span class="trend" style={toneOfProcess(p.number)}>
        <Sparkline values={valuesOf(history, p, figure)} max={max} />
        {isAlive(p) ? describe(p) : "–"}
      </span>
    );
  }

  return (
    <Card
      title="Processes"
      aside={
        <>
          <Search hint="Search name, host or state" value={search} onChange={setSearch} />
          <select aria-label="Order" value={order || "number"} onChange={(e) => setOrder(e.currentTarget.value)}>
            {[...orders.keys()].map((name) => (
              <option value={name}>By {name}</option>
            ))}
          </select>
        </>
      }
    >
      <div class="dense">
        <Table
          rows={shown}
          id={(p) => String(p.number)}
          empty="No process matches."
          columns={{
            Process: (p) => (
              <button
                class="plain"
                aria-pressed={selected === String(p.number)}
                onClick={() => select(selected === String(p.number) ? "" : String(p.number))}
              >
                <ProcessName number={p.number} process={p} /> {p.home && <small>home</small>}
              </button>
            ),
            Host: (p) => <Host of={p} />,
            State: (p) => <State of={p.state} />,
            "CPU, cores": trend(
              (sample) => sample.cpu,
              (p) => p.cpu.toFixed(2),
            ),
            Memory: (p) => (isAlive(p) ? bytes(p.memory) : "–"),
            Traffic: trend(traffic, (p) => (p.samples?.length ? `${bytes(traffic(p.samples.at(-1)!))}/s` : "–")),
            Sent: (p) => bytes(p.sent),
            Received: (p) => bytes(p.received),
          }}
        />
      </div>
      {rest}
    </Card>
  );
}
