// Users' text may contain characters that change the direction of what follows, so that "exe.pdf"
// is displayed for "fdp.exe". The console shows them as escapes, as the command line does.
//
// Only what is displayed changes. Links and requests keep the real names.
import { options } from "preact";

const controls = /[\u061c\u200e\u200f\u202a-\u202e\u2066-\u2069]/g;

/** Replaces each character that controls the direction of text by its escape in JSON. */
export function escapeDirection(text: string): string {
  return text.replace(controls, (control) => `\\u${control.charCodeAt(0).toString(16).padStart(4, "0")}`);
}

function escapeChildren(children: unknown): unknown {
  if (typeof children === "string") return escapeDirection(children);
  return Array.isArray(children) ? children.map(escapeChildren) : children;
}

/** Applies escapeDirection to all text and tooltips that are rendered from now on, on every page. */
export function escapeDirectionEverywhere() {
  options.vnode = ({ props }) => {
    const shown = props as { children?: unknown; title?: unknown };
    if (shown.children) shown.children = escapeChildren(shown.children);
    if (typeof shown.title === "string") shown.title = escapeDirection(shown.title);
  };
}
