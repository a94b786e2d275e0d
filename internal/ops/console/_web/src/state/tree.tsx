// The data of a state as a tree. Each open node asks the hub for one page of its children.
import { useState } from "preact/hooks";
import { stringify } from "../api/json";
import { usePoll } from "../api/live";
import { remembered } from "../api/session";
import type { StateNode, StateTree } from "../api/types";
import { count } from "../format";
import { url } from "../router";
import { Loaded } from "../ui/layout";

const childrenAtOnce = 50;

export interface Selection {
  path?: string;
  select: (path: string) => void;
}

/** The open nodes by their paths, each with the cursors of the pages that the user has turned. */
type OpenNodes = Map<string, string[]>;

interface View {
  state: string;
  selection: Selection;
  open: OpenNodes;
  /** Opens a node at a page, or closes it. */
  setPages: (path: string, cursors?: string[]) => void;
}

export function Tree({ state, path, selection }: { state: string; path: string; selection: Selection }) {
  const memory = remembered<[string, string[]][]>(`tree of ${state}`);
  const [open, setOpen] = useState<OpenNodes>(() => new Map(memory.read()));

  function setPages(path: string, cursors?: string[]) {
    const changed = new Map(open);
    if (cursors) changed.set(path, cursors);
    else changed.delete(path);
    memory.write([...changed]);
    setOpen(changed);
  }

  return (
    <div class="tree" onKeyDown={moveFocus}>
      <Branch key={path} view={{ state, selection, open, setPages }} path={path} isTop />
    </div>
  );
}

/** Lets the arrow keys, Home and End move through the rows. Right and left also open and close. */
export function moveFocus(event: KeyboardEvent) {
  const row = event.target as HTMLElement;
  if (!row.matches(".node") || event.altKey || event.ctrlKey || event.metaKey) return;

  const rows = [...(event.currentTarget as HTMLElement).querySelectorAll<HTMLElement>(".node")];
  const at = rows.indexOf(row);
  const outer = row.parentElement!.parentElement!.closest("li")?.querySelector<HTMLElement>(".node");
  const moves: Record<string, () => void> = {
    ArrowDown: () => rows[at + 1]?.focus(),
    ArrowUp: () => rows[at - 1]?.focus(),
    ArrowRight: () => (row.ariaExpanded === "false" ? row.click() : rows[at + 1]?.focus()),
    ArrowLeft: () => (row.ariaExpanded === "true" ? row.click() : outer?.focus()),
    Home: () => rows[0].focus(),
    End: () => rows.at(-1)!.focus(),
  };
  if (event.key in moves) {
    event.preventDefault();
    moves[event.key]();
  }
}

const byName = new Intl.Collator("en", { numeric: true }).compare;

function Branch({ view, path, isTop }: { view: View; path: string; isTop?: boolean }) {
  const cursors = view.open.get(path) ?? [];

  // The copies wait while the hub reads, so the page asks only when the user does.
  const query = url`path=${path}&limit=${childrenAtOnce}&after=${cursors.at(-1) ?? ""}`;
  const live = usePoll<StateTree>(url`v1/states/${view.state}/tree?` + query, Infinity);

  return (
    <Loaded live={live}>
      {({ node, children, next }) => {
        // The hub's order decides which entries of a map a page has. Within the page, a reader expects that of the keys.
        const hasKeys = children.some((child) => child.entry && !child.name.startsWith("[#"));
        const rows = hasKeys ? [...children].sort((a, b) => byName(a.name, b.name)) : children;
        const shown = isTop && !node.has_children && node.path ? [node] : rows;
        const turnTo = (pages: string[]) => view.setPages(path, pages);

        return (
          <>
            {shown.length === 0 && (
              <p class="empty">{node.path ? "Nothing is here now." : "The state has no data yet."}</p>
            )}
            <ul aria-label={node.path || "Roots"}>
              {shown.map((child, i) => (
                <Row
                  key={child.path}
                  view={view}
                  node={child}
                  isFirst={isTop && i === 0}
                  isOnly={isTop && !path && shown.length === 1}
                />
              ))}
            </ul>
            {(next || cursors.length > 0) && (
              <div class="pages">
                <button disabled={cursors.length === 0} onClick={() => turnTo(cursors.slice(0, -1))}>
                  Previous
                </button>
                <button disabled={!next} onClick={() => next !== cursors.at(-1) && turnTo([...cursors, next!])}>
                  Next
                </button>
                <small>
                  Page {cursors.length + 1}: {children.length} of {count(node.length ?? children.length)}
                </small>
              </div>
            )}
          </>
        );
      }}
    </Loaded>
  );
}

/** A state's only root is open until the user closes it. */
function Row({ view, node, isFirst, isOnly }: { view: View; node: StateNode; isFirst?: boolean; isOnly?: boolean }) {
  const [wasClosed, setClosed] = useState(false);
  const isOpen = !!node.has_children && (view.open.has(node.path) || (!!isOnly && !wasClosed));
  const isSelected = view.selection.path === node.path;

  function choose() {
    view.selection.select(node.path);
    if (node.has_children) view.setPages(node.path, isOpen ? undefined : []);
    setClosed(isOpen);
  }

  return (
    <li>
      <button
        class="node"
        tabIndex={isFirst || isSelected ? 0 : -1}
        aria-expanded={node.has_children ? isOpen : undefined}
        aria-current={isSelected}
        onClick={choose}
      >
        <span class="name">{node.name}</span>
        <Preview of={node} />
        <small class="type">{node.type}</small>
      </button>
      {isOpen && <Branch view={view} path={node.path} />}
    </li>
  );
}

export const describeLength = (length: number) => `${count(length)} ${length === 1 ? "entry" : "entries"}`;

function Preview({ of: node }: { of: StateNode }) {
  if (node.hidden)
    return (
      <span class="preview">
        <span class="state idle">hidden</span>
      </span>
    );
  if (node.value !== undefined)
    return (
      <span class={`preview ${typeof node.value === "string" ? "text" : "number"}`}>
        {stringify(node.value)}
        {node.cut && "…"}
      </span>
    );
  return <span class="preview">{node.length === undefined ? node.summary : describeLength(node.length)}</span>;
}
