// Takes the pictures in docs/pictures, from a real cluster.
import { setTimeout } from "node:timers/promises";
import { launch, newPage } from "./browser.js";
import { Cluster, tokens } from "./cluster.js";

const cluster = new Cluster();
const browser = await launch();

async function picture(name, path, colorScheme, height, prepare) {
  const page = await newPage(browser, tokens.anna, { colorScheme, viewport: { width: 1360, height } });
  await page.goto(`http://${cluster.hubs[0].http}/#/${path}`);
  await prepare(page);
  await page.screenshot({ path: `../../../docs/pictures/console-${name}.png` });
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

try {
  await cluster.start();

  await cluster.raise("deploy", "deploy-v2.41", {
    migrate: { fail_undo: "table orders is locked" },
    "start us": { fail: "no capacity" },
  });
  await picture("run", "runs/deploy-v2.41", "light", 830, async (page) => {
    await page.waitForSelector(".notice.bad");
    await page.waitForSelector("text=undoing", { state: "detached" });
  });

  await picture("executor", "executors/thumbnails", "light", 720, submitInWaves);

  const accounts = ["account/alice", "account/bob"];
  await cluster.raise("transfer", "transfer-118", [accounts, accounts.toReversed()]);
  await picture("deadlock", "locks", "dark", 720, (page) => page.waitForSelector("[aria-label=Deadlock]"));
} finally {
  await Promise.all([browser.close(), cluster.stop()]);
}
