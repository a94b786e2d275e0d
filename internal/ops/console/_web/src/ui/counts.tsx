// The states of a list with their counts. Each is a button that narrows the list.
import type { ComponentChildren } from "preact";
import { count, label } from "../format";
import { toneOf } from "./state";

interface Props {
  /** The filters, with the states that each selects. The first of these gives its colour. */
  groups: Map<string, string[]>;
  /** By state; undefined while they are not known. */
  counts?: Record<string, number>;
  value: string;
  onChange: (value: string) => void;
  /** Says what the counts leave out. */
  children?: ComponentChildren;
}

export function StateCounts({ groups, counts, value, onChange, children }: Props) {
  const sum = (states: string[]) => states.reduce((total, state) => total + (counts?.[state] ?? 0), 0);
  const all: [string, string[]] = ["", [...groups.values()].flat()];

  return (
    <div class="counts">
      <div role="group" aria-label="State">
        {[all, ...groups].map(([name, states]) => (
          <button
            class={sum(states) === 0 ? "none" : name && toneOf(states[0])}
            aria-pressed={name === value}
            onClick={() => onChange(name)}
          >
            <span>{name === "ok" ? "OK" : label(name || "all")}</span> <b>{counts ? count(sum(states)) : "–"}</b>
          </button>
        ))}
      </div>
      <small>{children}</small>
    </div>
  );
}
