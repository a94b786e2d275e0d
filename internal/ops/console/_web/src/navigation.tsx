// The bar of links, and their keyboard shortcuts.
import { useLayoutEffect } from "preact/hooks";
import type { Live } from "./api/live";
import { identity, signOut, token } from "./api/session";
import type { Health } from "./api/types";
import { label } from "./format";
import { useStore } from "./store";
import { State } from "./ui/state";
import { ThemeSelect } from "./ui/theme";

/** The sections with the SVG paths of their icons. Their first letters differ: they are the shortcuts. */
const sections = {
  runs: "M5 3l11 7-11 7z",
  programs: "M5 5h10v10H5zM8 2v3M12 2v3M8 15v3M12 15v3M2 8h3M2 12h3M15 8h3M15 12h3",
  executors: "M3 5h14M3 10h14M3 15h8",
  schedules: "M10 3a7 7 0 100 14 7 7 0 000-14zM10 6v4l3 2",
  locks: "M4 9h12v8H4zM7 9V6a3 3 0 016 0v3",
  objects: "M10 2l7 4v8l-7 4-7-4V6zM3 6l7 4 7-4M10 10v8",
  cluster: "M3 3h14v5H3zM3 12h14v5H3z",
  doctor: "M2 10h4l2-6 4 12 2-6h4",
  audit: "M4 2h12v16H4zM7 7h6M7 11h6",
};

export function Navigation({ section, health }: { section: string; health: Live<Health> }) {
  const user = useStore(identity);
  const findings = health.data?.findings.length;

  return (
    <header class="sidebar">
      <a class="brand" href="#/">
        <img src="console/icon.svg" alt="" width={24} height={24} />
        DistGear
      </a>
      <nav aria-label="Sections">
        {Object.entries(sections).map(([name, icon]) => (
          <a
            href={`#/${name}`}
            aria-current={name === section ? "page" : undefined}
            title={`Shortcut: g, then ${name[0]}`}
          >
            <svg viewBox="0 0 20 20" aria-hidden="true">
              <path d={icon} />
            </svg>
            {label(name)}
            {name === "doctor" && !!findings && <span class="counter bad">{findings}</span>}
          </a>
        ))}
      </nav>
      <div class="session">
        <State of={health.problem?.temporary ? "reconnecting" : "live"} />
        {health.data?.hub && (
          <small>
            Cluster <b>{health.data.hub.cluster}</b> via {health.data.node}
          </small>
        )}
        {user && (
          <small>
            <b>{user.name}</b> may {user.may.join(", ") || "do nothing"}
          </small>
        )}
        <ThemeSelect />
        {token.value && <button onClick={signOut}>Sign out</button>}
      </div>
    </header>
  );
}

/** "/" goes to the search field; "g" and a letter go to a section. */
export function useShortcuts() {
  useLayoutEffect(() => {
    let previous = "";

    function handleKey(event: KeyboardEvent) {
      const typing = (event.target as Element).closest("input, textarea, select, dialog");
      if (typing || event.ctrlKey || event.metaKey || event.altKey) return;

      const section = previous === "g" && Object.keys(sections).find((name) => name[0] === event.key);
      const search = event.key === "/" && document.querySelector<HTMLElement>("input[type=search]");
      previous = event.key;

      if (section) location.hash = `#/${section}`;
      if (search) {
        event.preventDefault();
        search.focus();
      }
    }

    addEventListener("keydown", handleKey);
    return () => removeEventListener("keydown", handleKey);
  }, []);
}
