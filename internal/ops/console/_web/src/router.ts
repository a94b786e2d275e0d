// The page and its filters are in the URL's fragment, so every view can be linked to and the
// console works under any path prefix.
import { Store, useStore } from "./store";

const fragment = new Store(location.hash);
addEventListener("hashchange", () => fragment.set(location.hash));

/** A template tag that escapes each value for use in a URL. */
export function url(parts: TemplateStringsArray, ...values: (string | number)[]): string {
  return String.raw(parts, ...values.map(encodeURIComponent));
}

function decode(segment: string): string {
  try {
    return decodeURIComponent(segment);
  } catch {
    return segment; // typed by hand, with a bare percent sign
  }
}

function parse(hash: string) {
  const [path, ...query] = hash.replace(/^#\/?/, "").split("?");
  return { path, segments: path.split("/").map(decode), query: new URLSearchParams(query.join("?")) };
}

export function useRoute() {
  return parse(useStore(fragment));
}

/** Like useState, for a parameter in the URL. Changes add nothing to the browser's history. */
export function useParam(name: string): [string, (value: string) => void] {
  const [values, set] = useParams(name);
  return [values[0] ?? "", (value) => set(value ? [value] : [])];
}

/** Like useParam, for a parameter that may be repeated. */
export function useParams(name: string): [string[], (values: string[]) => void] {
  function set(values: string[]) {
    const { path, query } = parse(location.hash);
    query.delete(name);
    values.forEach((value) => query.append(name, value));

    history.replaceState(null, "", `#/${path}${query.size ? `?${query}` : ""}`);
    fragment.set(location.hash);
  }

  return [useRoute().query.getAll(name), set];
}
