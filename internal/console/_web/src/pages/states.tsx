// The states that copies of servers share: their list, and the page of one.
import { stringify } from "../api/json";
import { refresh, usePoll } from "../api/live";
import type { SharedState, StateLock, States, StateValue } from "../api/types";
import { bytes, count } from "../format";
import { url, useParam } from "../router";
import { Search, useLimit } from "../ui/filters";
import { Card, Facts, Heading, Loaded, Notice } from "../ui/layout";
import { Operate } from "../ui/operation";
import { Table } from "../ui/table";

const properties = {
  Copies: (s: SharedState) => count(s.copies),
  Durable: (s: SharedState) => (s.durable ? "yes" : "no"),
  Objects: (s: SharedState) => count(s.objects),
  "In memory": (s: SharedState) => bytes(s.in_memory),
  "Paged out": (s: SharedState) => bytes(s.on_disk),
};

export function StateList({ matches }: { matches: (name: string) => boolean }) {
  const { data } = usePoll<States>("v1/states?limit=1000");
  const states = data?.states.filter((s) => matches(s.name)) ?? [];
  if (states.length === 0) return null;

  return (
    <Card title="States of copies" aside={data?.more && <small>the first 1000</small>}>
      <Table
        rows={states}
        id={(s) => s.name}
        empty=""
        columns={{ State: (s) => <a href={url`#/states/${s.name}`}>{s.name}</a>, ...properties }}
      />
    </Card>
  );
}

export function StatePage({ name }: { name: string }) {
  const live = usePoll<States>(url`v1/states?prefix=${name}&limit=1`);
  const state = live.data?.states.find((s) => s.name === name);

  return (
    <>
      <Heading title={name} parent={["Programs", "#/programs"]}>
        {state && (
          <Operate
            verb="Drop"
            subject={name}
            style="danger"
            path={url`v1/states/${name}/drop`}
            fields={[{ name: "reason", hint: "Kept in the audit log" }]}
            effect="All data of the state is deleted, and only a backup brings it back. Stop its copies first."
            next={() => "#/programs"}
          />
        )}
      </Heading>
      <Loaded live={live}>
        {() =>
          state ? (
            <>
              <Card>
                <Facts of={Object.fromEntries(Object.entries(properties).map(([key, of]) => [key, of(state)]))} />
              </Card>
              <Content name={name} />
              <Locks name={name} />
            </>
          ) : (
            <Notice tone="bad" title="Not found">
              The state was dropped, or no copy has begun it.
            </Notice>
          )
        }
      </Loaded>
    </>
  );
}

function Content({ name }: { name: string }) {
  const [path, setPath] = useParam("path");
  const [after, setAfter] = useParam("after");

  // The copies wait while the hub reads a value, so the page asks only when the user does.
  const live = usePoll<StateValue>(url`v1/states/${name}?limit=50&path=${path}&after=${after}`, Infinity);

  function goTo(typed: string) {
    setAfter("");
    setPath(typed);
  }

  return (
    <>
      <div class="toolbar">
        <Search hint="Path, such as srv.carts[anna]" value={path} onChange={goTo} />
        <button onClick={refresh}>Refresh</button>
      </div>
      <Loaded live={live}>
        {(part) => (
          <>
            <Card title={part.path || "All roots"} aside={<code>{part.type}</code>}>
              <pre tabIndex={0}>{stringify(part.value, 2)}</pre>
            </Card>
            {part.omitted.length > 0 && (
              <Card title="Left out">
                <Table
                  rows={part.omitted}
                  empty=""
                  columns={{
                    Path: (o) => <code>{o.path}</code>,
                    What: (o) => o.what,
                    Show: (o) => (
                      <a href={url`#/states/${name}?path=${o.path}&after=${o.next ?? ""}`}>
                        {o.next ? "Next page" : "Open"}
                      </a>
                    ),
                  }}
                />
              </Card>
            )}
          </>
        )}
      </Loaded>
    </>
  );
}

function Locks({ name }: { name: string }) {
  const { limit, more } = useLimit();
  const live = usePoll<{ locks: StateLock[]; more?: boolean }>(url`v1/states/${name}/locks?limit=${limit}`);

  return (
    <Loaded live={live}>
      {(list) => (
        <Card title="Locks and channels" aside={<small>most moves first</small>}>
          <Table
            rows={list.locks}
            empty="Nothing has moved between copies since the hub has loaded the state."
            columns={{
              Name: (l) => l.name,
              Type: (l) => l.type,
              Moves: (l) => count(l.moves),
              "To read": (l) => count(l.to_read),
            }}
          />
          {list.more && more}
        </Card>
      )}
    </Loaded>
  );
}
