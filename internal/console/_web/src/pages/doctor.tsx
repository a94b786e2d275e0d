import type { Live } from "../api/live";
import type { Finding, Health } from "../api/types";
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
                Nothing is wrong with the hubs, nodes, locks, runs and executors.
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

function Advice({ finding, tone }: { finding: Finding; tone: Tone }) {
  // Durable runs and tasks share their codes.
  const section = finding.what.startsWith("durable runs") ? "runs" : (sections[finding.code] ?? "cluster");
  const filter = finding.code === "stuck" ? "?state=stuck+or+parked" : "";
  return (
    <Notice tone={tone} title={finding.what} actions={<a href={`#/${section}${filter}`}>Show {section}</a>}>
      What to do: {finding.do}
    </Notice>
  );
}
