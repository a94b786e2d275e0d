// Locks, who waits for whom, and deadlocks.
import { usePoll } from "../api/live";
import type { Cycle, Lock, LockParty } from "../api/types";
import { count } from "../format";
import { url, useParam } from "../router";
import { Search, useNumberedPages } from "../ui/filters";
import { drawable, Graph, type Edge, type Vertex } from "../ui/graph";
import { Card, Heading, Loaded, Notice } from "../ui/layout";
import { State, type Tone } from "../ui/state";
import { Table } from "../ui/table";
import { Elapsed } from "../ui/time";

export function LocksPage() {
  const [prefix, setPrefix] = useParam("prefix");
  const { query, pager } = useNumberedPages(prefix);
  const live = usePoll<{ locks: Lock[]; cycles: Cycle[]; more?: boolean }>(url`v1/locks?prefix=${prefix}` + query);
  const deadlocked = new Set(live.data?.cycles.flatMap(({ waits }) => waits.map((wait) => wait.lock)));

  return (
    <>
      <Heading title="Locks" />
      <div class="toolbar">
        <Search hint="Name begins with" value={prefix} onChange={setPrefix} />
      </div>
      <Loaded live={live}>
        {(list) => (
          <>
            {list.cycles.map((cycle) => (
              <Deadlock {...cycle} />
            ))}
            <Card>
              <Table
                rows={list.locks}
                empty={prefix ? "No lock matches." : "No lock is in use."}
                columns={{
                  Lock: (l) => (
                    <>
                      <b>{l.name}</b> {deadlocked.has(l.name) && <State of="deadlock" />}
                    </>
                  ),
                  Kind: (l) => l.kind,
                  "Held by": (l) => <Parties of={l.holders} />,
                  Queue: (l) => <Parties of={l.queue} total={l.queued} />,
                  "On conditions": (l) => count(l.waiting),
                  Contentions: (l) => count(l.contentions),
                }}
              />
              {pager(list.more)}
            </Card>
            <WaitFor locks={list.locks.filter((lock) => lock.queued > 0 && !deadlocked.has(lock.name))} />
          </>
        )}
      </Loaded>
    </>
  );
}

function Parties({ of = [], total = of.length }: { of?: LockParty[]; total?: number }) {
  if (total === 0) return <>–</>;

  return (
    <>
      {of.map(({ node, mode, since }) => (
        <div>
          {node}{" "}
          <small>
            {mode}
            {since && (
              <>
                , <Elapsed from={since} />
              </>
            )}
          </small>
        </div>
      ))}
      {total > of.length && <small>and {total - of.length} more</small>}
    </>
  );
}

function vertex(id: string, kind: string, name: string, tone: Tone): Vertex {
  return {
    id,
    content: (
      <div class={`vertex ${tone}`} title={`${kind} ${name}`}>
        <small>{kind}</small>
        <b>{name}</b>
      </div>
    ),
  };
}

/** Draws a cycle of goroutines. Each waits for a lock that the next one holds. */
function Deadlock({ waits }: Cycle) {
  const vertices = waits.flatMap((wait, i) => [
    vertex(`waiter ${i}`, "goroutine on", wait.node, "bad"),
    vertex(`lock ${i}`, "lock", wait.lock, "warn"),
  ]);
  const edges = waits.flatMap((_, i) => [
    { from: `waiter ${i}`, to: `lock ${i}`, label: "waits for", alarm: true },
    { from: `lock ${i}`, to: `waiter ${(i + 1) % waits.length}`, label: "held by", alarm: true },
  ]);

  return (
    <Card title="Deadlock">
      <Notice tone="bad" title="These goroutines wait for each other">
        Cancel one of them or stop its node. To prevent it, take the locks in the same order everywhere.
      </Notice>
      {drawable(vertices, edges) && <Graph name="Deadlock" vertices={vertices} edges={edges} />}
      <Table
        rows={waits}
        empty=""
        columns={{
          Function: (w) => <code>{w.func}</code>,
          Node: (w) => w.node,
          Holds: (w) => w.holds.join(", "),
          "Waits for": (w) => w.lock,
          For: (w) => <Elapsed from={w.since} />,
        }}
      />
    </Card>
  );
}

/** Draws which nodes wait for which. A cycle here need not be a deadlock: a node has many goroutines. */
function WaitFor({ locks }: { locks: Lock[] }) {
  if (locks.length === 0) return null;

  const vertices = new Map<string, Vertex>();
  function add(kind: "lock" | "node", name: string): string {
    const id = `${kind} ${name}`;
    vertices.set(id, vertex(id, kind, name, kind === "lock" ? "warn" : "busy"));
    return id;
  }

  const nodesOf = (parties: LockParty[] = []) => [...new Set(parties.map(({ node }) => add("node", node)))];
  const edges = locks.flatMap(({ name, queue, holders }): Edge[] => [
    ...nodesOf(queue).map((from) => ({ from, to: add("lock", name), label: "waits for" })),
    ...nodesOf(holders).map((to) => ({ from: add("lock", name), to, label: "held by" })),
  ]);
  const all = [...vertices.values()];

  return (
    <Card title="Who waits for whom">
      {drawable(all, edges) ? (
        <Graph name="Wait-for graph" vertices={all} edges={edges} />
      ) : (
        <p class="empty">Too many to draw. Narrow the search.</p>
      )}
    </Card>
  );
}
