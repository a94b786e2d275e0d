// The command lines that change a state. Users paste them into a shell, and their words are users' text.
import { stringify } from "../api/json";
import type { StateNode } from "../api/types";

/** The characters that a terminal would obey or hide, and those that the console shows as escapes. */
const controls = /[\x00-\x1f\x7f-\x9f\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069]/g;

const hex = (n: number, digits: number) => n.toString(16).padStart(digits, "0");

/** Quotes one argument for sh, bash or zsh. */
export function shellQuote(word: string): string {
  if (/^[\w@+:,./-][\w@%+=:,./-]*$/.test(word)) return word;

  // Within single quotes, fish takes \\ and \' for escapes. Outside of them all shells agree.
  const quoted = word.replace(/\\(?=[\\']|$)|'/g, "'\\$&'");
  const inBytes = (control: string) => [...new TextEncoder().encode(control)].map((b) => `\\x${hex(b, 2)}`).join("");
  return `'${quoted.replace(controls, (control) => `'$'${inBytes(control)}''`)}'`;
}

/** Returns a dry run, so that a line which is pasted as it is changes nothing. */
function commandLine(verb: string, words: string[], flags: string[] = []): string {
  // Without the address, the command would go to whichever hub is the user's default.
  const gateway = location.origin + location.pathname.replace(/\/[^/]*$/, "");
  const all = [...flags, "--gateway", gateway, "--dry-run"];
  const rest = words.some((word) => word.startsWith("-")) ? [...all, "--", ...words] : [...words, ...all];
  return ["distgear", "state", verb, ...rest].map(shellQuote).join(" ");
}

export function setCommand(state: string, node: StateNode): string {
  if (node.value === undefined || node.cut) return commandLine("set", [state, node.path], ["--file", "value.json"]);

  const value = stringify(node.value).replace(controls, (control) => `\\u${hex(control.charCodeAt(0), 4)}`);
  return commandLine("set", [state, node.path, value]);
}

export const deleteCommand = (state: string, node: StateNode) => commandLine("delete", [state, node.path]);
