// The node that is selected in the tree: its path, its value, and the commands that change it.
import { stringify } from "../api/json";
import { usePoll } from "../api/live";
import type { StateNode, StateTree } from "../api/types";
import { bytes } from "../format";
import { url } from "../router";
import { Facts, Loaded } from "../ui/layout";
import { CopyButton } from "../ui/value";
import { deleteCommand, setCommand } from "./commands";
import { describeLength } from "./tree";

export function NodeDetails({ state, path, onEnter }: { state: string; path: string; onEnter: () => void }) {
  const live = usePoll<StateTree>(url`v1/states/${state}/tree?path=${path}&limit=1`, Infinity);

  return (
    <Loaded live={live}>
      {({ node, shape }) => (
        <>
          <Line title="Path" text={node.path} />
          <Facts of={{ Type: node.type && <code>{node.type}</code>, Length: lengthOf(node) }} />
          {node.summary && (
            <p>
              <code>{node.summary}</code>
            </p>
          )}
          {node.hidden && (
            <p>
              The server's distgear.yaml lists this value in <code>hidden</code>, so no right shows it.
            </p>
          )}
          {node.value !== undefined && (
            <Line
              title={node.cut ? "Beginning of the value" : "Value"}
              text={typeof node.value === "string" && node.value ? node.value : stringify(node.value)}
            />
          )}
          {node.has_children && (
            <p>
              <button onClick={onEnter}>Show, search and size only this</button>
            </p>
          )}
          {!shape && (
            <>
              <Line title="Command to set it" text={setCommand(state, node)} />
              {node.entry && <Line title="Command to delete it" text={deleteCommand(state, node)} />}
              <p>
                <small>
                  Without <code>--dry-run</code>, a command changes the state. Both ways need the right to operate.
                </small>
              </p>
            </>
          )}
        </>
      )}
    </Loaded>
  );
}

function lengthOf({ length, cut }: StateNode): string | undefined {
  if (length === undefined) return undefined;
  return cut ? bytes(length) : describeLength(length);
}

function Line({ title, text }: { title: string; text: string }) {
  return (
    <div class="copyable" role="group" aria-label={title}>
      <small>{title}</small>
      <CopyButton text={text} />
      <pre tabIndex={0}>{text}</pre>
    </div>
  );
}
