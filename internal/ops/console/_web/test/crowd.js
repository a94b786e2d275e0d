// The gateway's answer for a run that is too large to start in a test: 64 processes, of which one is lost.

/** Returns such a run. All its names begin with the given text. */
export function crowdedRun(text) {
  const now = Date.now();
  const ago = (seconds) => new Date(now - 1000 * seconds).toISOString();
  const list = (length, item) => Array.from({ length }, (_, i) => item(i));

  const processes = list(64, (index) => {
    const number = index + 1;
    const lost = number === 40;
    const samples = list(64, (i) => ({
      at: ago((lost ? 94 : 64) - i),
      cpu: 0.5,
      memory: 2 ** 30,
      sent_per_second: 1024 * number,
      received_per_second: 2 ** 20,
    }));
    return {
      number,
      name: `${text} ${number}`,
      host: `${text} host ${number % 16}`,
      home: number === 1,
      state: lost ? "lost" : "alive",
      joined: ago(300 - number),
      gone: lost ? samples.at(-1).at : undefined,
      cpu: 0.5,
      memory: 2 ** 30,
      sent: number * 2 ** 20,
      received: 2 ** 32,
      samples,
    };
  });

  return {
    name: text,
    state: "running",
    build: text,
    durable: true,
    reports: true,
    began: ago(300),
    processes,
    statements: list(20, (i) => ({
      name: `${text} ${i}`,
      place: `${text}.go:${i}`,
      why: text,
      ran: list(64, (index) => ({ process: index + 1, goroutines: index + 1, work_ms: i * 100 })),
    })),
    locks: list(20, (i) => ({ name: `${text} ${i}`, kind: "lock", moves: 1000 - i, waited_ms: i })),
    events: processes.map(({ number, joined }) => ({ at: joined, kind: "joined", process: number, text })),
  };
}
