import { usePoll } from "../api/live";
import type { AuditRecord } from "../api/types";
import { url, useParam } from "../router";
import { Search } from "../ui/filters";
import { Card, Heading, Loaded } from "../ui/layout";
import { State } from "../ui/state";
import { Table } from "../ui/table";
import { Time } from "../ui/time";

export function AuditPage() {
  const live = usePoll<{ records: AuditRecord[] }>("v1/audit?limit=1000", 5000);
  const [search, setSearch] = useParam("search");
  const matches = (record: AuditRecord) => Object.values(record).join(" ").toLowerCase().includes(search.toLowerCase());

  return (
    <>
      <Heading title="Audit" />
      <div class="toolbar">
        <Search hint="Search the last 1,000 records" value={search} onChange={setSearch} />
      </div>
      <Loaded live={live}>
        {({ records }) => (
          <Card>
            <Table
              rows={records.filter(matches)}
              empty={search ? "No record matches." : "No operation has been recorded."}
              columns={{
                Request: (r) => (
                  <code>
                    {r.method} {r.path}
                  </code>
                ),
                Run: (r) => r.run && <a href={url`#/runs/${r.run}`}>{r.run}</a>,
                Who: (r) => (
                  <>
                    {r.who} {r.claimed && <small>claims to be {r.claimed}</small>}
                  </>
                ),
                Status: (r) => <State of={String(r.status)} tone={r.status < 400 ? "good" : "bad"} />,
                Reason: (r) => r.reason,
                From: (r) => r.from,
                When: (r) => <Time at={r.at} exact />,
              }}
            />
          </Card>
        )}
      </Loaded>
    </>
  );
}
