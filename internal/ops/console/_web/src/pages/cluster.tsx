// Hubs, the copies of servers, nodes, the processes and workers of programs, and changes of membership.
import { usePoll, useStream, type Live } from "../api/live";
import type { AllCopies, Health, Ledger, Member, Programs } from "../api/types";
import { bytes, count } from "../format";
import { Host, isAlive, ProcessName, RunLink } from "../program/identity";
import { Workers } from "../program/workers";
import { url, useParam } from "../router";
import { CopiesOfStates } from "../state/copies";
import { Search, useFirst } from "../ui/filters";
import { Card, Facts, Heading, Loaded, Notice, Tags } from "../ui/layout";
import { State, toneOf } from "../ui/state";
import { Table } from "../ui/table";
import { Time } from "../ui/time";

export function ClusterPage({ health }: { health: Live<Health> }) {
  const copies = usePoll<AllCopies>("v1/copies?limit=1000");

  return (
    <>
      <Heading title="Cluster" />
      <Loaded live={health}>{(data) => <Hubs {...data} />}</Loaded>
      <CopiesOfStates states={copies.data?.states ?? []} more={copies.data?.more} />
      <Nodes />
      <ProgramProcesses />
      <Changes />
    </>
  );
}

/** Lists the hubs with their roles. Hubs that are away may be known only by their number. */
function hubsOf(ledger: Ledger, configured: number) {
  const { writer, behind = [], standby_hubs = Array<string>(ledger.standbys).fill("another hub") } = ledger;
  const hubs = standby_hubs.map((name) => ({ name, role: behind.includes(name) ? "behind" : "standby" }));

  // A hub that has just died can be listed as behind, but is no standby.
  const silent = behind.filter((name) => name !== writer && ledger.standby_hubs?.includes(name) === false);
  hubs.push(...silent.map((name) => ({ name, role: "away" })));

  if (writer) hubs.unshift({ name: writer, role: "writer" });
  while (hubs.length < configured) hubs.push({ name: "no response", role: "away" });
  return hubs;
}

function Hubs({ hub, ledger, alone }: Health) {
  if (alone)
    return (
      <Notice tone="idle" title="This process is alone">
        It has no hub, and keeps everything in its own memory.
      </Notice>
    );
  if (!hub || !ledger)
    return (
      <Notice tone="bad" title="No hub responds">
        Start the hub, or at least two of three.
      </Notice>
    );

  return (
    <Card title="Hubs" aside={<small>version {hub.version}</small>}>
      <ul class="hubs">
        {hubsOf(ledger, hub.hubs).map(({ name, role }) => (
          <li class={`vertex ${toneOf(role)}`}>
            <b>{name}</b> <em>{role}</em>
          </li>
        ))}
      </ul>
      {ledger.trouble && (
        <Notice tone="bad" title="Nothing can be stored">
          {ledger.trouble}
        </Notice>
      )}
      <Facts
        of={{
          Ledger: ledger.tier,
          Replicas: ledger.replicas,
          Epoch: ledger.epoch,
          "Last record": count(ledger.record),
          "Records/s": count(ledger.rate),
          "Log since snapshot": bytes(ledger.log_bytes),
          Sessions: count(ledger.sessions),
          Objects: count(ledger.objects),
        }}
      />
    </Card>
  );
}

const labelsOf = (member: Member) => Object.entries(member.labels ?? {}).map((pair) => pair.join("="));

function Nodes() {
  const live = usePoll<{ members: Member[] }>("v1/members");
  const [search, setSearch] = useParam("search");
  const matches = (m: Member) =>
    [m.name, m.state, ...labelsOf(m), ...(m.kinds ?? [])].join(" ").toLowerCase().includes(search.toLowerCase());

  return (
    <Card title="Nodes" aside={<Search hint="Search name, label or action" value={search} onChange={setSearch} />}>
      <Loaded live={live}>
        {({ members }) => (
          <Table
            rows={members.filter(matches)}
            empty="No node matches."
            columns={{
              Node: (m) => (
                <>
                  <b>{m.name}</b>
                  <small class="excerpt">{labelsOf(m).join(" ")}</small>
                </>
              ),
              State: (m) => <State of={m.state} />,
              Since: (m) => <Time at={m.since} />,
              "Host CPU": (m) => (
                <span class="nowrap">
                  <progress value={m.load.cpu} aria-label="CPU" /> {Math.round(100 * m.load.cpu)} %
                </span>
              ),
              Memory: (m) => <span class="nowrap">{bytes(m.load.memory)}</span>,
              "In flight": (m) => count(m.load.in_flight),
              Version: (m) => m.version,
              Handles: (m) => m.kinds && <Tags of={m.kinds.filter((kind) => !kind.startsWith("_durable:"))} />,
            }}
          />
        )}
      </Loaded>
    </Card>
  );
}

const fewProcesses = 12;

/** Lists the processes of running programs, and the standing workers. A cluster without them shows nothing. */
function ProgramProcesses() {
  const { programs = [], workers = [] } = usePoll<Programs>("v1/programs").data ?? {};
  const alive = programs.flatMap((run) => run.processes.filter(isAlive).map((process) => ({ ...process, run })));
  const { shown, rest } = useFirst(alive, fewProcesses, "processes");

  return (
    <>
      {alive.length > 0 && (
        <Card title="Processes of programs">
          <Table
            rows={shown}
            id={(p) => `${p.number} ${p.run.name}`}
            empty="None."
            columns={{
              Process: (p) => (
                <a href={url`#/programs/${p.run.name}?process=${p.number}`}>
                  <ProcessName number={p.number} process={p} />
                </a>
              ),
              Host: (p) => <Host of={p} />,
              Program: (p) => <RunLink name={p.run.name} />,
              Role: (p) => (p.home ? "home" : "member"),
              Since: (p) => <Time at={p.joined} />,
              "CPU, cores": (p) => p.cpu.toFixed(2),
              Memory: (p) => bytes(p.memory),
            }}
          />
          {rest}
        </Card>
      )}
      {workers.length > 0 && <Workers workers={workers} />}
    </>
  );
}

const changeID = (m: Member) => [m.name, m.incarnation, m.state, m.since].join(" ");

/** Adds a change, unless it is known: a stream repeats all members when it reconnects. */
function addChange(change: Member, known: Member[] = []): Member[] {
  if (known.some((m) => changeID(m) === changeID(change))) return known;
  return [change, ...known].sort((a, b) => Date.parse(b.since) - Date.parse(a.since)).slice(0, 50);
}

function Changes() {
  const { data = [] } = useStream("v1/members", "member", addChange);

  return (
    <Card title="Joins and losses">
      <Table
        rows={data}
        id={changeID}
        empty="None yet."
        columns={{
          Node: (m) => m.name,
          Became: (m) => <State of={m.state} />,
          When: (m) => <Time at={m.since} exact />,
        }}
      />
    </Card>
  );
}
