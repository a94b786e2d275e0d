// One quantity over time, drawn by uPlot.
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import uPlot from "uplot";
import { count } from "../format";
import { useStore } from "../store";
import type { Tone } from "./state";
import { theme } from "./theme";
import { useWidth } from "./width";

interface Props {
  title: string;
  unit: string;
  tone: Tone;
  /** In seconds since 1970. */
  times: number[];
  /** null leaves a gap. */
  values: (number | null)[];
}

const clock = (seconds: number) => new Date(seconds * 1000).toTimeString().slice(0, 8);
const compact = new Intl.NumberFormat("en", { notation: "compact" }).format;

function options(element: Element, width: number, onPoint: (index?: number) => void): uPlot.Options {
  const colour = (name: string) => getComputedStyle(element).getPropertyValue(name);
  const axis = { stroke: colour("--muted"), font: "11px system-ui", ticks: { show: false } };

  return {
    width,
    height: 130,
    legend: { show: false },
    cursor: { y: false, drag: { x: false } },
    hooks: { setCursor: [(plot) => onPoint(plot.cursor.idx ?? undefined)] },
    scales: {
      x: { range: ({ data: [times] }) => [times[0], Math.max(times[times.length - 1], times[0] + 30)] },
      y: { range: (_plot, _min, max) => [0, Math.max(1, max * 1.1)] },
    },
    axes: [
      { ...axis, size: 24, space: 75, grid: { show: false }, values: (_, ticks) => ticks.map(clock) },
      {
        ...axis,
        size: 38,
        space: 24,
        grid: { stroke: colour("--line"), width: 1 },
        values: (_, ticks) => ticks.map(compact),
      },
    ],
    series: [{}, { stroke: colour("--tone"), fill: `${colour("--tone")}22`, width: 2, points: { show: false } }],
  };
}

export function Chart({ title, unit, tone, times, values }: Props) {
  const [ref, width] = useWidth();
  const plot = useRef<uPlot | null>(null);
  const [pointed, setPointed] = useState<number>();
  const colours = useStore(theme);

  useLayoutEffect(() => {
    if (!width) return;
    plot.current = new uPlot(options(ref.current!, width, setPointed), [times, values], ref.current!);
    return () => plot.current!.destroy();
  }, [width, colours]);
  useLayoutEffect(() => plot.current?.setData([times, values]), [times, values]);

  const value = values.at(pointed ?? -1);
  return (
    <figure class={`card chart ${tone}`}>
      <figcaption>
        <small>
          {title} {pointed !== undefined && `at ${clock(times[pointed])}`}
        </small>
        <div>
          <b>{value == null ? "–" : count(value)}</b> <small>{unit}</small>
        </div>
      </figcaption>
      <div ref={ref} aria-hidden="true" />
    </figure>
  );
}
