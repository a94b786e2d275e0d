// Times that keep up with the clock.
import { duration, millis, relative } from "../format";
import { Store, useStore } from "../store";

const tick = new Store(0);
setInterval(() => document.hidden || tick.set(tick.value + 1), 1000);

/** Returns the time in ms, and renders the component again each second. */
export function useNow(): number {
  useStore(tick);
  return Date.now();
}

const calendar = new Intl.DateTimeFormat(undefined, { dateStyle: "medium", timeStyle: "long" });

export function Time({ at, exact }: { at?: string; exact?: boolean }) {
  const now = useNow();
  const time = millis(at);
  if (!time) return <>–</>;

  return (
    <time dateTime={at} title={exact ? at : calendar.format(time)}>
      {exact ? calendar.format(time) : relative(time, now)}
    </time>
  );
}

/** Shows the time between two moments, or since the first. */
export function Elapsed({ from, to }: { from?: string; to?: string }) {
  const now = useNow();
  const start = millis(from);
  return <span class="nowrap">{start ? duration((millis(to) ?? now) - start) : "–"}</span>;
}
