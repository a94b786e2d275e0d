import { execFileSync } from "node:child_process";
import { chromium } from "playwright-core";

/** Starts the Chromium that $CHROMIUM names, or the one on the PATH. It resolves no names. */
export function launch() {
  const executablePath = execFileSync("which", [process.env.CHROMIUM ?? "chromium"], { encoding: "utf8" }).trim();
  return chromium.launch({
    executablePath,
    args: [
      "--disable-gpu",
      "--disable-quic",
      "--no-proxy-server",
      "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
    ],
  });
}

/** Opens a page with an empty cache. With a token, it is signed in. */
export async function newPage(browser, token, options) {
  const page = await browser.newPage({ viewport: { width: 1360, height: 860 }, reducedMotion: "reduce", ...options });
  page.setDefaultTimeout(45_000);
  if (token)
    await page.addInitScript((value) => sessionStorage.setItem(`distgear.token:${location.pathname}`, value), token);
  return page;
}
