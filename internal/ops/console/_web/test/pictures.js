// Takes the pictures in docs/pictures, from a real cluster. Arguments name the pictures to take; none means all.
import { setTimeout } from "node:timers/promises";
import { launch, newPage } from "./browser.js";
import { Cluster, renderFrames, tokens } from "./cluster.js";

const cluster = new Cluster();
const browser = await launch();

async function picture(name, path, colorScheme, height, prepare) {
  if (process.argv.length > 2 && !process.argv.includes(name)) return;

  const page = await newPage(browser, tokens.anna, { colorScheme, viewport: { width: 1360, height } });
  await page.goto(`http://${cluster.hubs[0].http}/#/${path}`);
  await prepare(page);
  await page.screenshot({ path: `../../../../docs/pictures/console-${name}.png` });
  await page.close();
}

async function submitInWaves() {
  const began = Date.now();
  for (let n = 1; Date.now() < began + 35_000; n++) {
    const perSecond = 36 + 26 * Math.sin((Date.now() - began) / 4000);
    await Promise.all([
      setTimeout(1000 / perSecond),
      cluster.submit(`photo-${n}`, Math.random() < 0.06 ? { fail: "not a JPEG" } : {}),
    ]);
  }
}

/** Raises runs that reach several states, and pauses their event. */
async function raiseAndPause(page) {
  const deploy = (n) => cluster.api(`events/deploy?id=deploy-v2.${n}`, n % 9 ? {} : { canary: { fail: "unhealthy" } });
  await Promise.all(Array.from({ length: 40 }, (_, i) => deploy(42 + i)));
  await deploy(90);
  await cluster.raise("refund", "refund-1042");

  await cluster.api("pauses", { event: "deploy", reason: "release freeze" });
  await cluster.raise("deploy", "deploy-v2.91");
  await page.reload();
  for (const text of ["release freeze", "Paused: event deploy"]) await page.waitForSelector(`text=${text}`);
}

/** Runs a program for a minute. Two members join late, and one is killed. */
async function renderWithJoinsAndLoss(page) {
  await cluster.buildProgram([]);
  const join = (name) => cluster.startProgram(name, { role: "member" });
  const home = cluster.startProgram("laptop", { role: "home", members: 2 }, ["-depth", "8000"]);
  const renderFor = async (seconds) => {
    for (const end = Date.now() + 1000 * seconds; Date.now() < end;) await renderFrames(home, 2);
  };

  ["lion", "tiger"].forEach(join);
  await renderFor(12);
  join("spot-1");
  await renderFor(14);
  join("spot-2");
  await renderFor(14);
  cluster.killWovenProcess("spot-1");
  await page.waitForSelector(".lifetimes [data-state=lost]");
  await renderFor(18);
}

/** Starts three copies, and selects an order in their state. */
async function browseState(page) {
  for (const name of ["web-1", "web-2", "web-3"]) await (await cluster.startCopy(name, "shop"))("sign-up 400");
  await page.reload();
  for (const name of [/^pending/, /^\[1\]/, /^people/]) await page.locator(".node", { hasText: name }).click();
  await page.waitForSelector("[aria-label=Value]");
}

try {
  await cluster.start();
  await picture("state", "states/shop", "light", 1240, browseState);
  await Promise.all(["web-1", "web-2", "web-3"].map((name) => cluster.kill(name)));

  await picture("program", "programs/render", "light", 1200, renderWithJoinsAndLoss);
  await cluster.kill("laptop");

  await cluster.raise("deploy", "deploy-v2.41", {
    migrate: { fail_undo: "table orders is locked" },
    "start us": { fail: "no capacity" },
  });
  await picture("run", "runs/deploy-v2.41", "light", 848, async (page) => {
    await page.waitForSelector(".notice.bad");
    await page.waitForSelector("text=undoing", { state: "detached" });
  });

  await picture("executor", "executors/thumbnails", "light", 800, submitInWaves);
  await picture("runs", "runs", "light", 720, raiseAndPause);

  const accounts = ["account/alice", "account/bob"];
  await cluster.raise("transfer", "transfer-118", [accounts, accounts.toReversed()]);
  await picture("deadlock", "locks", "dark", 720, (page) => page.waitForSelector("[aria-label=Deadlock]"));
} finally {
  await Promise.all([browser.close(), cluster.stop()]);
}
