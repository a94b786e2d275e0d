import { usePoll } from "../api/live";
import type { AuditRecord } from "../api/types";
import { url, useParam } from "../router";
import { Choice, Search, usePages } from "../ui/filters";
import { Card, Heading, Loaded, NeedsLook } from "../ui/layout";
import { State } from "../ui/state";
import { Table } from "../ui/table";
import { Time } from "../ui/time";

export function AuditPage() {
  return (
    <>
      <Heading title="Audit" />
      <NeedsLook what="The records of the audit">
        <Records />
      </NeedsLook>
    </>
  );
}

function Records() {
  const [kind, setKind] = useParam("of");
  const [search, setSearch] = useParam("search");
  const { after, pager } = usePages(`${kind} ${search}`);
  const limit = search ? 1000 : 100;
  const live = usePoll<{ records: AuditRecord[] }>(
    `v1/audit?limit=${limit}${kind === "reads" ? "&of=reads" : ""}${after && `&before=${after}`}`,
    5000,
  );
  const matches = (record: AuditRecord) => Object.values(record).join(" ").toLowerCase().includes(search.toLowerCase());

  return (
    <>
      <div class="toolbar">
        <Search hint="Search, 1,000 records a page" value={search} onChange={setSearch} />
        <Choice name="Records" first="changes" options={["reads"]} value={kind} onChange={setKind} />
      </div>
      <Loaded live={live}>
        {({ records }) => (
          <Card>
            <Table
              rows={records.filter(matches)}
              empty={
                search || after
                  ? "No record on this page matches."
                  : `No ${kind === "reads" ? "read" : "operation"} has been recorded.`
              }
              columns={{
                Request: (r) => (
                  <>
                    <code>
                      {r.method} {r.path}
                    </code>
                    {r.subject && <small class="subject">{r.subject}</small>}
                  </>
                ),
                Run: (r) => r.run && <a href={url`#/runs/${r.run}`}>{r.run}</a>,
                Who: (r) => (
                  <>
                    {r.who} {r.claimed && <small>claims to be {r.claimed}</small>}
                  </>
                ),
                Status: (r) => r.status > 0 && <State of={String(r.status)} tone={r.status < 400 ? "good" : "bad"} />,
                Reason: (r) => r.reason,
                From: (r) => r.from,
                When: (r) => <Time at={r.at} exact />,
              }}
            />
            {pager(records.length === limit ? String(records.at(-1)!.number) : undefined)}
          </Card>
        )}
      </Loaded>
    </>
  );
}
