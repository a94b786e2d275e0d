// What has happened to a durable run, with what operators did to it.
import { useState } from "preact/hooks";
import { download, Problem } from "../api/client";
import { usePoll } from "../api/live";
import { useRight } from "../api/session";
import type { JournalEntry, Run } from "../api/types";
import { duration } from "../format";
import { url } from "../router";
import { Card, Failed, Loaded } from "../ui/layout";
import { State } from "../ui/state";
import { Table } from "../ui/table";

export function Journal({ run }: { run: Run }) {
  const live = usePoll<{ entries: JournalEntry[] }>(url`v1/runs/${run.id}/journal`, run.ended ? 30_000 : 2000);
  const mayLook = useRight("look");
  const [problem, setProblem] = useState<Problem>();

  function save() {
    setProblem(undefined);
    download(url`v1/runs/${run.id}/recording`, `${run.id}.json`).catch((error) => setProblem(Problem.from(error)));
  }

  const aside = (
    <>
      <small>newest first</small>
      <button
        disabled={!mayLook}
        title={
          mayLook
            ? "Saves the file that replay.Read takes. It has the run's values, decrypted."
            : "You lack the right to look."
        }
        onClick={save}
      >
        Download
      </button>
    </>
  );

  return (
    <Card title="Journal" aside={aside}>
      {problem && <Failed problem={problem} />}
      <Loaded live={live}>
        {({ entries }) => (
          <Table
            rows={entries.toReversed()}
            empty="Nothing has happened yet."
            columns={{
              What: (e) => (
                <>
                  {e.what} {e.outcome && <State of={e.outcome} />}
                </>
              ),
              After: (e) => (
                <time dateTime={e.at} title={e.at}>
                  {duration(Date.parse(e.at) - Date.parse(entries[0].at))}
                </time>
              ),
              Step: (e) => (e.undo ? `undo of ${e.step}` : (e.step ?? e.plan)),
              Node: (e) => e.node,
              Details: (e) =>
                [(e.attempt ?? 0) > 1 && `attempt ${e.attempt}`, e.name, e.how, e.by && `by ${e.by}`, e.text]
                  .filter(Boolean)
                  .join(" · ") || undefined,
            }}
          />
        )}
      </Loaded>
    </Card>
  );
}
