// Users' values and errors. They only ever become text nodes.
import { useState } from "preact/hooks";
import { stringify } from "../api/json";
import type { Failure } from "../api/types";
import { Card } from "./layout";

export function InputAndResult({ of }: { of: { input?: unknown; result?: unknown } }) {
  return (
    <div class="columns">
      {of.input !== undefined && <TextCard title="Input" text={stringify(of.input, 2)} />}
      {of.result !== undefined && <TextCard title="Result" text={stringify(of.result, 2)} />}
    </div>
  );
}

function TextCard({ title, text }: { title: string; text: string }) {
  return (
    <Card title={title} aside={<CopyButton text={text} />}>
      <pre tabIndex={0}>{text}</pre>
    </Card>
  );
}

/** Browsers have no clipboard for a page without TLS, unless it is on this machine. */
export function CopyButton({ text }: { text: string }) {
  const [outcome, setOutcome] = useState("");
  const copy = () =>
    navigator.clipboard.writeText(text).then(
      () => setOutcome("Copied"),
      () => setOutcome("Not allowed"),
    );
  if (!isSecureContext) return null;

  return (
    <button onClick={copy} onBlur={() => setOutcome("")}>
      {outcome || "Copy"}
    </button>
  );
}

/** Shows a value on one line; a long one can be unfolded. */
export function ShortValue({ of }: { of: unknown }) {
  const text = stringify(of);
  if (text.length <= 100) return <code>{text}</code>;

  return (
    <details>
      <summary>
        <code>{text.slice(0, 80)}…</code>
      </summary>
      <pre tabIndex={0}>{stringify(of, 2)}</pre>
    </details>
  );
}

export function ErrorText({ of }: { of: Failure }) {
  if (!of.error) return null;

  return (
    <div class="failure bad">
      <pre tabIndex={0}>{of.error}</pre>
      {of.stack && (
        <details>
          <summary>Stack trace</summary>
          <pre tabIndex={0}>{of.stack}</pre>
        </details>
      )}
    </div>
  );
}
