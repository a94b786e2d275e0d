// The load and traffic of a run over time, with one layer for each process.
import type { Process, ProcessSample } from "../api/types";
import { Chart, type Scale } from "../ui/chart";
import { bytes } from "../format";
import { valuesOf, type History } from "./history";
import { colourOf, sum } from "./identity";

const inCores: Scale = {
  figure: (n) => [n.toFixed(2), "cores"],
  tick: (n) => String(+n.toFixed(2)),
  width: 42,
  least: 0.1,
};

/** Ticks at powers of two are round numbers of KiB and MiB. */
const inBytes = (suffix: string): Scale => ({
  figure: (n) => (bytes(n) + suffix).split(" "),
  tick: bytes,
  width: 64,
  least: 1024,
  steps: Array.from({ length: 50 }, (_, power) => 2 ** power),
});

const charts: [title: string, scale: Scale, figure: (sample: ProcessSample) => number][] = [
  ["CPU", inCores, (sample) => sample.cpu],
  ["Memory", inBytes(""), (sample) => sample.memory],
  ["Sent", inBytes("/s"), (sample) => sample.sent_per_second],
  ["Received", inBytes("/s"), (sample) => sample.received_per_second],
];

export function LoadCharts({ history, processes }: { history: History; processes: Process[] }) {
  if (history.times.length === 0) return null;

  return (
    <div class="charts">
      {charts.map(([title, scale, figure]) => {
        const layers = processes.map((p) => ({ colour: colourOf(p.number), values: valuesOf(history, p, figure) }));
        const totals = history.times.map((_, i) =>
          layers.some(({ values }) => values[i] !== null) ? sum(layers, ({ values }) => values[i] ?? 0) : null,
        );
        return <Chart title={title} tone="busy" scale={scale} times={history.times} values={totals} layers={layers} />;
      })}
    </div>
  );
}
