import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";

interface Props<T> {
  rows: T[];
  /** The cell of each column, by its heading. */
  columns: Record<string, (row: T) => ComponentChildren>;
  /** Identifies a row, so that it keeps the focus when rows move. */
  id?: (row: T) => string;
  empty: ComponentChildren;
}

const rowsAtOnce = 500;

/** The most characters of a text that stays on one line, however much room other columns ask for. */
const unbroken = 20;

function Cell({ label, children }: { label: string; children: ComponentChildren }) {
  const short = typeof children === "string" && children.length <= unbroken;
  return (
    <td data-label={label} class={short ? "unbroken" : undefined}>
      {children}
    </td>
  );
}

/** A table. On a narrow screen each row is a block of labelled values. */
export function Table<T>({ rows, columns, id, empty }: Props<T>) {
  const [shown, setShown] = useState(rowsAtOnce);
  if (rows.length === 0) return <p class="empty">{empty}</p>;

  return (
    <div class="table">
      <table>
        <thead>
          <tr>
            {Object.keys(columns).map((name) => (
              <th scope="col">{name}</th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.slice(0, shown).map((row, i) => (
            <tr key={id?.(row) ?? i}>
              {Object.entries(columns).map(([name, cell]) => (
                <Cell label={name}>{cell(row)}</Cell>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
      {rows.length > shown && (
        <div class="pager">
          <button onClick={() => setShown(shown + rowsAtOnce)}>Show more of {rows.length} rows</button>
        </div>
      )}
    </div>
  );
}
