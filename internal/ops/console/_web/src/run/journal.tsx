// What has happened to a durable run, with what operators did to it.
import { usePoll } from "../api/live";
import type { JournalEntry, Run } from "../api/types";
import { duration } from "../format";
import { url } from "../router";
import { Card, Loaded } from "../ui/layout";
import { State } from "../ui/state";
import { Table } from "../ui/table";

export function Journal({ run }: { run: Run }) {
  const live = usePoll<{ entries: JournalEntry[] }>(url`v1/runs/${run.id}/journal`, run.ended ? 30_000 : 2000);

  return (
    <Card title="Journal" aside={<small>newest first</small>}>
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
