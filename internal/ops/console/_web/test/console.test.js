// The console in Chromium, with one cluster for all tests. Each test makes the data that it needs.
import axe from "axe-core";
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { createServer, request } from "node:http";
import { hostname } from "node:os";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { setTimeout } from "node:timers/promises";
import { launch, newPage } from "./browser.js";
import { Cluster, renderFrames, tokens } from "./cluster.js";
import { crowdedRun } from "./crowd.js";

const cluster = new Cluster();
let browser, page;

/** A test with a page of its own. It fails on an exception in the page, or a breach of its policy. */
function scenario(name, body, { token = tokens.anna, ...options } = {}) {
  test(name, { timeout: 300_000 }, async (t) => {
    const errors = [];
    page = await newPage(browser, token, options);
    page.on("pageerror", (error) => errors.push(error.stack));
    page.on(
      "console",
      (m) => m.type() === "error" && !m.text().startsWith("Failed to load resource") && errors.push(m.text()),
    );

    try {
      await body(t);
      assert.deepEqual(errors, []);
    } catch (error) {
      t.diagnostic(`${errors} ${JSON.stringify((await page.innerText("body")).slice(0, 1500))}`);
      throw error;
    } finally {
      await page.close();
    }
  });
}

const open = (path, hub = cluster.hubs[0]) => page.goto(`http://${hub.http}/#/${path}`);
const find = (selector, ...texts) =>
  texts.reduce((found, hasText) => found.filter({ hasText }), page.locator(selector)).first();
const see = (...what) => find(...what).waitFor();
const seeNo = (...what) => find(...what).waitFor({ state: "detached" });
const seeState = (state) => see(".heading .state", new RegExp(`^${state}$`));
const button = (name, within = "main") => page.locator(within).getByRole("button", { name, exact: true });

async function operate(verb, fields = {}) {
  await button(verb).click();
  for (const [name, value] of Object.entries(fields)) await page.fill(`dialog [name=${name}]`, value);
  await button(verb, "dialog").click();
  await seeNo("dialog");
}

async function eventually(condition) {
  for (const deadline = Date.now() + 45_000; !(await condition()); await setTimeout(50))
    assert.ok(Date.now() < deadline, `never true: ${condition}`);
}

/** Asserts that the page is no wider than its window, and breaks no rule of accessibility. It needs axe in the page. */
async function assertUsable(what) {
  assert.ok((await page.evaluate(() => document.documentElement.scrollWidth)) <= page.viewportSize().width, what);

  const violations = await page.evaluate(
    async () => (await axe.run({ runOnly: ["wcag2a", "wcag2aa"], resultTypes: ["violations"] })).violations,
  );
  assert.deepEqual(
    violations.map(({ id, nodes }) => `${what}: ${id}: ${nodes[0].html}`),
    [],
  );
}

describe("console", () => {
  before(
    async () => {
      browser = await launch();
      await cluster.start();
    },
    { timeout: 600_000 },
  );
  after(() => Promise.all([browser?.close(), cluster.stop()]));

  test("the first page is small and fast", async (t) => {
    await cluster.api("events/deploy", {});

    const loads = [];
    for (let i = 0; i < 5; i++) {
      const cold = await newPage(browser, tokens.anna);
      await cold.addInitScript(() => {
        window.firstRow = new Promise((resolve) => {
          const check = () => document.querySelector("tbody a") && resolve(performance.now());
          new MutationObserver(check).observe(document, { childList: true, subtree: true });
        });
      });
      await cold.goto(`http://${cluster.hubs[0].http}/`);
      await cold.waitForSelector("tbody a");
      loads.push(
        await cold.evaluate(async () => ({
          ms: Math.round(await window.firstRow),
          bytes: performance.getEntries().reduce((sum, entry) => sum + (entry.transferSize ?? 0), 0),
        })),
      );
      await cold.close();
    }

    loads.sort((a, b) => a.ms - b.ms);
    t.diagnostic(`${loads[2].bytes} bytes; first data after ${loads.map(({ ms }) => ms).join(", ")} ms`);
    assert.ok(loads.every(({ bytes }) => bytes > 10_000 && bytes <= 300_000));

    // A busy machine can exceed any limit, even in the best of five loads. See testkit.Measured.
    if (process.env.DISTGEAR_TIMED === "1") assert.ok(loads[0].ms <= 1000, `the first data took ${loads[0].ms} ms`);
  });

  scenario("a run is followed live", async () => {
    await open("runs");
    await see("main .card");
    await cluster.raise("deploy", "live", { canary: { gate: "live" } });
    await find("tbody a", /^live$/).click();
    await see(".vertex", "canary", "running", "worker-");
    await see(".vertex", "switch traffic", "waiting");
    assert.equal(await page.locator(".edge").count(), 9);

    await cluster.api("events/release", "live");
    await seeState("ok");
    await see("pre", '"deployed"');
    await see("tr", "finished");
    assert.equal(await page.locator(".track .good").count(), 8);
  });

  scenario("an approval and a signal are given, and audited", async () => {
    // A worker learns the type of a signal when a run first decodes it.
    await cluster.raise("refund", "earlier");
    await cluster.api("runs/earlier/approve", { name: "payout", approved: true });
    await cluster.api("runs/earlier/signal", { name: "paid", value: 1 });
    await open("runs/earlier");
    await seeState("ok");

    await cluster.raise("refund", "approved");
    await open("runs/approved");
    await operate("Approve", { reason: "within budget" });

    await button("Send signal").click();
    for (const [value, refusal] of [
      ["{oops", "not JSON"],
      ['"text"', "paid"],
    ]) {
      await page.fill("dialog textarea", value);
      await button("Send signal", "dialog").click();
      await see("dialog .notice", "Not done", refusal);
    }
    await button("Back", "dialog").click();

    await operate("Send signal", { value: "9007199254740993" }); // no JavaScript number
    await see("pre", '"by": "anna"', "within budget", "9007199254740993");
    await open("audit");
    await see("tr", "/approved/approve", "anna", "within budget");
    await see("td[data-label=Run] a", /^approved$/);
  });

  scenario("a stuck undo is resolved, and the run forked", async () => {
    const stuck = { fail_undo: "read-only" };
    await cluster.raise("deploy", "stuck", { "back up": stuck, migrate: stuck, canary: { fail: "unhealthy" } });
    await open("doctor");
    await find(".notice", "runs are stuck").locator("a").click();
    await see("td[data-label=Run] a", /^stuck$/);
    await open("runs/stuck");
    await see(".notice", "not tried again until you decide");
    await operate("Retry");
    await find(".vertex", "migrate").click();
    await see(".details tr:nth-child(3)", "undo", "read-only");
    await operate("Mark done", { reason: "by hand" });
    await see(".notice", "back up is stuck");
    await cluster.api("runs/stuck/signal", { name: "<b>late</b>", value: "<i>7</i>" });
    await operate("Skip", { reason: "harmless" });
    await seeState("failed");
    await see(".notice", "Ended without taking the signal <b>late</b>", '"<i>7</i>"');
    await see("tr", "signal not taken");

    await find(".vertex", "back up", "undo skipped").click();
    await see("h3", "back up");
    await operate("Fork from here", { id: "forked", input: "{}" });
    await see("h1", "forked");
    await seeState("ok");
  });

  scenario("runs are refused, terminated and adopted", async () => {
    const repair = join(cluster.dir, "repaired");
    await Promise.all([
      cluster.raise("broken", "parked", repair),
      cluster.raise("refund", "refused"),
      cluster.raise("refund", "ended"),
    ]);

    await open("runs/refused");
    await operate("Refuse");
    await see("pre", '"approved": false');

    await open("runs/ended");
    await operate("Terminate", { reason: "a duplicate" });
    await see("tr", "by anna", "a duplicate");
    await seeNo("main button", "Terminate");

    await open("doctor");
    await find(".notice", "1 are parked").getByRole("link", { name: "Show runs" }).click();
    await find("tbody a", /^parked$/).click();
    await seeState("parked");
    writeFileSync(repair, "");
    await operate("Adopt");
    await seeState("ok");
  });

  scenario("a deadlock is drawn, and ends when its run is cancelled", async () => {
    await cluster.raise("transfer", "deadlock", [
      ["alice", "bob"],
      ["bob", "alice"],
    ]);
    await open("doctor");
    await find("a", "Show locks").click();
    await see("[aria-label=Deadlock]", "alice", "bob", "worker-1", "worker-2");
    assert.equal(await page.locator(".edge.alarm").count(), 4);

    await open("runs/deadlock");
    await operate("Cancel run");
    await cluster.raise("transfer", "contention", [
      ["a", "wanted"],
      ["b", "wanted"],
    ]);
    await open("locks");
    await see("[aria-label='Wait-for graph']", "wanted", "worker-1", "worker-2");
    await seeNo(".edge.alarm");
    await cluster.api("runs/contention/cancel", {});
  });

  scenario("an executor and its tasks are operated", async () => {
    await open("executors/thumbnails");
    await operate("Pause", { reason: "maintenance" });
    await see(".notice", "maintenance");
    await cluster.submit("held", { panic: "bad picture" });
    await see(".chart:has(canvas)", "Depth", "1 waiting");

    await find("a", "held").click();
    await operate("Park", { reason: "suspicious" });
    await seeState("parked");
    await operate("Retry");
    await seeState("ready");
    await page.goBack();
    await operate("Resume");
    await page.goForward();
    await see(".failure", "bad picture", "worker/main.go");
    await see("tr", "failed, dirty");
  });

  scenario("values are paged, a topic is heard, a schedule is operated", async () => {
    await cluster.api("events/seed", "yearly");
    await open("objects");
    await find("a", "map yearly").click();
    await button("Next").click();
    await see("tr", "key-59");
    assert.equal(await page.locator("tbody tr").count(), 10);
    await button("Previous").click();
    await see("tr", "key-0");

    await cluster.api("events/publish", "unheard");
    await open("objects/news");
    await button("Listen").click();
    await eventually(() => cluster.api("events/publish", "extra"));
    await see("tr", "extra");
    await button("Stop").click();
    await eventually(async () => (await cluster.api("events/publish", "unheard")) === 0);

    await open("schedules?prefix=yearly");
    await operate("Pause");
    await operate("Resume");
    await operate("Run now");
    await seeState("ok");
  });

  scenario("a program is watched, loses a member, and is stopped", async () => {
    const run = "<img>a/b?%2F";
    const hostile = "<img/src=x>&amp;";
    await cluster.buildProgram();

    const home = cluster.startProgram("laptop", { run, role: "home", members: 2 });
    const exited = once(home, "exit");
    cluster.startStandingWorker("tiger", "nightly-*");
    await open("programs");
    await see(".card:has-text('Standing workers') tr", "tiger", hostname(), "waiting", "nightly-*");
    await find("tbody a", run).click();
    await see(".notice", "waits for 2 members, and has 0");

    for (const name of ["lion", hostile]) cluster.startProgram(name, { run, role: "member" });
    await seeState("running");
    await renderFrames(home, 3);

    // Every process has a name, a host and a load, and its part of the goroutines.
    for (const name of ["laptop", "lion", hostile]) {
      await see(".dense tr", name, hostname(), "alive", /[1-9][\d.]* MiB/);
      await see(".statements li", "main.renderTile", /main\.go:\d+/, "72 goroutines", name);
    }
    await see(".statements li:has-text('main.renderTile') p", /\w+ \w+/);
    await see(".pools li", "main.renderTile", "72 goroutines done");
    await see(".moves li", "histogram", "lock", /[1-9]\d* moves/);
    await see(".chart:has(canvas)", "Memory", /[1-9][\d.]* MiB/);
    await see(".card", "Shared memory", "Objects");

    // Other pages lead here, and none shows the program as an object.
    await open("objects");
    await find("tbody a", run).click();
    await seeState("running");
    await open(`objects/${encodeURIComponent(`distgear.program/${run}`)}`);
    await see(".dense tr", "lion");
    await open("cluster");
    await see(".card:has-text('Standing workers') tr", "tiger");
    await find(".card:has-text('Processes of programs') a", "lion").click();
    await see(".notice", "The charts show only", `lion on ${hostname()}`);
    await button("Show all").click();

    cluster.killWovenProcess(hostile);
    await see(".dense tr", hostile, "lost");
    await see(".events li", "lost", hostile);
    await see(".lifetimes [data-state=lost]");
    await renderFrames(home, 1);
    await see(".statements .total", /^96 goroutines/);
    assert.equal(await page.locator("main img").count(), 0);
    await page.evaluate(axe.source);
    await assertUsable("a program");

    // It takes the right to operate, and a confirmation, to stop the program.
    const looker = await newPage(browser, tokens.ben);
    await looker.goto(page.url());
    await looker.locator("button:disabled", { hasText: "Stop" }).waitFor();
    await looker.close();
    await button("Stop").click();
    await button("Back", "dialog").click();
    await renderFrames(home, 0);

    await operate("Stop", { reason: "wrong scene" });
    const [code] = await exited;
    assert.ok(code > 0);
    await seeState("stopped");
    await see(".facts", `Exit code${code}`);
    await see(".events li", "stopped", "wrong scene");
    await seeNo("main button", "Stop");
    await open("audit");
    await see("tr", "/stop", "anna", "wrong scene");
  });

  const row = (name) =>
    page
      .locator(".node")
      .filter({ has: page.getByText(name, { exact: true }) })
      .first();
  const enter = async (hint, text) => {
    await page.getByLabel(hint).fill(text);
    await page.keyboard.press("Enter");
  };

  scenario("a state is browsed, mended by the lines that it offers, and dropped", async () => {
    const name = "-<img>s/t?%2F '$(exit)";
    const product = "<img src=x>&amp;\u202e `exit` \\'\"]";
    const first = await cluster.startCopy("shop-1", name);
    const second = await cluster.startCopy("shop-2", name);
    await first("sign-up 60");
    await second("sign-up 60");
    await second(`restock ${product}`);

    await open("programs");
    await find("tbody a", name).click();
    await see(".facts", "Copies2", "Durableyes");
    await see("tr", "shop-2", hostname(), "PID", "serving");
    await see("tr", "main.server.mu", "sync.Mutex");
    await see(".sizes tr", "sessions", "KiB", "120");
    await see(".sizes tr", "passwordHash", "hidden");

    // The keyboard opens the map of users, and its pages have each user once.
    await row("users").focus();
    await page.keyboard.press("ArrowRight");
    const users = new Set();
    for (const text of ["Page 1: 50 of 120", "Page 2: 50 of 120", "Page 3: 20 of 120"]) {
      if (users.size > 0) await button("Next").click();
      const list = page.locator("ul[aria-label$=users] .name");
      await eventually(async () => (await list.count()) > 0 && !users.has(await list.first().textContent()));
      await see(".pages", text);
      (await list.allTextContents()).forEach((user) => users.add(user));
    }
    assert.equal(users.size, 120);
    await row("users").focus();
    for (const key of ["ArrowDown", "ArrowRight"]) await page.keyboard.press(key);
    await see(".node", /^passwordHash/, "hidden");

    // What is open stays so, at its page.
    await row("stock").click();
    await first("restock teapot");
    await button("Refresh").click();
    await see(".node", '["teapot"]11');
    await page.reload();
    await see(".pages", "Page 3");
    await see(".node", /^passwordHash/, "hidden");

    // A shell runs the offered lines, which change nothing as they are.
    const paste = (line) => {
      const env = { PATH: `${cluster.dir}:${process.env.PATH}`, DISTGEAR_TOKEN: tokens.anna };
      const { status, stderr } = spawnSync("sh", ["-c", line], { env, encoding: "utf8" });
      assert.equal(status, 0, `${line}: ${stderr}`);
    };
    const offered = (verb) => find(`[aria-label="Command to ${verb} it"] pre`, "<img src=x>").textContent();
    await find(".node", "<img src=x>&amp;\\u202e").click();
    paste(await offered("delete"));
    paste((await offered("set")).replace(" --dry-run", "").replace(/1$/, "7"));
    await button("Refresh").click();
    await see(".node", "<img", /\]7int$/);
    assert.equal(await page.locator("main img").count(), 0);
    paste((await offered("delete")).replace(" --dry-run", ""));
    await button("Refresh").click();
    await seeNo(".node", "<img");

    await enter("Search keys and values", "CARLA21@");
    await see(".progress", "complete", "1 found", "Hidden values are not searched");
    await find(".match", 'users["carla21"].email').click();
    await see("[aria-label=Value]", "carla21@example.com");
    await enter("Search keys and values", "example.com");
    await see(".progress", "incomplete", "100 found");
    await button("Continue").click();
    await see(".progress", /^complete/, "120 found");
    await enter("Search keys and values", "the-secret");
    await see(".tree", "No key or value has this text");
    await page.getByRole("searchbox").fill("");
    assert.ok(!(await page.content()).includes("the-secret-of"));

    await enter("Path, such as", "srv.stok");
    await see(".notice", 'no shared field "stok"');
    await enter("Path, such as", "srv.pending");
    await find(".node", "id: 1042").click();
    await see("[aria-label=Path]", "main.main.srv.pending[1]");

    await second("hang");
    await first("wait");
    await see(".held", "main.server.stockMu", "1 waiting");
    await see(".held tr", "shop-2", "holds", "takeInventory (main.go:");
    await see(".held tr", "shop-1", "waits", "restock (main.go:");
    await page.evaluate(axe.source);
    for (const [width, colorScheme] of [
      [1360, "dark"],
      [340, "light"],
    ]) {
      await page.setViewportSize({ width, height: 800 });
      await page.emulateMedia({ colorScheme });
      await see(`html[data-theme=${colorScheme}]`);
      await assertUsable(`a state in ${colorScheme}`);
    }

    await cluster.kill("shop-2");
    await see(".card", "Recent crashes", "shop-2", "lost");
    await seeNo(".held");
    await open("audit");
    await see("tr", "/set", "main.main.srv.stock[");
    await open("audit?of=reads");
    await see("tr", "/search", "anna");

    await open("objects?prefix=distgear.program");
    await find("tbody a", name).click();
    await button("Drop").click();
    await button("Drop", "dialog").click();
    await see("dialog", "Not done", "stop all its copies first");
    await button("Back", "dialog").click();

    await cluster.kill("shop-1");
    await see(".facts", "Copies0");
    await operate("Drop", { reason: "closed for good" });
    await see("h1", "Programs");
    assert.deepEqual(await cluster.api("states"), { states: [] });
    await open("audit");
    await see("tr", "/drop", "anna", "closed for good");
  });

  scenario(
    "a hub that has only a copy opens on its state",
    async () => {
      const gateway = await cluster.startLoneCopy("notes");
      await page.goto(gateway);
      await see(".card", "States of copies", "notes");
      assert.doesNotMatch(await page.innerText("main"), /No runs|No programs/);

      await page.goto(`${gateway}/#/cluster`);
      await see(".card:has-text('Copies of servers') tr", "lone-copy", "notes", "serving");
      assert.doesNotMatch(await find(".facts", "Replicas").innerText(), /Copies/);
    },
    { token: "" },
  );

  scenario(
    "an observer sees shapes and notices, and is refused nothing",
    async () => {
      await (
        await cluster.startCopy("watched-1", "watched")
      )("sign-up 3");
      await cluster.api("events/seed", "watched");
      await cluster.api("events/deploy?id=watched", {});
      await cluster.submit("watched");

      const refused = [];
      await open("states/watched");
      await see(".notice", "Only the shape");
      page.on("response", (response) => response.status() === 403 && refused.push(response.url()));
      await find(".node", /^users/, "3 entries").click();
      await see("[aria-label=Path]", "main.main.srv.users");
      await see(".sizes", "[*].email", "rounded up");
      await see("tr", "watched-1", "serving");
      assert.doesNotMatch(await page.innerText("main"), /anna|teapot|distgear state/);
      assert.equal(await page.getByRole("searchbox").count(), 0);

      for (const [path, text] of Object.entries({
        "runs/watched": "needs the right look",
        "executors/thumbnails/tasks/watched": "needs the right look",
        "objects/map watched": "Values and messages need the right look",
        audit: "The records of the audit need the right look",
        runs: "watched",
        programs: "watched",
        "executors/thumbnails": "Tasks",
        schedules: "Next",
        locks: "Locks",
        objects: "map watched",
        cluster: "watched-1",
        doctor: "Doctor",
      })) {
        await open(path);
        await see("main", text);
        await seeNo("[aria-busy]");
        assert.doesNotMatch(await page.innerText("main"), /Refused|cannot show|undefined|NaN/, path);
      }
      assert.deepEqual(refused, []);

      await open("states/watched?path=srv.users[anna0]");
      await see(".notice.idle", "Not shown", "need the right look");
      await cluster.kill("watched-1");
    },
    { token: tokens.olga },
  );

  scenario(
    "a program of 64 processes with hostile names stays usable",
    async () => {
      const text = `<img src=x>\u202e${"long".repeat(40)}`;
      await page.route("**/v1/programs/crowd", (route) => route.fulfill({ json: crowdedRun(text) }));
      await open("programs/crowd");
      await see(".facts", "63 alive, 1 lost");
      await see(".chart:has(canvas)", "CPU", "31.50 cores");
      assert.equal(await page.locator(".dense tbody tr").count(), 12);
      assert.equal(await page.locator("main img").count(), 0);
      assert.ok(!(await page.textContent("body")).includes("\u202e"));
      await page.evaluate(axe.source);
      await assertUsable("64 processes");

      await page.getByLabel("Order").selectOption("traffic");
      await see(".dense tbody tr:first-child .number", /^64$/);
      await find(".dense tbody button").click();
      await see(".chart", "Sent", "64 KiB/s");
      await button("Show all 64 processes").click();
      await see(".dense tbody tr:nth-child(64)");
      await page.getByRole("searchbox").fill("LOST");
      await see(".dense tbody tr:only-child .number", /^40$/);
    },
    { viewport: { width: 340, height: 800 }, colorScheme: "dark" },
  );

  scenario("users' text stays text", async () => {
    const text = `<img src=x onerror=alert(1)></pre>&amp;'?#%2F 日本`;
    const id = encodeURIComponent(text);
    const run = `<img>&amp;'?%2F`; // an ID has no blanks or slashes
    await cluster.api(`events/fan-out?id=${encodeURIComponent(run)}`, [text, "__proto__", "constructor"]);
    await cluster.api("events/seed", text);
    await cluster.submit(run, { fail: text });

    await open("runs");
    await find("tbody a", run).click();
    await see("h1", run);
    await find(".vertex", text).click();
    for (const where of ["h2", ".timeline", ".columns pre"]) await see(where, text);
    await see(".details .failure", text, "worker/main.go");

    assert.equal(await page.locator("main img").count(), 0);

    for (const [path, heading, cell] of [
      [`objects/map ${id}`, `map ${text}`, text],
      [`objects/queue ${id}`, `queue ${text}`, text],
      ["schedules", "Schedules", "<img"],
      [`executors/thumbnails/tasks/${encodeURIComponent(run)}`, run, text],
    ]) {
      await open(path);
      await see("h1", heading);
      await see("td", cell);
      assert.equal(await page.locator("main img").count(), 0);
    }
  });

  scenario("users' text cannot turn the page's text around, or break its words", async () => {
    const text = "invoice\u202efdp.exe";
    const shown = "invoice\\u202efdp.exe";
    await cluster.api(`events/fan-out?id=${encodeURIComponent(text)}`, [text]);
    await cluster.api("events/seed", text);
    await cluster.api("events/seed", "long".repeat(25));
    await cluster.submit("turned", { fail: text });

    for (const path of [`runs/${text}`, `objects/map ${text}`, "executors/thumbnails/tasks/turned", "objects"]) {
      await open(path);
      await see("main :is(td, pre)", shown);
      assert.ok(!((await page.textContent("body")) + (await page.title())).includes("\u202e"), path);
    }

    await page.setViewportSize({ width: 760, height: 860 });
    await see("td", "long".repeat(25));
    const lines = await page.$$eval("td[data-label=Kind]", (cells) =>
      cells.map((cell) => {
        const range = new Range();
        range.selectNodeContents(cell);
        return range.getClientRects().length;
      }),
    );
    assert.deepEqual(new Set(lines), new Set([1]));
  });

  scenario("a large plan and wrong addresses are shown", async () => {
    await cluster.api(
      "events/fan-out?id=large",
      Array.from({ length: 1000 }, (_, i) => `part ${i}`),
    );
    await open("runs/large");
    await page.locator(".tiles button").last().click();
    await see(".details", "part 999");

    for (const path of ["runs/100%", "programs/none", "objects/none", "executors/none"]) {
      await open(path);
      await see("main", path.split("/")[1], "Not found");
    }
  });

  scenario("runs are found by a label, and repaired together", async () => {
    const label = "customer=Ann & <b>Bob</b>, Ltd = 1";
    for (const id of ["labelled-1", "labelled-2"])
      await cluster.api(`events/refund?async&id=${id}&label=${encodeURIComponent(label)}`, {});
    await cluster.raise("refund", "labelled-not");

    await open("runs/labelled-1");
    await find(".facts a", label).click();
    await see("tbody tr", "labelled-2");
    await seeNo("tbody tr", "labelled-not");

    await button("Repair…").click();
    await page.selectOption("[name=action]", "Terminate, undoing nothing");
    await page.fill("[name=reason]", "a duplicate");
    await button("Dry run").click();
    await button("Apply to 2 runs").click();
    await see("[role=status]", "2 match; 2 done");
    await see("tbody tr", "labelled-2", "a duplicate");

    await open("runs/labelled-1");
    await button("Retry run").click();
    await button("Retry run", "dialog").click();
    await see("dialog", "it was terminated");
  });

  const counted = (group, n) => see(".counts button", new RegExp(`^${group} ${n}$`));

  scenario("runs are counted when the page opens, and paged", async () => {
    await open("runs");
    await counted("All", "\\d+");
    const { states } = await cluster.api("run-counts");

    const ids = Array.from({ length: 60 }, (_, i) => `paged-${i}`);
    await Promise.all(ids.map((id) => cluster.api(`events/refund?async&id=${id}&label=batch=paged`, {})));
    await cluster.api("repairs/cancel?label=batch=paged", { reason: "counted" });
    await eventually(async () => (await cluster.api("runs?label=batch=paged&state=cancelled")).runs.length === 60);

    await page.reload();
    await counted("Cancelled", states.cancelled + 60);
    await find(".counts button", "Cancelled").click();
    await enter("Add a label", "batch=paged");
    await see(".counts", "The counts are of all runs");

    const listed = [];
    for (const rows of [50, 10]) {
      if (listed.length > 0) await button("Next").click();
      await see(`tbody tr:nth-child(${rows}):last-child`, "batch=paged");
      listed.push(...(await page.locator("td[data-label=Run] > a").allTextContents()));
    }
    assert.deepEqual(listed.toSorted(), ids.toSorted());
  });

  scenario("a run is started, and its downloaded journal is replayed", async () => {
    await open("runs");
    await button("Start run").click();
    await page.fill("dialog [name=event]", "deplyo");
    await button("Start run", "dialog").click();
    await see("dialog .notice", "Not done", "deplyo");
    await page.fill("dialog [name=event]", "deploy");
    await page.fill("dialog [name=input]", '{"canary": {"fial": "x"}}');
    await button("Start run", "dialog").click();
    await see("dialog .notice", "Not done", "fial");
    await button("Back", "dialog").click();

    const input = '{"canary": {"fail": "unhealthy"}}';
    await operate("Start run", { event: " deploy ", input, id: "by-hand&1", key: "a b", label: "who=R&D" });
    await see("h1", "by-hand&1");
    await seeState("rolled back");
    await see(".facts", "who=R&D", "a b");

    const [download] = await Promise.all([page.waitForEvent("download"), button("Download").click()]);
    assert.equal(download.suggestedFilename(), "by-hand&1.json");
    const replay = (file) => spawnSync(join(cluster.dir, "worker"), ["-replay", file], { env: {}, encoding: "utf8" });
    const { status, stdout, stderr } = replay(await download.path());
    assert.equal(status, 0, stderr);
    assert.match(stdout, /by-hand&1 can be resumed after:.*canary failed.*closed failed/s);
  });

  scenario("a map's keys are searched, and objects and the audit are paged", async () => {
    await cluster.api("events/seed", "searched");
    await open("objects/map searched");
    await page.getByLabel("Key contains").fill("KEY-5");
    await see("[role=status]", "11 found in all 60 keys");
    await see("tr", "key-59");
    await page.getByLabel("Key contains").fill("searched");
    await see(".empty", "No key contains this text");

    for (let i = 0; i < 103; i++) await cluster.api(`spaces/paged-${1000 + i}/entries`, { i });
    await open("objects?prefix=paged-");
    await button("Next").click();
    await see("tbody tr:nth-child(3):last-child", "paged-1102");

    for (let i = 0; i < 101; i++) await cluster.api("executors/thumbnails/resume", {});
    await open("audit");
    await see("tbody tr:nth-child(100)");
    const [first] = await Promise.all([page.waitForResponse(/before=/), button("Next").click()]);
    const { records } = await cluster.api("audit?limit=101");
    assert.equal((await first.json()).records[0].number, records[100].number);
  });

  /** Has the open form repair what matches, after a dry run. */
  async function repair(action, confirmation, outcome) {
    if (action) await page.selectOption("[name=action]", action);
    await page.fill(".repair [name=reason]", `${action} in a test`);
    await button("Dry run").click();
    await button(confirmation).click();
    await see(".repair [role=status]", new RegExp(`^${outcome}`));
  }

  /** Like operate, for an operation that begins with a dry run. */
  async function operateAfterDryRun(verb, fields, found) {
    await button(verb).click();
    for (const [name, value] of Object.entries(fields)) await page.fill(`dialog [name=${name}]`, value);
    assert.ok(await button(verb, "dialog").isDisabled());
    await button("Dry run", "dialog").click();
    await see("dialog .notice", "Dry run", found);
    await button(verb, "dialog").click();
    await seeNo("dialog");
  }

  scenario("tasks are counted, and cancelled, retried and deleted by filter", async () => {
    for (const id of ["a-1", "a-2", "a-3", "b-1"])
      await cluster.api(`executors/idle/tasks?async&id=${id}`, { action: "apply", input: {}, durable: true });
    await open("executors/idle?prefix=a-");
    await counted("Ready", 4);

    await button("Repair…").click();
    await repair("Cancel", "Apply to 3 tasks", "3 match; 3 done");
    await counted("Cancelled", 3);

    // A dry run counts only for its own filter, and Enter never confirms.
    await page.selectOption("[name=action]", "Retry");
    await page.press(".repair [name=reason]", "Enter");
    await see("button", "Apply to 3 tasks");
    await Promise.all([page.waitForResponse(/repairs/), page.press(".repair [name=reason]", "Enter")]);
    await see("[role=status]", "Dry run: 3 match");
    await page.getByRole("searchbox").fill("a-1");
    await seeNo("button", "Apply to");
    await repair("Retry", "Apply to 1 task", "1 match; 1 done");
    await counted("Ready", 2);

    // A change of the filter stops a repair, and the page says so.
    await page.selectOption("[name=action]", "Cancel");
    await button("Dry run").click();
    await see("button", "Apply to 1 task");
    await page.route("**/repairs/cancel*", () => {}); // it never arrives
    await button("Apply to 1 task").click();
    await page.getByRole("searchbox").fill("a-");
    await see(".toast", "Stopped before its end: Cancel");
    await page.unrouteAll();

    await open("executors/idle/tasks/a-2");
    await operateAfterDryRun("Delete task", { reason: "asked for" }, "can be deleted");
    await counted("All", 3);
    await button("Repair…").click();
    await repair("Delete ended tasks", "Apply to 1 task", "\\d match; 1 done");
    await counted("All", 2);
    await repair("Cancel", "Apply to 2 tasks", "2 match; 2 done");
  });

  scenario("ended runs are deleted, and a queue is purged", async () => {
    for (const id of ["gone-1", "gone-2", "gone-3"]) await cluster.api(`events/deploy?id=${id}&label=user=gone`, {});
    await cluster.api("events/refund?async&id=gone-open&label=user=gone", {});

    // As a path, this name would lead to the route that deletes runs.
    await open("executors/..");
    await see(".notice", "cannot address");

    await open("runs/gone-1");
    await operateAfterDryRun("Delete run", { reason: "asked for" }, "can be deleted");
    await see("h1", "Runs");
    await open("runs?label=user=gone");
    await button("Repair…").click();
    await repair("Delete ended runs", "Apply to 2 runs", "\\d match; 2 done");
    await see("tbody tr:only-child:has([data-label=Event])", "gone-open");
    await open("runs/gone-1");
    await see(".notice", "Not found");

    await cluster.api("events/seed", "purged");
    await open("objects/queue purged");
    await see("td", "purged");
    await button("Purge…").click();
    await repair("", "Apply to 1 item", "1 match; 1 done");
    await seeNo("td", "purged");
    await open("audit");
    await see("tr", "/purge", "anna", "in a test");
  });

  scenario("an event, an action and a key are paused and resumed", async () => {
    const key = "<img src=x> & co";
    await open("runs");
    await operateAfterDryRun("Pause work", { event: "deploy", reason: "bad release" }, "hold back now");
    await cluster.raise("deploy", "held-back");
    await see("tr", "event deploy", "bad release", "anna");
    await find("tr", "held-back", "Paused: event deploy").getByRole("link", { name: "held-back" }).click();
    await see(".notice", "Held back by the pause of event deploy");
    await find("a", "Show pauses").click();
    await operateAfterDryRun("Resume", {}, "holds back now");
    await see("tr", "held-back", "ok");

    await cluster.api("executors/distgear:events/pause", { reason: "restored" });
    await see(".notice", "All durable runs are paused", "restored");
    await operate("Resume");
    await seeNo(".notice", "All durable runs are paused");

    await open("executors");
    await operateAfterDryRun("Pause work", { action: "apply", reason: "outage" }, "hold back now");
    await cluster.submit("held-task");
    await see("tr:has([data-label=Waiting]:text-is('1'))", "action apply");
    await operateAfterDryRun("Resume", {}, "holds back now: 1");
    await seeNo(".card", "Pauses");

    // A key that nothing has is probably a typo. An edit discards the dry run.
    await button("Pause work").click();
    await page.fill("dialog [name=key]", key);
    await page.fill("dialog [name=reason]", "abuse");
    await button("Dry run", "dialog").click();
    await see("dialog .notice", "Not done");
    await page.check("dialog [name=force]");
    await button("Dry run", "dialog").click();
    await see("dialog .notice", "hold back now: 0");
    await page.fill("dialog [name=reason]", "spam");
    await see("dialog button:disabled", "Pause work");
    await button("Dry run", "dialog").click();
    await button("Pause work", "dialog").click();
    await see("tr", `key ${key}`, "spam");
    await page.evaluate(axe.source);
    await assertUsable("pauses");

    const looker = await newPage(browser, tokens.ben);
    for (const [path, verbs] of Object.entries({
      runs: ["Start run", "Pause work", "Resume"],
      "runs/held-back": ["Delete run"],
      "executors/thumbnails": ["Repair…"],
    })) {
      await looker.goto(`http://${cluster.hubs[0].http}/#/${path}`);
      for (const hasText of verbs) await looker.locator("button:disabled", { hasText }).waitFor();
    }
    await looker.close();
    await operateAfterDryRun("Resume", {}, "holds back now: 0");
  });

  scenario("failures are shown on a page that opens after them", async () => {
    await cluster.api("executors/thumbnails/tasks?id=corrupt", {
      action: "apply",
      input: { fail: "not a JPEG" },
      durable: true,
    });
    const { tasks } = await cluster.api("executors/thumbnails/tasks?state=failed");
    await open("doctor");
    await find(".notice", "failed permanently").getByRole("link", { name: "Show the tasks" }).click();
    await see(".counts [aria-pressed=true]", `Failed ${tasks.length}`);
    await see("td[data-label=Failed]", new RegExp(`^${tasks.length}$`));
    await see("tr", "corrupt", "not a JPEG");
  });

  scenario("a status, a round, progress and the wait for a limit are shown, as text", async () => {
    const text = "<img src=x onerror=alert(1)>";
    const raise = (id, file) => cluster.api(`events/import?async&id=${id}&key=${encodeURIComponent(text)}`, file);

    await raise("loading", "");
    await open("runs/loading?step=1.1");
    await see(".facts div", "Key", text);
    await operate("Send signal", { value: JSON.stringify(text) });
    await see(".facts div", /^Round1$/);
    await see(".facts div", "Status", `file: ${text}`);
    await see(".details .facts div", "Progress", text);
    assert.equal(await page.locator("main img").count(), 0);

    await raise("limited", "second");
    await open("runs/limited");
    await see(".facts div", "Waits for", "the KeyRate of load");
    await see(".vertex", "load", "waiting");
    await open("runs");
    await see("tbody tr", "limited", "Waits for the Limits of load");
    await open("executors");
    const limits = find("tbody tr", "action load", "1/h");
    await limits.locator("[data-label=Waiting]", { hasText: /^1$/ }).waitFor();

    for (const id of ["limited", "loading"]) await cluster.api(`runs/${id}/terminate`, { reason: "seen" });
  });

  scenario("a debounced run has the last input, and its long labels take a line each", async () => {
    const labels = [..."abcdef"].map((name) => `&label=${name}=${"long".repeat(50)}`).join("");
    const raise = (file) => cluster.api(`events/import?async&debounce=page&quiet=1h${labels}`, file);
    const { run } = await raise("first");
    await raise("last");

    await open(`runs/${run}`);
    await see(".columns pre", "last");
    await see(".facts div", "Continues", /in \d+ (min|h)/);

    await open("runs");
    const row = find("tbody tr", run);
    await row.getByRole("button", { name: "2 more" }).click();
    const { height } = await row.locator("a", { hasText: "f=long" }).boundingBox();
    assert.ok(height < 30, `a label is ${height} px high`);

    await cluster.api(`runs/${run}/terminate`, { reason: "seen" });
  });

  scenario(
    "a gateway without the key says what it cannot show or send",
    async () => {
      await page.goto(`${await cluster.startSealedRun("sealed")}/#/runs/sealed`);
      await see(".notice", /Encrypted with the key \w{8}, which this gateway lacks/);
      await see(".facts div", "Status", "sealed with the key");
      assert.ok(!(await page.textContent("main")).includes("secret"));

      await button("Signal").click();
      await page.fill("dialog [name=name]", "file");
      await page.fill("dialog [name=value]", "1");
      await button("Signal", "dialog").click();
      await see("dialog .notice", "key");

      await cluster.kill("sealing");
      await cluster.kill("keyless");
    },
    { token: "" },
  );

  scenario(
    "the keyboard is enough",
    async () => {
      async function activate(text) {
        await see("main :is(a, button)", text);
        for (let tabs = 0; (await page.evaluate(() => document.activeElement.textContent)) !== text; tabs++) {
          assert.ok(tabs < 30, `Tab does not reach ${text}`);
          await page.keyboard.press("Tab");
        }
        await page.keyboard.press("Enter");
      }

      await cluster.raise("refund", "by-keys");
      await open("doctor");
      await see("h1", "Sign in");
      await page.keyboard.type(`${tokens.anna}\n`);
      await see("h1", "Doctor");
      await page.keyboard.type("gr");
      await see("h1", "Runs");
      await page.keyboard.type("/BY-KEYS");
      await see("tbody tr:only-child", "by-keys");
      await activate("by-keys");

      await activate("Approve");
      await see("dialog");
      await page.keyboard.press("Escape");
      await seeNo("dialog");
      await page.keyboard.press("Enter"); // the focus has returned
      await see("dialog");
      await page.keyboard.type("granted\n");
      await see(".notice", "signal paid");
    },
    { token: "" },
  );

  scenario(
    "a user who may only look cannot operate",
    async () => {
      await cluster.raise("refund", "seen");
      await open("runs/seen");
      await page.getByLabel("Token").fill("wrong €");
      await button("Sign in").click();
      await see(".notice", "does not know this token");

      await page.getByLabel("Token").fill(` ${tokens.ben} `);
      await button("Sign in").click();
      await see("button:disabled", "Approve");
      await page.reload();
      await see("button:disabled", "Terminate");
      await button("Sign out", ".sidebar").click();
      await see("h1", "Sign in");
    },
    { token: "" },
  );

  for (const [width, colorScheme] of [
    [340, "dark"],
    [1600, "light"],
  ]) {
    scenario(
      `pages fit ${width} px and are accessible in ${colorScheme}`,
      async () => {
        const id = "long".repeat(20);
        await cluster.api(`events/deploy?id=${id}`, { canary: { fail: id } });
        await open("");
        await page.evaluate(axe.source);

        for (const path of [
          "runs",
          `runs/${id}?step=1.4`,
          "programs",
          "executors/thumbnails",
          "schedules",
          "locks",
          "objects",
          "cluster",
          "doctor",
          "audit",
        ]) {
          await open(path);
          await see("nav [aria-current]", path.split("/")[0]);
          await see("main :is(.card, .notice)");
          await seeNo("[aria-busy]");
          await assertUsable(path);
        }
      },
      { viewport: { width, height: 800 }, colorScheme },
    );
  }

  scenario(
    "an empty hub without a token needs no sign-in",
    async () => {
      const gateway = await cluster.startOpenHub();
      const pages = {
        runs: "No runs yet",
        programs: "No programs",
        executors: "No executors",
        schedules: "No schedules",
        locks: "No lock",
        objects: "No shared objects",
        cluster: "writer",
        doctor: "All is well",
        audit: "No operation",
      };
      for (const [path, text] of Object.entries(pages)) {
        await page.goto(`${gateway}/#/${path}`);
        await see("main", text);
      }

      await page.goto(`${gateway}/#/runs?state=stuck+or+parked`);
      await see("main", "No run matches");

      await fetch(`${gateway}/v1/executors/jobs/tasks?async&id=t`, {
        method: "POST",
        body: '{"action": "a", "durable": true}',
      });
      await page.goto(`${gateway}/#/executors/jobs/tasks/t`);
      await operate("Cancel task");
      await seeState("cancelled");
    },
    { token: "" },
  );

  scenario("it works behind a proxy that removes a prefix and decodes slashes", async (t) => {
    const proxy = createServer((from, to) => {
      if (!from.url.startsWith("/ops/")) return to.writeHead(404).end();
      const path = from.url.slice("/ops".length).replace(/^[^?]*/, (path) => path.replaceAll("%2F", "/")); // as nginx does
      const forward = request(`http://${cluster.hubs[0].http}${path}`, { headers: from.headers }, (answer) =>
        answer.pipe(to.writeHead(answer.statusCode, answer.headers)),
      );
      forward.on("error", () => to.destroy()).end();
      to.on("close", () => forward.destroy());
    }).listen(0, "127.0.0.1");
    t.after(() => proxy.close());
    await once(proxy, "listening");
    const base = `http://127.0.0.1:${proxy.address().port}/ops/`;

    await page.goto(`${base}#/cluster`);
    await see(".card", "Joins and losses", "worker-1");

    await cluster.api("events/seed", "in a/b");
    await page.goto(`${base}#/objects/${encodeURIComponent("map in a/b")}`);
    await see("td", "a/b");
  });

  test("distgear console starts the browser", async () => {
    const BROWSER = join(cluster.dir, "browser");
    writeFileSync(BROWSER, '#!/bin/sh\nprintf %s "$1" >"$0.opened"\n', { mode: 0o755 });
    const run = (address) =>
      spawnSync(join(cluster.dir, "distgear"), ["console", "--gateway", address], {
        env: { BROWSER },
        encoding: "utf8",
      });

    const { http, listen } = cluster.hubs[0];
    assert.match(run(listen).stderr, /no gateway responds/);
    assert.equal(run(http).stdout, `http://${http}/\n`);
    await eventually(
      () => existsSync(`${BROWSER}.opened`) && readFileSync(`${BROWSER}.opened`, "utf8") === `http://${http}/`,
    );
  });

  scenario("hubs are killed and the page goes on", async () => {
    await cluster.raise("refund", "survivor");
    const { ledger } = await cluster.api("doctor");
    const writer = cluster.hubs.find(({ name }) => name === ledger.writer);
    const own = cluster.hubs.find((hub) => hub !== writer);

    // The writer dies, and the page shows another one taking over.
    await open("cluster", own);
    await see(".hubs li", own.name, "standby");
    await cluster.kill(writer.name);
    await see(".hubs", "writer", "away");
    await see(".card:has-text('Joins and losses') tr", writer.name, "lost");
    await open("runs/survivor", own);
    await operate("Approve");
    await see(".notice", "signal paid");

    // The page's own hub dies. The page keeps what it knows, and continues without being reloaded.
    await cluster.startHub(writer);
    await cluster.kill(own.name);
    await see(".notice", "last known state");
    await see(".notice", "signal paid");
    await cluster.startHub(own);
    await seeNo(".notice", "last known state");
    await operate("Send signal", { value: "7" });
    await seeState("ok");
  });
});
