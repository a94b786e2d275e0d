// The samples of a run's processes on one axis of time. Each process reports at its own moments, and
// charts can only add up values of the same moment.
import type { Process, ProcessSample } from "../api/types";
import { millis } from "../format";

export interface History {
  /** In seconds since 1970. */
  times: number[];
  /** For each process, by its number, the sample that holds at each time. */
  samples: Map<number, (ProcessSample | undefined)[]>;
}

/** How long a sample holds if no other follows, in seconds. A longer silence is a gap. */
const sampleLife = 5;

/** The longest axis in seconds. A process that was lost long ago must not flatten all the others. */
const longestAxis = 300;

const seconds = (time: string) => Math.floor(Date.parse(time) / 1000);

export function historyOf(processes: Process[]): History {
  const times = axisOf(processes);
  return { times, samples: new Map(processes.map((process) => [process.number, align(process, times)])) };
}

function axisOf(processes: Process[]): number[] {
  const spans = processes.flatMap(({ joined, samples }) =>
    samples?.length ? { joined: seconds(joined), from: seconds(samples[0].at), to: seconds(samples.at(-1)!.at) } : [],
  );
  if (spans.length === 0) return [];

  // The hub drops the oldest samples of each process. Before those that it has kept, a sum would lack that process.
  const shortened = spans.filter(({ joined, from }) => from - joined > 2 * sampleLife).map(({ from }) => from);
  const last = Math.max(...spans.map(({ to }) => to));
  const first = Math.max(Math.min(...spans.map(({ from }) => from)), last - longestAxis, ...shortened);
  return Array.from({ length: last - first + 1 }, (_, i) => first + i);
}

function align({ samples, gone, state }: Process, times: number[]) {
  const taken = (samples ?? []).map(({ at }) => seconds(at));

  // Processes that end with their run count to the last moment, or every chart would end at zero.
  const end = state === "ended" ? Infinity : (millis(gone) ?? Infinity) / 1000;

  let latest = -1;
  return times.map((time) => {
    while (taken[latest + 1] <= time) latest++;
    return latest >= 0 && time - taken[latest] <= sampleLife && time <= end ? samples![latest] : undefined;
  });
}

/** Returns one figure of a process over time, with null where the process has not reported. */
export function valuesOf(history: History, process: Process, figure: (sample: ProcessSample) => number) {
  return history.samples.get(process.number)!.map((sample) => (sample ? figure(sample) : null));
}
