// The blocks that pages are made of.
import type { ComponentChildren as Children } from "preact";
import { useState } from "preact/hooks";
import type { Live } from "../api/live";
import { State, type Tone } from "./state";

export function Heading(props: {
  title: string;
  parent?: [text: string, href: string];
  state?: string;
  children?: Children;
}) {
  return (
    <div class="heading">
      {props.parent && (
        <a class="parent" href={props.parent[1]}>
          ← {props.parent[0]}
        </a>
      )}
      <h1>{props.title}</h1>
      {props.state && (
        <span role="status">
          <State of={props.state} />
        </span>
      )}
      <div class="actions">{props.children}</div>
    </div>
  );
}

export function Card({ title, aside, children }: { title?: string; aside?: Children; children: Children }) {
  return (
    <section class="card">
      {title && (
        <header>
          <h2>{title}</h2>
          <div class="actions">{aside}</div>
        </header>
      )}
      {children}
    </section>
  );
}

export function Notice(props: { tone: Tone; title: string; actions?: Children; children?: Children }) {
  return (
    <div class={`notice ${props.tone}`} role="status">
      <div>
        <strong>{props.title}</strong>
        <div>{props.children}</div>
      </div>
      {props.actions && <div class="actions">{props.actions}</div>}
    </div>
  );
}

/** Shows labelled values, and leaves out those that are absent. */
export function Facts({ of }: { of: Record<string, Children> }) {
  const present = Object.entries(of).filter(([, value]) => value || value === 0);
  return (
    <dl class="facts">
      {present.map(([name, value]) => (
        <div key={name}>
          <dt>{name}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  );
}

const fewTags = 4;

/** Shows a few names, and the rest on request. */
export function Tags({
  of = [],
  tag = (text) => <span>{text}</span>,
}: {
  of?: string[];
  tag?: (text: string) => Children;
}) {
  const [all, setAll] = useState(false);

  return (
    <span class="tags">
      {(all ? of : of.slice(0, fewTags)).map(tag)}
      {of.length > fewTags && (
        <button aria-expanded={all} onClick={() => setAll(!all)}>
          {all ? "fewer" : `${of.length - fewTags} more`}
        </button>
      )}
    </span>
  );
}

/** Shows live data once there is some, and says so when it is not up to date. */
export function Loaded<T>({ live: { data, problem }, children }: { live: Live<T>; children: (data: T) => Children }) {
  return (
    <>
      {problem?.temporary && (
        <Notice tone="warn" title={data ? "Reconnecting; this is the last known state" : "Trying again"}>
          {problem.message}
        </Notice>
      )}
      {problem?.temporary === false && (
        <Notice tone="bad" title={problem.status === 404 ? "Not found" : "Refused"}>
          {problem.message}
        </Notice>
      )}
      {data
        ? children(data)
        : !problem && (
            <p class="empty" aria-busy="true">
              Loading…
            </p>
          )}
    </>
  );
}
