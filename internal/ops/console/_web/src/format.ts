// Numbers and times as people read them.

export function duration(ms: number): string {
  const s = Math.floor(ms / 1000);
  if (ms < 1) return "<1 ms";
  if (s < 1) return `${Math.floor(ms)} ms`;
  if (s < 10) return `${+(ms / 1000).toFixed(1)} s`;
  if (s < 60) return `${s} s`;
  if (s < 3600) return `${Math.floor(s / 60)} min ${s % 60} s`;
  if (s < 86400) return `${Math.floor(s / 3600)} h ${Math.floor(s / 60) % 60} min`;
  return `${Math.floor(s / 86400)} d ${Math.floor(s / 3600) % 24} h`;
}

/** Says how far a time is from now, in its largest unit. */
export function relative(time: number, now: number): string {
  const seconds = Math.round(Math.abs(now - time) / 1000);
  if (seconds < 2) return "now";

  const span = duration(seconds * 1000)
    .split(" ", 2)
    .join(" ");
  return time < now ? `${span} ago` : `in ${span}`;
}

/** Returns a time of the API in ms since 1970, or undefined if it is absent or Go's zero time. */
export function millis(time?: string): number | undefined {
  return time && !time.startsWith("0001-") ? Date.parse(time) : undefined;
}

/** Returns the local time of day of a time in seconds since 1970. */
export const clock = (seconds: number) => new Date(seconds * 1000).toTimeString().slice(0, 8);

export function bytes(n: number): string {
  const power = Math.min(4, Math.floor(Math.log2(Math.max(n, 1)) / 10));
  return `${+(n / 1024 ** power).toFixed(1)} ${["B", "KiB", "MiB", "GiB", "TiB"][power]}`;
}

export const count = new Intl.NumberFormat("en", { maximumFractionDigits: 1 }).format;

export const plural = (n: number, noun: string) => `${count(n)} ${noun}${n === 1 ? "" : "s"}`;

/** Turns a name such as "disk_reads" into "Disk reads". */
export function label(name: string): string {
  return name.charAt(0).toUpperCase() + name.slice(1).replaceAll("_", " ");
}
