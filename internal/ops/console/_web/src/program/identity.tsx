// How the pages of programs name and colour processes and runs.
import type { Process, ProgramRun } from "../api/types";
import { count } from "../format";
import { url } from "../router";

/** The number of variables --series-N in theme.css. Colours repeat, so a name is always at hand too. */
const colours = 8;

/** Returns the CSS variable that has the colour of a process. Home, which is process 1, has the first. */
export const colourOf = (number: number) => `--series-${(number + colours - 1) % colours}`;

/** Returns a style that colours an element and its children as a process. */
export const toneOfProcess = (number: number) => ({ "--tone": `var(${colourOf(number)})` });

export const nameOf = (process?: Process) => process?.name || process?.host || "unnamed";

/** Describes a process in the words of the program's own messages. */
export function describeProcess(number: number, process?: Process): string {
  if (!process?.name && !process?.host) return `process ${number}`;

  const name = nameOf(process);
  return `process ${number} (${process.host && process.host !== name ? `${name} on ${process.host}` : name})`;
}

/** Shows the number of a process in its colour, and its name on one line. */
export function ProcessName({ number, process }: { number: number; process?: Process }) {
  return (
    <span class="process" style={toneOfProcess(number)} title={describeProcess(number, process)}>
      <span class="number">{number}</span> <span class="clipped">{nameOf(process)}</span>
    </span>
  );
}

export function RunLink({ name }: { name: string }) {
  return (
    <a class="clipped" href={url`#/programs/${name}`} title={name}>
      {name}
    </a>
  );
}

export function Host({ of }: { of: { host: string } }) {
  return (
    <span class="clipped" title={of.host}>
      {of.host}
    </span>
  );
}

export const isAlive = (process: Process) => process.state === "alive";

export const sum = <T,>(items: T[], value: (item: T) => number) => items.reduce((all, item) => all + value(item), 0);

export const plural = (n: number, one: string, many = `${one}s`) => `${count(n)} ${n === 1 ? one : many}`;

/** Returns the state of a run, and for one that has ended, how it has. */
export function outcomeOf({ state, exit_code, cause }: ProgramRun): string {
  if (state !== "ended" || exit_code === undefined) return state;
  if (cause?.startsWith("the run was stopped")) return "stopped";
  return exit_code === 0 ? "ok" : "failed";
}

/** Counts the processes of a run by state: "3 alive, 1 lost". */
export function census({ processes }: ProgramRun): string {
  return ["alive", "ended", "left", "lost"]
    .map((state) => [processes.filter((process) => process.state === state).length, state])
    .filter(([n]) => n)
    .map((words) => words.join(" "))
    .join(", ");
}

/** A hub lists a run among the shared objects, under this prefix and its name. */
export const objectPrefix = "distgear.program/";

/** Returns the name of the run that a shared object stands for, if it stands for one. */
export const runOfObject = (name: string) => (name.startsWith(objectPrefix) ? name.slice(objectPrefix.length) : "");
