// The states that copies of servers share: their list, and the page of one.
import { usePoll } from "../api/live";
import type { AllCopies, SharedState, StateCopies, StateLock, States } from "../api/types";
import { bytes, count } from "../format";
import { url } from "../router";
import { Copies, Crashes, crashesOf, HeldLocks } from "../state/copies";
import { Data } from "../state/data";
import { useLimit } from "../ui/filters";
import { Card, Facts, Heading, Loaded, Notice } from "../ui/layout";
import { Operate } from "../ui/operation";
import { State } from "../ui/state";
import { Table } from "../ui/table";

const properties = {
  Copies: (s: SharedState) => (s.importing ? "importing" : count(s.copies)),
  Durable: (s: SharedState) => (s.durable ? "yes" : "no"),
  Objects: (s: SharedState) => count(s.objects),
  "In memory": (s: SharedState) => bytes(s.in_memory),
  "Paged out": (s: SharedState) => bytes(s.on_disk),
};

/** Also lists the names under which all copies have ended before one has begun a state. */
export function StateList(props: {
  list?: States;
  copies?: AllCopies;
  matches: (...words: (string | undefined)[]) => boolean;
}) {
  const states = new Map(props.list?.states.map((s) => [s.name, s]));
  const copies = new Map(props.copies?.states.map((s) => [s.name, s]));
  const wordsOf = (name: string) => copies.get(name)?.copies.flatMap((c) => [c.name, c.host]) ?? [];
  const names = [...new Set([...states.keys(), ...copies.keys()])].filter((name) =>
    props.matches(name, ...wordsOf(name)),
  );
  if (names.length === 0) return null;

  const columns = Object.entries(properties).map(([title, of]) => [
    title,
    (name: string) => (states.has(name) ? of(states.get(name)!) : "–"),
  ]);
  return (
    <Card title="States of copies" aside={props.list?.more && <small>the first 1000</small>}>
      <Table
        rows={names.sort()}
        id={(name) => name}
        empty=""
        columns={{
          State: (name) => (
            <>
              <a href={url`#/states/${name}`}>{name}</a> {copies.has(name) && <Troubles of={copies.get(name)!} />}
            </>
          ),
          ...Object.fromEntries(columns),
        }}
      />
    </Card>
  );
}

function Troubles({ of }: { of: StateCopies }) {
  const crashes = crashesOf(of).length;
  return (
    <>
      {of.held.some((lock) => lock.waiting > 0) && <State of="a lock is held long" tone="bad" />}{" "}
      {crashes > 0 && <State of={crashes === 1 ? "1 recent crash" : `${crashes} recent crashes`} tone="warn" />}
    </>
  );
}

export function StatePage({ name }: { name: string }) {
  const live = usePoll<States>(url`v1/states?prefix=${name}&limit=1`);
  const state = live.data?.states.find((s) => s.name === name);
  const copies = usePoll<StateCopies>(url`v1/states/${name}/copies`);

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
        {() => (
          <>
            {state ? (
              <Card>
                <Facts of={Object.fromEntries(Object.entries(properties).map(([key, of]) => [key, of(state)]))} />
              </Card>
            ) : (
              <Notice tone="bad" title="Not found">
                The state was dropped, or no copy has begun it.
              </Notice>
            )}
            {state?.parked && (
              <Notice tone="warn" title={`Inherited work is parked (${count(state.parked.count)} in all)`}>
                No copy runs that of <code>{state.parked.site}</code>. The page <a href="#/doctor">Doctor</a> says what
                to do.
              </Notice>
            )}
            {copies.problem?.status !== 404 && (
              <Loaded live={copies}>
                {(of) => (
                  <>
                    <HeldLocks locks={of.held} />
                    <Copies of={of} />
                    <Crashes of={of} />
                  </>
                )}
              </Loaded>
            )}
            {state && !state.importing && (
              <>
                <Data state={name} />
                <Locks name={name} />
              </>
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
        <Card title="Locks and channels that move" aside={<small>most moves first</small>}>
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
