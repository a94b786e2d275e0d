// Every change goes through one dialog, which says what will happen and asks for what is needed.
// The dialog is not a child of its button: live data may remove the button while the user types.
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import { post, Problem } from "../api/client";
import { encodeBody, Verbatim } from "../api/json";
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
  /** The right that it needs, if not "operate". */
  right?: string;
  path: string | ((fields: Values) => string);
  body?: object;
  /** Further members of the body. Those left empty are not sent. */
  fields?: Field[];
  /** Returns the whole body, in place of those two. */
  encode?: (fields: Values) => object;
  /** If it is set, a dry run comes first. It returns what that has found. */
  dryRun?: (answer: object) => string;
  style?: "primary" | "danger";
  /** Returns why it is not done although the request has succeeded, if that is so. */
  problemOf?: (answer: object) => Problem | undefined;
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
  checkbox?: boolean;
  options?: string[];
  suggestions?: string[];
}

type Values = Record<string, string | true | Verbatim>;

const pending = new Store<Operation | undefined>(undefined);
/** The text that is shown for a few seconds, on whatever page. */
export const confirmation = new Store("");

export function Operate(operation: Operation) {
  const { right = "operate" } = operation;
  const allowed = useRight(right);

  return (
    <button
      class={operation.style}
      disabled={!allowed}
      title={allowed ? operation.effect : `You lack the right to ${right}.`}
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

function readFields(form: HTMLFormElement, fields: Field[] = []): Values {
  const data = new FormData(form);
  const body: Values = {};

  for (const { name, json, checkbox, options } of fields) {
    const typed = (data.get(name) ?? "") as string;
    const text = options ? typed : typed.trim();
    try {
      if (text) body[name] = json ? new Verbatim(text) : checkbox || text;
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
  const [checked, setChecked] = useState<{ request: string; found: string }>();
  const title = `${operation.verb} ${operation.subject}`.trim();
  useLayoutEffect(() => dialog.current!.showModal(), []);

  async function send(form: HTMLFormElement, dry: boolean) {
    if (busy || !form.reportValidity()) return;

    setBusy(true);
    setProblem(undefined);
    try {
      const fields = readFields(form, operation.fields);
      const path = typeof operation.path === "string" ? operation.path : operation.path(fields);
      const body = operation.encode?.(fields) ?? { ...operation.body, ...fields };

      // Fields that were edited during the dry run need another.
      const request = encodeBody(body);
      dry ||= !!operation.dryRun && checked?.request !== request;

      const answer = await post<Record<string, string>>(path, dry ? { ...body, dry_run: true } : body);
      const problem = operation.problemOf?.(answer);
      if (problem) throw problem;

      if (dry) {
        setChecked({ request, found: operation.dryRun!(answer) });
      } else {
        dialog.current?.close();
        confirmation.set(`Accepted: ${title}${answer.warning ? `. Warning: ${answer.warning}` : ""}`);
        if (operation.next) location.hash = operation.next(answer);
      }
    } catch (error) {
      setProblem(Problem.from(error));
      if (!dialog.current?.open) confirmation.set(`${title}: ${Problem.from(error).message}`);
    }
    setBusy(false);
    refresh();
  }

  return (
    <dialog ref={dialog} aria-labelledby="operation" aria-describedby="effect" onClose={() => pending.set(undefined)}>
      <form
        onSubmit={(e) => (e.preventDefault(), send(e.currentTarget, !!operation.dryRun))}
        onInput={() => setChecked(undefined)}
      >
        <h2 id="operation">{title}</h2>
        <p id="effect">{operation.effect}</p>
        {operation.fields?.map((field) => (
          <label class={field.checkbox ? "checkbox" : undefined}>
            <span>
              {field.label ?? label(field.name)} {!field.required && !field.checkbox && <small>optional</small>}
            </span>
            <Input {...field} />
          </label>
        ))}
        {checked && (
          <Notice tone="busy" title="Dry run">
            {checked.found}
          </Notice>
        )}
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
          <button class={operation.dryRun ? undefined : (operation.style ?? "primary")} aria-disabled={busy}>
            {operation.dryRun ? "Dry run" : operation.verb}
          </button>
          {operation.dryRun && (
            <button
              type="button"
              class={operation.style ?? "primary"}
              disabled={!checked}
              aria-disabled={busy}
              onClick={(e) => send(e.currentTarget.form!, false)}
            >
              {operation.verb}
            </button>
          )}
        </div>
      </form>
    </dialog>
  );
}

function Input({ name, hint, initial, required, json, checkbox, options, suggestions }: Field) {
  if (checkbox) return <input type="checkbox" name={name} />;
  if (options)
    return (
      <select name={name}>
        {options.map((option) => (
          <option value={option}>{option}</option>
        ))}
      </select>
    );
  if (json) return <textarea name={name} placeholder={hint} rows={4} spellcheck={false} />;
  return (
    <>
      <input
        name={name}
        placeholder={hint}
        defaultValue={initial}
        required={required}
        autocomplete="off"
        list={suggestions && `${name}-suggestions`}
      />
      {suggestions && (
        <datalist id={`${name}-suggestions`}>
          {suggestions.map((value) => (
            <option value={value} />
          ))}
        </datalist>
      )}
    </>
  );
}
