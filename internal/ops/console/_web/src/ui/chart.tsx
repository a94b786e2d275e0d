// One quantity over time, drawn by uPlot: as a line, or as layers that add up to it.
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import uPlot from "uplot";
import { clock, count } from "../format";
import { useStore } from "../store";
import type { Tone } from "./state";
import { theme } from "./theme";
import { useWidth } from "./width";

interface Props {
  title: string;
  /** The unit of a plain count. Other quantities have a scale. */
  unit?: string;
  scale?: Scale;
  tone: Tone;
  /** In seconds since 1970. */
  times: number[];
  /** null leaves a gap. */
  values: (number | null)[];
  /** The parts of the values, from the bottom up. A colour is the name of a CSS variable. */
  layers?: { colour: string; values: (number | null)[] }[];
}

/** A Scale says how a quantity is written. */
export interface Scale {
  /** Returns a value as a number and its unit. */
  figure: (value: number) => string[];
  tick: (value: number) => string;
  /** The room for ticks, in px. */
  width: number;
  /** The axis reaches at least this value, so that noise stays flat. */
  least: number;
  /** The distances that ticks may have. */
  steps?: number[];
}

/** The distances that ticks of time may have, in seconds. */
const timeSteps = [5, 10, 15, 30, 60, 120, 180, 300, 600, 900];

const compact = new Intl.NumberFormat("en", { notation: "compact" }).format;

const counted = (unit = ""): Scale => ({ figure: (n) => [count(n), unit], tick: compact, width: 38, least: 1 });

/** Returns the upper edges of the layers, the highest first: each is painted over the one before. */
function edgesOf({ values, layers }: Props) {
  if (!layers) return [values];

  let edge = values.map((total): number | null => (total === null ? null : 0));
  return layers
    .map((layer) => (edge = edge.map((below, i) => (below === null ? null : below + (layer.values[i] ?? 0)))))
    .reverse();
}

function options(
  element: Element,
  width: number,
  scale: Scale,
  layers: Props["layers"],
  onPoint: (index?: number) => void,
): uPlot.Options {
  const colour = (name: string) => getComputedStyle(element).getPropertyValue(name);
  const axis = { stroke: colour("--muted"), font: "11px system-ui", ticks: { show: false } };

  const line = { stroke: colour("--tone"), fill: `${colour("--tone")}22`, width: 2, points: { show: false } };
  const areas = layers?.map((layer) => ({ fill: colour(layer.colour), width: 0, points: { show: false } })).reverse();

  return {
    width,
    height: 130,
    legend: { show: false },
    cursor: { y: false, drag: { x: false }, ...(layers && { points: { show: false } }) },
    hooks: { setCursor: [(plot) => onPoint(plot.cursor.idx ?? undefined)] },
    scales: {
      x: { range: ({ data: [times] }) => [times[0], Math.max(times[times.length - 1], times[0] + 30)] },
      y: { range: (_plot, _min, max) => [0, Math.max(scale.least, max * 1.1)] },
    },
    axes: [
      { ...axis, size: 24, space: 60, incrs: timeSteps, grid: { show: false }, values: (_, ticks) => ticks.map(clock) },
      {
        ...axis,
        size: scale.width,
        ...(scale.steps && { incrs: scale.steps }),
        space: 24,
        grid: { stroke: colour("--line"), width: 1 },
        values: (_, ticks) => ticks.map((tick) => scale.tick(tick)),
      },
    ],
    series: [{}, ...(areas ?? [line])],
  };
}

export function Chart(props: Props) {
  const { title, tone, times, values, layers, scale = counted(props.unit) } = props;
  const [ref, width] = useWidth();
  const plot = useRef<uPlot | null>(null);
  const [pointed, setPointed] = useState<number>();
  const colours = useStore(theme);
  const data = (): uPlot.AlignedData => [times, ...edgesOf(props)];

  useLayoutEffect(() => {
    if (!width) return;
    plot.current = new uPlot(options(ref.current!, width, scale, layers, setPointed), data(), ref.current!);
    return () => plot.current!.destroy();
  }, [width, colours, layers?.map((layer) => layer.colour).join()]);
  useLayoutEffect(() => plot.current?.setData(data()), [times, values]);

  const value = values.at(pointed ?? -1);
  const [figure, unit] = scale.figure(value ?? 0);
  return (
    <figure class={`card chart ${tone}`}>
      <figcaption>
        <small>
          {title} {pointed !== undefined && `at ${clock(times[pointed])}`}
        </small>
        <div>
          <b>{value == null ? "–" : figure}</b> <small>{unit}</small>
        </div>
      </figcaption>
      <div ref={ref} aria-hidden="true" />
    </figure>
  );
}
