// The labels of a run, each a link to the runs that have it.
import { url } from "../router";

export function Labels({ of = {} }: { of?: Record<string, string> }) {
  return (
    <span class="tags">
      {Object.entries(of).map(([name, value]) => (
        <a class="quiet" title="Show the runs with this label" href={url`#/runs?label=${`${name}=${value}`}`}>
          {name}={value}
        </a>
      ))}
    </span>
  );
}
