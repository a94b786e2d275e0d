// The colours of states. A state is always written out too.

export type Tone = "good" | "busy" | "warn" | "bad" | "undo" | "idle";

const states: [Tone, string[]][] = [
  ["good", ["ok", "alive", "live", "active", "serving", "writer"]],
  ["busy", ["running", "leased", "joining", "standby"]],
  [
    "warn",
    [
      "retrying",
      "cancelling",
      "parked",
      "paused",
      "draining",
      "stopped",
      "suspect",
      "behind",
      "unknown",
      "reconnecting",
      "no worker",
      "undo skipped",
    ],
  ],
  ["bad", ["failed", "stuck", "lost", "late", "away", "deadlock"]],
  ["undo", ["rolling back", "rolled back", "undoing", "undone", "marked undone"]],
];

export function toneOf(state: string): Tone {
  const [word] = state.split(","); // as in "failed, clean"
  return states.find(([, names]) => names.includes(word))?.[0] ?? "idle";
}

export function State({ of, tone = toneOf(of) }: { of: string; tone?: Tone }) {
  return <span class={`state ${tone}`}>{of}</span>;
}
