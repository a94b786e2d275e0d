// JSON that keeps 64-bit integers, which JavaScript's numbers would round.

const { rawJSON } = JSON as { rawJSON?: (text: string) => unknown };

/** Parses JSON. Large integers become bigints, if the browser reveals their source text. */
export function parse<T>(text: string): T {
  if (!rawJSON || !/\d{16}/.test(text)) return JSON.parse(text);

  return JSON.parse(text, (_, value, { source = "" }: { source?: string } = {}) =>
    !Number.isSafeInteger(value) && /^-?\d+$/.test(source) ? BigInt(source) : value,
  );
}

export function stringify(value: unknown, indent?: number): string {
  return JSON.stringify(value ?? null, (_, v) => (typeof v === "bigint" ? rawJSON!(String(v)) : v), indent);
}

/** JSON that an operator has typed. The constructor throws if the text is malformed. */
export class Verbatim {
  constructor(readonly text: string) {
    JSON.parse(text);
  }
}

/** Encodes a request's body. Verbatim members are sent exactly as they were typed. */
export function encodeBody(body: object): string {
  if (body instanceof Verbatim) return body.text;

  const members = Object.entries(body).map(
    ([name, value]) => `${stringify(name)}:${value instanceof Verbatim ? value.text : stringify(value)}`,
  );
  return `{${members.join(",")}}`;
}
