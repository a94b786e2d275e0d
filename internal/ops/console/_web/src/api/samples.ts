// The recent past of executors. Hubs keep none, so the console records what it reads.
import { useMemo } from "preact/hooks";
import { millis } from "../format";
import { usePoll } from "./live";
import type { Executor } from "./types";

export interface Figures {
  depth: number;
  rate: number;
  oldest: number;
  failures: number;
}

/** The figures of each queue at a time in seconds. A sample without queues marks a gap. */
interface Sample {
  time: number;
  queues?: (Figures & { name: string })[];
}

const keptSeconds = 15 * 60;
const gapSeconds = 15;

let samples: Sample[] = [];
let lastFailures = new Map<string, number>();

export const queueID = (queue: Executor) => `${queue.name}\n${queue.node ?? ""}`;

function record(executors: Executor[]) {
  const time = Date.now() / 1000;
  const elapsed = time - (samples.at(-1)?.time ?? 0);
  if (elapsed < 0.5) return;
  if (elapsed > gapSeconds) samples.push({ time: time - elapsed + 1 });

  const queues = executors.map((queue) => ({
    name: queue.name,
    depth: queue.waiting,
    rate: queue.rate,
    oldest: Math.max(0, time - (millis(queue.oldest) ?? Infinity) / 1000),
    failures: Math.max(0, (queue.failures ?? 0) - (lastFailures.get(queueID(queue)) ?? Infinity)) / elapsed,
  }));

  lastFailures = new Map(executors.map((queue) => [queueID(queue), queue.failures ?? 0]));
  samples = [...samples.filter((sample) => sample.time > time - keptSeconds), { time, queues }];
}

/** Polls the executors, and records their figures. */
export function useExecutors() {
  const live = usePoll<{ executors: Executor[]; more?: boolean }>("v1/executors?limit=1000");
  useMemo(() => live.data && record(live.data.executors), [live.data]);
  return live;
}

/** Returns one figure over time, for all queues of one executor or of all executors. */
export function series(figure: keyof Figures, executor?: string) {
  const combine = figure === "oldest" ? Math.max : (a: number, b: number) => a + b;

  return {
    times: samples.map(({ time }) => time),
    values: samples.map(
      ({ queues }) =>
        queues
          ?.filter(({ name }) => !executor || name === executor)
          .reduce((total, queue) => combine(total, queue[figure]), 0) ?? null,
    ),
  };
}
