// The data of a state: the tree or the matches of a search, the selected node, and the sizes.
import { useState } from "preact/hooks";
import { refresh } from "../api/live";
import { useRight } from "../api/session";
import { useParam } from "../router";
import { Card, Notice } from "../ui/layout";
import { NodeDetails } from "./node";
import { Matches } from "./search";
import { Sizes } from "./sizes";
import { Tree } from "./tree";

export function Data({ state }: { state: string }) {
  const [path, setPath] = useParam("path");
  const [text, setText] = useParam("search");
  const [selected, select] = useParam("node");
  const [round, setRound] = useState(0);
  const mayLook = useRight("look");
  const selection = { path: selected, select };

  function enter(entered: string) {
    setText("");
    setPath(entered);
  }

  function readAgain() {
    setRound(round + 1);
    refresh();
  }

  return (
    <>
      <Card
        title="Data"
        aside={
          <>
            {mayLook && <Entry type="search" hint="Search keys and values" value={text} onEnter={setText} />}
            <Entry type="text" hint="Path, such as srv.carts[anna]" value={path} onEnter={setPath} />
            {path && <button onClick={() => setPath("")}>All roots</button>}
            <button onClick={readAgain}>Refresh</button>
          </>
        }
      >
        {!mayLook && (
          <Notice tone="idle" title="Only the shape">
            You see fields, types and lengths. Keys, values and the search need the right look.
          </Notice>
        )}
        <div class="browser">
          {text && mayLook ? (
            <Matches key={JSON.stringify([path, text, round])} {...{ state, path, text, selection }} />
          ) : (
            <Tree {...{ state, path, selection }} />
          )}
          <aside aria-label="Selected node">
            {selected ? (
              <NodeDetails key={selected} state={state} path={selected} onEnter={() => enter(selected)} />
            ) : (
              <p class="empty">Select a row to see its path{mayLook && ", and the commands that change it"}.</p>
            )}
          </aside>
        </div>
      </Card>
      <Sizes key={path} state={state} path={path} />
    </>
  );
}

/** A field that reports its text on Enter, or when it is emptied. Each report makes the copies wait. */
function Entry(props: { type: "search" | "text"; hint: string; value: string; onEnter: (text: string) => void }) {
  const { type, hint, value, onEnter } = props;
  const [typed, setTyped] = useState({ text: value, since: value });
  const text = typed.since === value ? typed.text : value;

  function report(entered: string) {
    setTyped({ text: entered, since: entered });
    onEnter(entered);
  }

  return (
    <input
      type={type as "search"}
      aria-label={hint}
      placeholder={hint}
      title="Press Enter"
      spellcheck={false}
      value={text}
      onInput={({ currentTarget: field }) => (field.value ? setTyped({ text: field.value, since: value }) : report(""))}
      onKeyDown={(event) => event.key === "Enter" && !event.isComposing && report(event.currentTarget.value.trim())}
    />
  );
}
