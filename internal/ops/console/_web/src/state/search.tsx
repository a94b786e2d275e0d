// The matches of a search through a state.
import type { StateMatches } from "../api/types";
import { count } from "../format";
import { url } from "../router";
import { Failed } from "../ui/layout";
import { State } from "../ui/state";
import { useSteps } from "../api/steps";
import { moveFocus, type Selection } from "./tree";

const matchesAtOnce = 100;

const matchesOf = (answers: StateMatches[]) => answers.flatMap((answer) => answer.matches);

export function Matches(props: { state: string; path: string; text: string; selection: Selection }) {
  const { state, path, text, selection } = props;
  const { answers, problem, running, stop, goOn } = useSteps<StateMatches>(
    url`v1/states/${state}/search?text=${text}&path=${path}&limit=${matchesAtOnce}`,
    (answer) => answer.matches.length > 0,
    (recent) => matchesOf(recent).length >= matchesAtOnce,
  );
  const matches = matchesOf(answers);
  const last = answers.at(-1);
  const hasEnded = last && !last.next;

  return (
    <div class="tree" onKeyDown={moveFocus}>
      <div class="progress">
        <span role="status">
          {running && <State of="searching" tone="busy" />}
          {!running && (
            <State of={last?.complete ? "complete" : "incomplete"} tone={last?.complete ? "good" : "warn"} />
          )}
        </span>
        <small>
          {count(matches.length)} found in {count(last?.searched ?? 0)} values.
          {hasEnded && !last.complete && " Some values lie too deep to be searched."}
          {last?.hidden && " Hidden values are not searched."}
        </small>
        {!hasEnded && problem?.temporary !== false && (
          <button onClick={running ? stop : goOn}>{running ? "Stop" : "Continue"}</button>
        )}
      </div>
      {problem && <Failed problem={problem} />}
      {hasEnded && matches.length === 0 && <p class="empty">No key or value has this text.</p>}
      <ul aria-label="Matches">
        {matches.map((match, i) => (
          <li>
            <button
              class="node match"
              tabIndex={i === 0 || match.path === selection.path ? 0 : -1}
              aria-current={match.path === selection.path}
              onClick={() => selection.select(match.path)}
            >
              <span class="name">{match.path}</span>
              <span class="preview">
                <small>{match.in}</small> <Marked text={match.text} wanted={text} />
              </span>
            </button>
          </li>
        ))}
      </ul>
    </div>
  );
}

function Marked({ text, wanted }: { text: string; wanted: string }) {
  const at = text.toLowerCase().indexOf(wanted.toLowerCase());
  if (at < 0) return <>{text}</>;

  return (
    <>
      {text.slice(0, at)}
      <mark>{text.slice(at, at + wanted.length)}</mark>
      {text.slice(at + wanted.length)}
    </>
  );
}
