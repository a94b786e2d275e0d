// The copies of states, their ends, and the locks that they hold long.
import type { Copy, CopyEnd, CopyIdentity, LongLock, StateCopies } from "../api/types";
import { count, duration } from "../format";
import { url } from "../router";
import { useFirst } from "../ui/filters";
import { Card } from "../ui/layout";
import { State } from "../ui/state";
import { Table } from "../ui/table";
import { Time } from "../ui/time";

const copyColumns = {
  Copy: (c: Copy) => <b>{c.name}</b>,
  Host: (c: Copy) => <Host of={c} />,
  Build: (c: Copy) => <Build of={c} />,
  Role: (c: Copy) => (
    <>
      <State of={c.role} /> {!!c.silent_ms && <State of={`silent for ${duration(c.silent_ms)}`} tone="bad" />}
    </>
  ),
  Started: (c: Copy) => <Time at={c.started} />,
};

function Host({ of }: { of: CopyIdentity }) {
  return (
    <>
      {of.host ?? "–"} {!!of.pid && <small class="nowrap">PID {of.pid}</small>}
    </>
  );
}

function Build({ of }: { of: CopyIdentity }) {
  return (
    <>
      <code class="nowrap">{of.build}</code> {of.version && <small>{of.version}</small>}
    </>
  );
}

export function Copies({ of: { copies, more, wants_standby } }: { of: StateCopies }) {
  const { shown, rest } = useFirst(copies, 8, "copies");
  const builds = new Set(copies.map((c) => c.build)).size;
  const lacksStandby = wants_standby && copies.length > 0 && !copies.some((c) => c.role === "standby");

  return (
    <Card
      title="Copies"
      aside={
        <>
          {builds > 1 && <State of={`${builds} different builds`} tone="warn" />}
          {lacksStandby && <State of="no standby" tone="warn" />}
          {more && <small>some are not listed</small>}
        </>
      }
    >
      <Table rows={shown} id={(c) => String(c.process)} empty="No copy is running." columns={copyColumns} />
      {rest}
    </Card>
  );
}

/** Lists the copies of all states. A cluster without any shows nothing. */
export function CopiesOfStates({ states, more }: { states: StateCopies[]; more?: boolean }) {
  const all = states.flatMap(({ name, copies }) => copies.map((copy) => ({ ...copy, state: name })));
  const { shown, rest } = useFirst(all, 12, "copies");
  if (all.length === 0) return null;

  const { Copy, ...others } = copyColumns;
  return (
    <Card title="Copies of servers" aside={more && <small>some are not listed</small>}>
      <Table
        rows={shown}
        id={(c) => `${c.process} ${c.state}`}
        empty=""
        columns={{ Copy, State: (c) => <a href={url`#/states/${c.state}`}>{c.state}</a>, ...others }}
      />
      {rest}
    </Card>
  );
}

export const crashesOf = ({ ends }: StateCopies) => ends.filter((end) => !end.orderly && end.how !== "unknown");

function describeEnd({ how, exit_code, signal }: CopyEnd): string {
  if (how === "signalled") return `signal: ${signal}`;
  return exit_code === undefined ? how : `exit code ${exit_code}`;
}

export function Crashes({ of }: { of: StateCopies }) {
  const crashes = crashesOf(of);
  const { shown, rest } = useFirst(crashes, 3, "crashes");
  if (crashes.length === 0) return null;

  return (
    <Card title="Recent crashes" aside={<small>{count(of.crashes)} since the hub has started</small>}>
      <Table
        rows={shown}
        empty=""
        columns={{
          Copy: (end) => <b>{end.name}</b>,
          Host: (end) => <Host of={end} />,
          Build: (end) => <Build of={end} />,
          How: (end) => (
            <>
              <State of={describeEnd(end)} tone="bad" />{" "}
              <small>{end.cause ?? (end.how === "lost" && "its launcher has vanished, or was cut off")}</small>
            </>
          ),
          Ended: (end) => <Time at={end.at} />,
        }}
      />
      {rest}
    </Card>
  );
}

/** Returns a row for each holder of a lock, and for each group of its waiters. */
function partiesOf(lock: LongLock, all: LongLock[]) {
  const awaited = (id: string) => all.find((other) => other.id === id)?.name ?? "another lock";
  return [
    ...lock.holders.map((holder) => ({
      ...holder,
      does: holder.reads ? "reads" : "holds",
      others: 0,
      at: holder.locked_at,
      now: holder.waits_for ? `waits for ${awaited(holder.waits_for)}` : holder.doing,
    })),
    ...lock.waiters.map((waiter) => ({ ...waiter, does: "waits", others: waiter.count - 1, now: "", now_at: "" })),
  ];
}

export function HeldLocks({ locks }: { locks: LongLock[] }) {
  const { shown, rest } = useFirst(locks, 3, "locks");
  if (locks.length === 0) return null;

  return (
    <Card title="Locks that are held long">
      {shown.map((lock) => (
        <div class="held" key={lock.id}>
          <header>
            <h3>
              <code>{lock.name}</code>
            </h3>
            <small>{lock.type}</small>
            <div class="actions">
              {lock.deadlock && <State of="deadlock" />}
              <State
                of={`${duration(lock.for_ms)}, ${count(lock.waiting)} waiting`}
                tone={lock.waiting > 0 ? "bad" : "idle"}
              />
            </div>
          </header>
          <Table
            rows={partiesOf(lock, locks)}
            empty="No copy has reported a holder."
            columns={{
              Copy: (p) => <b>{p.copy}</b>,
              Goroutine: (p) => `${p.goroutine ?? "–"}${p.others > 0 ? ` and ${count(p.others)} more` : ""}`,
              Does: (p) => <State of={p.does} tone={p.does === "waits" ? "warn" : "busy"} />,
              For: (p) => (p.for_ms ? duration(p.for_ms) : "–"),
              "Called at": (p) => p.at && <code>{p.at}</code>,
              Now: (p) =>
                p.now ? (
                  <>
                    {p.now} {p.now_at && <code>{p.now_at}</code>}
                  </>
                ) : undefined,
            }}
          />
        </div>
      ))}
      {rest}
    </Card>
  );
}
