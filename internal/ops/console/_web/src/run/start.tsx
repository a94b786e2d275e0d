// Raises an event from a form.
import { Verbatim } from "../api/json";
import { url } from "../router";
import { Operate } from "../ui/operation";

/** event is filled in, and known are offered. */
export function StartRun({ event, known }: { event: string; known: string[] }) {
  return (
    <Operate
      verb="Start run"
      subject=""
      style="primary"
      right="raise"
      effect="The event is raised, and its handler really runs. With an ID, a repetition finds the same run instead of starting another."
      fields={[
        { name: "event", required: true, initial: event, suggestions: known },
        { name: "input", json: true, hint: "JSON; empty means null" },
        { name: "id", label: "ID" },
        { name: "key", hint: "For limits and pauses by key" },
        { name: "label", hint: "name=value" },
      ]}
      path={({ event, input, ...options }) =>
        url`v1/events/${event as string}?async&` + new URLSearchParams(options as Record<string, string>)
      }
      encode={({ input }) => (input as Verbatim | undefined) ?? new Verbatim("null")}
      next={(answer) => url`#/runs/${answer.run}`}
    />
  );
}
