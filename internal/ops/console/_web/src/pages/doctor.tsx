import type { Live } from "../api/live";
import type { Finding, Health } from "../api/types";
import { url } from "../router";
import { Heading, Loaded, Notice } from "../ui/layout";
import type { Tone } from "../ui/state";

/** The sections that show more about findings; "cluster" for all others. */
const sections: Record<string, string> = {
  cycle: "locks",
  "no-worker": "executors",
  parked: "executors",
  backlog: "executors",
  stuck: "runs",
  paused: "runs",
  undeclared: "schedules",
};

export function DoctorPage({ health }: { health: Live<Health> }) {
  return (
    <>
      <Heading title="Doctor" />
      <Loaded live={health}>
        {({ findings, notes }) => (
          <>
            {findings.length === 0 && (
              <Notice tone="good" title="All is well">
                Nothing is wrong with the hubs, nodes, locks, runs, executors and states.
              </Notice>
            )}
            {findings.map((finding) => (
              <Advice finding={finding} tone="bad" />
            ))}
            {notes && <h2>May be intended</h2>}
            {notes?.map((note) => (
              <Advice finding={note} tone="idle" />
            ))}
          </>
        )}
      </Loaded>
    </>
  );
}

/** Returns the name of the state or executor that a finding begins with, unless Go's quotes differ from those of JSON. */
function nameIn({ what }: Finding, noun: string): string | undefined {
  const [, first, quoted] = /^(\w+) ("(?:[^"\\]|\\["\\nt]|\\u[0-9a-f]{4})*")/.exec(what) ?? [];
  return first === noun ? JSON.parse(quoted) : undefined;
}

function linkOf(finding: Finding) {
  const { code, what } = finding;
  const state = nameIn(finding, "state");
  if (state) return <a href={url`#/states/${state}`}>Show the state</a>;

  const executor = nameIn(finding, "executor");
  const tasks = ["failed", "parked"].includes(code) ? `?state=${code}` : "";
  if (executor) return <a href={url`#/executors/${executor}` + tasks}>Show the tasks</a>;

  // Durable runs and tasks share their codes.
  const section = what.startsWith("durable runs") ? "runs" : (sections[code] ?? "cluster");
  return <a href={`#/${section}${code === "stuck" ? "?state=stuck+or+parked" : ""}`}>Show {section}</a>;
}

function Advice({ finding, tone }: { finding: Finding; tone: Tone }) {
  return (
    <Notice tone={tone} title={finding.what} actions={linkOf(finding)}>
      What to do: {finding.do}
    </Notice>
  );
}
