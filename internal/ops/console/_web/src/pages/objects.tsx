// Shared objects of any kind. The page shows whatever properties and values the API returns, so a
// new kind needs no code here.
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { stringify } from "../api/json";
import { usePoll, useStream } from "../api/live";
import { useRight } from "../api/session";
import { useSteps } from "../api/steps";
import type { SharedObject, Value, ValuePage } from "../api/types";
import { bytes, count, label, plural } from "../format";
import { runOfObject } from "../program/identity";
import { url, useParam } from "../router";
import { Search, useNumberedPages, usePages } from "../ui/filters";
import { Card, Facts, Failed, Heading, Loaded, NeedsLook, Notice, Tags } from "../ui/layout";
import { Repair } from "../ui/repair";
import { Table } from "../ui/table";
import { ShortValue } from "../ui/value";

interface ObjectList {
  objects: SharedObject[];
  more?: boolean;
}

function linkTo({ kind, name }: SharedObject): string {
  if (kind === "lock") return url`#/locks?prefix=${name}`;
  if (kind === "program") return url`#/programs/${runOfObject(name)}`;
  if (kind === "state") return url`#/states/${runOfObject(name)}`;
  return kind === "executor" ? url`#/executors/${name}` : url`#/objects/${name}`;
}

export function ObjectsPage() {
  const [prefix, setPrefix] = useParam("prefix");
  const { query, pager } = useNumberedPages(prefix);
  const live = usePoll<ObjectList>(url`v1/objects?prefix=${prefix}` + query);

  return (
    <>
      <Heading title="Shared objects" />
      <div class="toolbar">
        <Search hint="Name begins with" value={prefix} onChange={setPrefix} />
      </div>
      <Loaded live={live}>
        {(list) => (
          <Card>
            <Table
              rows={list.objects}
              id={(o) => `${o.kind} ${o.name}`}
              empty={prefix ? "No object matches." : "No shared objects. One appears when a program uses it."}
              columns={{
                Object: (o) => <a href={linkTo(o)}>{o.name}</a>,
                Kind: (o) => o.kind,
                Entries: (o) => count(o.entries),
                Value: (o) => o.value && count(o.value),
                Waiting: (o) => count(o.waiting),
                "Used by": (o) => o.nodes && <Tags of={o.nodes} />,
              }}
            />
            {pager(list.more)}
          </Card>
        )}
      </Loaded>
    </>
  );
}

/** The formats of numbers that are not plain counts. */
const units: Record<string, (n: number) => string> = {
  in_memory: bytes,
  on_disk: bytes,
  bytes,
};

/** Flattens the properties of an object into labelled values. */
function describe(properties: object, prefix = ""): [string, ComponentChildren][] {
  return Object.entries(properties).flatMap(([key, value]): [string, ComponentChildren][] => {
    const name = label(prefix + key);
    if (Array.isArray(value))
      return [[name, <Tags of={value.map((v) => (typeof v === "string" ? v : stringify(v)))} />]];
    if (value && typeof value === "object") return describe(value, `${name}: `);
    return [[name, typeof value === "number" ? (units[key] ?? count)(value) : String(value)]];
  });
}

export function ObjectPage({ name }: { name: string }) {
  const live = usePoll<ObjectList>(url`v1/objects?prefix=${name}`);
  const object = live.data?.objects.find((o) => o.name === name);
  const [purging, setPurging] = useState(false);
  const mayOperate = useRight("operate");
  const purge = {
    name: "Purge",
    path: url`v1/queues/${name}/purge`,
    effect: "The items in the queue are deleted, and no taker gets them. This cannot be undone.",
  };

  return (
    <>
      <Heading title={name} parent={["Shared objects", "#/objects"]}>
        {object?.kind === "queue" && (
          <button
            class="danger"
            disabled={!mayOperate}
            title={mayOperate ? purge.effect : "You lack the right to operate."}
            onClick={() => setPurging(true)}
          >
            Purge…
          </button>
        )}
      </Heading>
      {purging && <Repair title="Purge the queue" noun="item" actions={[purge]} onClose={() => setPurging(false)} />}
      <Loaded live={live}>
        {() => {
          if (!object)
            return (
              <Notice tone="bad" title="Not found">
                The object was destroyed, or it is empty and no node uses it.
              </Notice>
            );

          return (
            <>
              <Card>
                <Facts of={Object.fromEntries(describe({ ...object, name: "" }))} />
              </Card>
              <NeedsLook what="Values and messages">
                {object.kind === "topic" ? (
                  <Messages topic={name} />
                ) : object.kind === "map" ? (
                  <Entries map={name} />
                ) : (
                  <Values name={name} />
                )}
              </NeedsLook>
            </>
          );
        }}
      </Loaded>
    </>
  );
}

function ValueTable({ values, empty }: { values: Value[]; empty: string }) {
  const content = {
    Value: (v: Value) => <ShortValue of={v.value} />,
    Size: (v: Value) => <span class="nowrap">{bytes(v.size)}</span>,
  };
  const number = (v: Value) => String(v.number);

  return values.some((v) => "key" in v) ? (
    <Table
      rows={values}
      empty={empty}
      columns={{ Key: (v) => <ShortValue of={v.key} />, ...content, Revision: number }}
    />
  ) : (
    <Table rows={values} id={number} empty={empty} columns={{ Number: number, ...content }} />
  );
}

function Values({ name }: { name: string }) {
  const { after, pager } = usePages();
  const live = usePoll<ValuePage>(url`v1/objects/${name}/values?limit=50&after=${after}`);
  if (live.problem?.status === 404) return null; // destroyed since it was listed

  return (
    <Loaded live={live}>
      {({ values, next }) =>
        (values.length > 0 || next || after) && (
          <Card title="Values">
            <ValueTable values={values} empty="No values on this page." />
            {pager(next)}
          </Card>
        )
      }
    </Loaded>
  );
}

function Entries({ map }: { map: string }) {
  const [text, setText] = useParam("search");

  return (
    <>
      <div class="toolbar">
        <Search hint="Key contains" value={text} onChange={setText} />
      </div>
      {text ? <KeyMatches key={text} map={map} text={text} /> : <Values name={map} />}
    </>
  );
}

const matchesAtOnce = 100;

const valuesOf = (pages: ValuePage[]) => pages.flatMap((page) => page.values);

/** A search may read the whole map, so it is not polled. */
function KeyMatches({ map, text }: { map: string; text: string }) {
  const { answers, problem, running, stop, goOn } = useSteps<ValuePage>(
    url`v1/objects/${map}/values?search=${text}&limit=${matchesAtOnce}`,
    () => true,
    (recent) => valuesOf(recent).length >= matchesAtOnce,
  );
  const matches = valuesOf(answers);
  const examined = answers.reduce((sum, page) => sum + (page.examined ?? 0), 0);
  const hasEnded = answers.length > 0 && !answers.at(-1)!.next;

  const aside = (
    <>
      <small role="status">
        {count(matches.length)} found in {hasEnded ? "all" : "the first"} {plural(examined, "key")}
      </small>
      {!hasEnded && problem?.temporary !== false && (
        <button onClick={running ? stop : goOn}>{running ? "Stop" : "Continue"}</button>
      )}
    </>
  );

  return (
    <Card title="Matches" aside={aside}>
      {problem && <Failed problem={problem} />}
      <ValueTable values={matches} empty={hasEnded ? "No key contains this text." : "None so far."} />
    </Card>
  );
}

function Messages({ topic }: { topic: string }) {
  const [listening, setListening] = useState(false);
  const { data = [], problem } = useStream<Value, Value[]>(
    listening ? url`v1/objects/${topic}/messages` : undefined,
    "message",
    (message, last = []) => [message, ...last.slice(0, 99)],
  );

  return (
    <Card
      title="Messages"
      aside={<button onClick={() => setListening(!listening)}>{listening ? "Stop" : "Listen"}</button>}
    >
      {listening && problem && (
        <Notice tone="warn" title="Messages may be missing">
          {problem.message}
        </Notice>
      )}
      <ValueTable
        values={data}
        empty={
          listening
            ? "Waiting for a message…"
            : "A topic stores nothing. Listen to see new messages; you then count as a subscriber."
        }
      />
    </Card>
  );
}
