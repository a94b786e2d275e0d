// The blocks that pages are made of.
import type { ComponentChildren as Children } from "preact";
import { useState } from "preact/hooks";
import type { Problem } from "../api/client";
import type { Live } from "../api/live";
import { identity } from "../api/session";
import { useStore } from "../store";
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

/** Says why a request has failed. To lack a right is no fault. */
export function Failed({ problem }: { problem: Problem }) {
  const titles: Record<number, string> = { 403: "Not shown", 404: "Not found" };
  return (
    <Notice
      tone={problem.status === 403 ? "idle" : "bad"}
      title={titles[problem.status] ?? (problem.temporary ? "Interrupted" : "Refused")}
    >
      {problem.message}
    </Notice>
  );
}

/** Shows its children only to a user who may see values, so that nothing asks in vain. */
export function NeedsLook({ what, children }: { what: string; children: Children }) {
  const user = useStore(identity);
  if (!user || user.may.includes("look")) return <>{children}</>;

  return (
    <Notice tone="idle" title="Not shown">
      {what} need the right look, and {user.name} may only {user.may.join(", ") || "sign in"}.
    </Notice>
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
      {problem?.temporary === false && <Failed problem={problem} />}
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
