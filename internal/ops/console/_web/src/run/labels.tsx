// The labels of a run, each a link to the runs that have it.
import { url } from "../router";
import { Tags } from "../ui/layout";

export function Labels({ of = {} }: { of?: Record<string, string> }) {
  return (
    <Tags
      of={Object.entries(of).map(([name, value]) => `${name}=${value}`)}
      tag={(label) => (
        <a class="quiet excerpt" title={`Show the runs with the label ${label}`} href={url`#/runs?label=${label}`}>
          {label}
        </a>
      )}
    />
  );
}
