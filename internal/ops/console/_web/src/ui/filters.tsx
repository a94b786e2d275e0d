// Controls that narrow a list, or move through it.
import { useEffect, useLayoutEffect, useState } from "preact/hooks";
import { label } from "../format";

interface Control {
  value: string;
  onChange: (value: string) => void;
}

/** A search field that reports its text when typing pauses. */
export function Search({ hint, value, onChange }: Control & { hint: string }) {
  const [text, setText] = useState(value);
  useLayoutEffect(() => setText((typed) => (typed.trim() === value ? typed : value)), [value]);
  useEffect(() => {
    if (text.trim() === value) return;
    const timer = setTimeout(() => onChange(text.trim()), 200);
    return () => clearTimeout(timer);
  }, [text, value]);

  return (
    <input
      type="search"
      aria-label={hint}
      placeholder={hint}
      value={text}
      onInput={(e) => setText(e.currentTarget.value)}
    />
  );
}

/** A row of buttons of which one is pressed. The first has the empty value. */
export function Choice({
  name,
  first = "all",
  options,
  value,
  onChange,
}: Control & { name: string; first?: string; options: string[] }) {
  return (
    <div class="choice" role="group" aria-label={name}>
      {["", ...options].map((option) => (
        <button aria-pressed={option === value} onClick={() => onChange(option)}>
          {label(option || first)}
        </button>
      ))}
    </div>
  );
}

/** The length of a list that has no cursor, and the control that extends it. */
export function useLimit() {
  const [limit, setLimit] = useState(100);
  const more = (
    <div class="pager">
      {limit < 500 ? (
        <button onClick={() => setLimit(500)}>Show more</button>
      ) : (
        <small>There are more. Narrow the search to see them.</small>
      )}
    </div>
  );
  return { limit, more };
}

/** The first few items of a list, and the control that shows all of them. */
export function useFirst<T>(items: T[], few: number, noun: string) {
  const [all, setAll] = useState(false);
  const rest = items.length > few && (
    <div class="pager">
      <button aria-expanded={all} onClick={() => setAll(!all)}>
        {all ? "Show fewer" : `Show all ${items.length} ${noun}`}
      </button>
    </div>
  );
  return { shown: all ? items : items.slice(0, few), rest };
}

/** The cursor of a paged list, and its controls. Paging begins again when the filter changes. */
export function usePages(filter = "") {
  const [state, setState] = useState({ filter, cursors: [] as string[] });
  const cursors = state.filter === filter ? state.cursors : [];
  const after = cursors.at(-1) ?? "";

  const pager = (next?: string) =>
    (next || after) && (
      <div class="pager">
        <button disabled={!after} onClick={() => setState({ filter, cursors: cursors.slice(0, -1) })}>
          Previous
        </button>
        <small>Page {cursors.length + 1}</small>
        <button disabled={!next} onClick={() => next !== after && setState({ filter, cursors: [...cursors, next!] })}>
          Next
        </button>
      </div>
    );
  return { after, pager };
}

/** Like usePages, for a list that has no cursor. query has the parameters that select the page. */
export function useNumberedPages(filter: string) {
  const size = 100;
  const { after, pager } = usePages(filter);
  return {
    query: `&limit=${size}&skip=${Number(after)}`,
    pager: (more?: boolean) => pager(more ? String(Number(after) + size) : undefined),
  };
}

/** A field that reports its text only when that is entered, for filters to which half a text is none. */
export function Entered({
  name,
  hint,
  title,
  value,
  onChange,
}: Control & { name: string; hint: string; title?: string }) {
  return (
    <input
      key={value}
      size={20}
      aria-label={name}
      placeholder={hint}
      title={title}
      defaultValue={value}
      onChange={(e) => onChange(e.currentTarget.value.trim())}
    />
  );
}
