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

/** Returns the name of the state that a finding begins with, unless Go's quotes differ from those of JSON. */
function stateOf({ what }: Finding): string | undefined {
  const quoted = /^state ("(?:[^"\\]|\\["\\nt]|\\u[0-9a-f]{4})*")/.exec(what)?.[1];
  return quoted && JSON.parse(quoted);
}

function Advice({ finding, tone }: { finding: Finding; tone: Tone }) {
  // Durable runs and tasks share their codes.
  const section = finding.what.startsWith("durable runs") ? "runs" : (sections[finding.code] ?? "cluster");
  const filter = finding.code === "stuck" ? "?state=stuck+or+parked" : "";
  const state = stateOf(finding);
  const link = state ? (
    <a href={url`#/states/${state}`}>Show the state</a>
  ) : (
    <a href={`#/${section}${filter}`}>Show {section}</a>
  );

  return (
    <Notice tone={tone} title={finding.what} actions={link}>
      What to do: {finding.do}
    </Notice>
  );
}
