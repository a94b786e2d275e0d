// A real cluster on loopback: three hubs, two workers, and the processes of an unchanged program.
import { execFile, execFileSync, spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, openSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";

const root = new URL("../../../../..", import.meta.url);

export const tokens = {
  cluster: "token-of-the-test-cluster",
  anna: "token-of-anna-who-operates",
  ben: "token-of-ben-who-only-looks",
  olga: "token-of-olga-who-only-observes",
};

/** Finds free ports below those of outgoing connections, so that a hub can have its ports again. */
async function freeAddresses(count) {
  const addresses = [];
  for (let port = 10_000 + (process.pid % 500) * 20; addresses.length < count; port++) {
    const server = createServer().listen(port, "127.0.0.1");
    if (await once(server, "listening").catch(() => false)) addresses.push(`127.0.0.1:${port}`);
    await new Promise((closed) => server.close(closed));
  }
  return addresses;
}

/** Writes a line to a process, and waits for its answer. */
function sendLine(child, line) {
  child.stdin.write(`${line}\n`);
  return new Promise((resolve, reject) => {
    child.stdout.once("data", resolve);
    child.once("exit", (code) => reject(new Error(`the program has ended with exit code ${code}`)));
  });
}

/** Lets home of the program in testdata/render compute some frames, and waits until it has. */
export const renderFrames = sendLine;

export class Cluster {
  dir = mkdtempSync(join(tmpdir(), "distgear-console-"));
  hubs = [];
  #processes = new Map();
  #storeBuilt;

  async start() {
    process.on("exit", () => this.#processes.forEach((child) => child.kill("SIGKILL")));
    execFileSync("go", ["build", "-o", this.dir, "./cmd/distgear", "./internal/ops/console/testdata/worker"], {
      cwd: root,
    });
    writeFileSync(
      join(this.dir, "rights.yaml"),
      `anna: {may: operate, token: ${tokens.anna}}\nben: {may: look, token: ${tokens.ben}}\n` +
        `olga: {may: observe, token: ${tokens.olga}}\n`,
      { mode: 0o600 },
    );

    const free = await freeAddresses(9);
    this.hubs = [1, 2, 3].map((i) => ({ name: `hub-${i}`, listen: free.pop(), route: free.pop(), http: free.pop() }));
    await Promise.all(this.hubs.map((hub) => this.startHub(hub)));
    await Promise.all(["worker-1", "worker-2"].map((name) => this.startWorker(name)));
  }

  startHub(hub) {
    const flags = { ...hub, peers: this.hubs.map(({ route }) => route).join(), dir: hub.name, ttl: "6s" };
    const args = Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
    return this.#spawn(hub.name, "distgear", ["hub", ...args], { DISTGEAR_RIGHTS: "rights.yaml" });
  }

  /** Starts a hub of another, empty cluster that has no token, and returns its gateway's URL. */
  async startOpenHub() {
    return (await this.#startLoneHub("open")).gateway;
  }

  /** Starts another cluster with one sealed run, and returns the URL of its gateway, which lacks the key. */
  async startSealedRun(id) {
    const { hub, gateway } = await this.#startLoneHub("keyless");
    const env = { DISTGEAR_TOKEN: "", DISTGEAR_HUB: hub, DISTGEAR_ENCRYPTION_KEYS: randomBytes(32).toString("hex") };
    await this.#spawn("sealing", "worker", [id], env);
    return gateway;
  }

  /** Starts another cluster with one copy of a state and nothing else, and returns its gateway's URL. */
  async startLoneCopy(state) {
    const { hub, gateway } = await this.#startLoneHub("lone");
    await this.startCopy("lone-copy", state, { DISTGEAR_TOKEN: "", DISTGEAR_HUB: hub });
    return gateway;
  }

  async #startLoneHub(name) {
    const args = ["hub", "--json", "--dir=:memory:", "--listen=127.0.0.1:0", "--http=127.0.0.1:0"];
    return JSON.parse(await this.#spawn(name, "distgear", args, { DISTGEAR_TOKEN: "" }));
  }

  startWorker(name) {
    return this.#spawn(name, "worker", [], { DISTGEAR_NAME: name, DISTGEAR_HUB: this.#addresses() });
  }

  #addresses() {
    return this.hubs.map(({ listen }) => `nats://${listen}`).join();
  }

  /** Weaves the program in testdata/render. Its tiles go to all processes in turn, however busy the machine is. */
  buildProgram(flags = ["-spread", "main.renderTile"]) {
    const args = ["build", ...flags, "-o", join(this.dir, "render"), "./internal/ops/console/testdata/render"];
    return promisify(execFile)(join(this.dir, "distgear"), args, { cwd: root });
  }

  /** Starts a process of that program under a name. Settings are the variables DISTGEAR_…, in lower case. */
  startProgram(name, settings, args = []) {
    const all = Object.entries({ name, hub: this.#addresses(), ...settings });
    const env = Object.fromEntries(all.map(([key, value]) => [`DISTGEAR_${key.toUpperCase()}`, value]));
    return this.#start(name, "render", args, { GOMAXPROCS: 1, ...env });
  }

  /** Builds the server in testdata/store, unless that is done. */
  buildStore() {
    const cwd = new URL("internal/ops/console/testdata/store", root);
    const args = ["build", "-o", join(this.dir, "store"), "."];
    return (this.#storeBuilt ??= promisify(execFile)(join(this.dir, "distgear"), args, { cwd }));
  }

  /** Starts a copy of that server, and returns a function that has it obey a line. */
  async startCopy(name, state, settings) {
    await this.buildStore();
    const env = { DISTGEAR_HUB: this.#addresses(), DISTGEAR_STATE: state, DISTGEAR_NAME: name, ...settings };
    const copy = this.#start(name, "store", [], env);
    await sendLine(copy, "");
    return (line) => sendLine(copy, line);
  }

  /** Kills the woven process below a launcher, and not its guard. The launcher reports that at once. */
  killWovenProcess(name) {
    const tasks = `/proc/${this.#processes.get(name).pid}/task`;
    const children = readdirSync(tasks).flatMap(
      (id) => readFileSync(`${tasks}/${id}/children`, "utf8").match(/\d+/g) ?? [],
    );
    const woven = children.find((pid) => readFileSync(`/proc/${pid}/cmdline`, "utf8").includes("distgear-member"));
    process.kill(Number(woven), "SIGKILL");
  }

  /** Starts `distgear worker`, which waits for the programs that match a pattern. */
  startStandingWorker(name, pattern) {
    const args = ["worker", "--hub", this.#addresses(), "--name", name, "--run", pattern, "--dir", "programs"];
    this.#start(name, "distgear", args, {});
  }

  #logOf(name) {
    return join(this.dir, `${encodeURIComponent(name)}.log`);
  }

  #start(name, program, args, env) {
    const child = spawn(join(this.dir, program), args, {
      cwd: this.dir,
      env: { DISTGEAR_TOKEN: tokens.cluster, ...env },
      stdio: ["pipe", "pipe", openSync(this.#logOf(name), "a")],
    });
    this.#processes.set(name, child);
    return child;
  }

  /** Starts a process, and waits for its first output. */
  #spawn(name, program, args, env) {
    const child = this.#start(name, program, args, env);

    return new Promise((resolve, reject) => {
      child.stdout.once("data", resolve);
      child.once("exit", () => reject(new Error(`${name} ended:\n${readFileSync(this.#logOf(name), "utf8")}`)));
    });
  }

  async kill(name) {
    const child = this.#processes.get(name);
    if (child?.kill("SIGKILL")) await once(child, "exit");
  }

  async stop() {
    await Promise.all([...this.#processes.keys()].map((name) => this.kill(name)));
    rmSync(this.dir, { recursive: true });
  }

  /** Sends a request to a gateway: a POST if there is a body. */
  async api(path, body, hub = this.hubs[0]) {
    const response = await fetch(`http://${hub.http}/v1/${path}`, {
      method: body === undefined ? "GET" : "POST",
      headers: { Authorization: `Bearer ${tokens.cluster}` },
      body: JSON.stringify(body),
    });
    if (!response.ok && response.status !== 422) throw new Error(`${path}: ${await response.text()}`); // 422: the run or task failed
    return response.json();
  }

  raise(event, id, input = {}) {
    return this.api(`events/${event}?async&id=${encodeURIComponent(id)}`, input);
  }

  submit(id, input = {}) {
    return this.api(`executors/thumbnails/tasks?async&id=${encodeURIComponent(id)}`, {
      action: "apply",
      input,
      durable: true,
    });
  }
}
