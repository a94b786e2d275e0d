// Every change goes through one dialog, which says what will happen and asks for what is needed.
// The dialog is not a child of its button: live data may remove the button while the user types.
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import { post, Problem } from "../api/client";
import { Verbatim } from "../api/json";
import { refresh } from "../api/live";
import { useRight } from "../api/session";
import { label } from "../format";
import { Store, useStore } from "../store";
import { Notice } from "./layout";

export interface Operation {
  verb: string;
  subject: string;
  /** What the operation will do. */
  effect: string;
  path: string;
  body?: object;
  /** Further members of the body. Those left empty are not sent. */
  fields?: Field[];
  style?: "primary" | "danger";
  /** Returns why nothing was done although the request has succeeded, if that is so. */
  refusal?: (answer: object) => string | undefined;
  /** Returns the page to go to afterwards. */
  next?: (answer: Record<string, string>) => string;
}

export interface Field {
  name: string;
  label?: string;
  hint?: string;
  initial?: string;
  required?: boolean;
  json?: boolean;
  options?: string[];
}

const pending = new Store<Operation | undefined>(undefined);
const confirmation = new Store("");

export function Operate(operation: Operation) {
  const allowed = useRight("operate");

  return (
    <button
      class={operation.style}
      disabled={!allowed}
      title={allowed ? operation.effect : "You lack the right to operate."}
      onClick={() => pending.set(operation)}
    >
      {operation.verb}
    </button>
  );
}

export function OperationHost() {
  const operation = useStore(pending);
  const text = useStore(confirmation);
  useEffect(() => {
    const timer = setTimeout(() => confirmation.set(""), 4000);
    return () => clearTimeout(timer);
  }, [text]);

  return (
    <>
      {operation && <Dialog operation={operation} />}
      <div role="status">{text && <p class="toast">{text}</p>}</div>
    </>
  );
}

function readFields(form: HTMLFormElement, fields: Field[] = []): object {
  const data = new FormData(form);
  const body: Record<string, unknown> = {};

  for (const { name, json, options } of fields) {
    const typed = data.get(name) as string;
    const text = options ? typed : typed.trim();
    try {
      if (text) body[name] = json ? new Verbatim(text) : text;
    } catch (error) {
      throw new Problem(
        `The ${name} is not JSON; text needs double quotes. ${(error as Error).message}`,
        400,
        "never ran",
      );
    }
  }
  return body;
}

function Dialog({ operation }: { operation: Operation }) {
  const dialog = useRef<HTMLDialogElement>(null);
  const [problem, setProblem] = useState<Problem>();
  const [busy, setBusy] = useState(false);
  const title = `${operation.verb} ${operation.subject}`;
  useLayoutEffect(() => dialog.current!.showModal(), []);

  async function submit(event: SubmitEvent) {
    event.preventDefault();
    if (busy) return;

    setBusy(true);
    try {
      const fields = readFields(event.target as HTMLFormElement, operation.fields);
      const answer = await post<Record<string, string>>(operation.path, { ...operation.body, ...fields });
      const refusal = operation.refusal?.(answer);
      if (refusal) throw new Problem(refusal, 409, "never ran");

      dialog.current?.close();
      confirmation.set(`Accepted: ${title}`);
      if (operation.next) location.hash = operation.next(answer);
    } catch (error) {
      setProblem(Problem.from(error));
      if (!dialog.current?.open) confirmation.set(`${title}: ${Problem.from(error).message}`);
    }
    setBusy(false);
    refresh();
  }

  return (
    <dialog ref={dialog} aria-labelledby="operation" aria-describedby="effect" onClose={() => pending.set(undefined)}>
      <form onSubmit={submit}>
        <h2 id="operation">{title}</h2>
        <p id="effect">{operation.effect}</p>
        {operation.fields?.map((field) => (
          <label>
            <span>
              {field.label ?? label(field.name)} {!field.required && <small>optional</small>}
            </span>
            <Input {...field} />
          </label>
        ))}
        {problem && (
          <Notice
            tone="bad"
            title={problem.outcome === "unknown" ? "It may have taken effect; check before you repeat it" : "Not done"}
          >
            {problem.message}
          </Notice>
        )}
        <div class="actions">
          <button type="button" onClick={() => dialog.current!.close()}>
            Back
          </button>
          <button class={operation.style ?? "primary"} aria-disabled={busy}>
            {operation.verb}
          </button>
        </div>
      </form>
    </dialog>
  );
}

function Input({ name, hint, initial, required, json, options }: Field) {
  if (options)
    return (
      <select name={name}>
        {options.map((option) => (
          <option value={option}>{option}</option>
        ))}
      </select>
    );
  if (json) return <textarea name={name} placeholder={hint} rows={4} spellcheck={false} />;
  return <input name={name} placeholder={hint} defaultValue={initial} required={required} autocomplete="off" />;
}
