// Saves rules, so that a client that starts while no node responds has them.

import * as fs from "node:fs";
import { homedir } from "node:os";
import { dirname, isAbsolute, join, resolve } from "node:path";
import type { RulesSource } from "./domain.js";
import { messageOf } from "./errors.js";
import { bytesOf, newId } from "./request.js";
import { sha256 } from "./sha256.js";
import type { Json } from "./verdict.js";

const MAX_SIZE = 4 << 20; // bytes
const UNUSED_TIME = 30 * 86_400_000; // milliseconds after which a file in the default folder is removed

/** Those of the nodes of serve, whose clients have no default file. */
export const testUrls = new Set<string>();

function attempt<T>(work: () => T): T | undefined {
  try {
    return work();
  } catch {
    return undefined;
  }
}

/** Returns the path for this program, working directory and addresses, or "" if there is no place for it. */
function defaultPath(urls: string[]): string {
  const { env, platform, argv } = process;
  const cache = platform === "darwin" ? join(homedir(), "Library/Caches") :
    (platform === "win32" ? env.LOCALAPPDATA : env.XDG_CACHE_HOME) || join(homedir(), ".cache");
  const project = sha256(bytesOf(JSON.stringify([argv[1], process.cwd(), urls]))).slice(0, 24);
  return isAbsolute(cache) && !urls.some((url) => testUrls.has(url)) ? join(cache, "weir/rules", `${project}-{domain}.json`) : "";
}

export function rulesFiles(given: string | undefined, urls: string[], warn: (message: string) => void): RulesSource | undefined {
  const pattern = given === undefined ? attempt(() => defaultPath(urls)) : given && resolve(given);
  if (!pattern) return undefined;
  const name = (domain: string) => pattern.replaceAll("{domain}", encodeURIComponent(domain).replaceAll("*", "%2A"));

  function read(domain: string): Json | undefined {
    if (given === undefined && !fs.existsSync(name(domain))) return undefined;
    const stats = fs.statSync(name(domain));
    if (!stats.isFile() || stats.size > MAX_SIZE) throw new Error("it is no file of at most 4 MiB");
    const bytes = fs.readFileSync(name(domain)); // Windows PowerShell redirects output as UTF-16
    return JSON.parse(new TextDecoder(bytes[0] === 0xff ? "utf-16le" : "utf-8").decode(bytes));
  }

  /** Writes the rules if they have changed or their file is gone. Otherwise it marks the file as used. */
  function save(domain: string, rules: Json, changed: boolean): void {
    const [path, folder, staged] = [name(domain), dirname(name(domain)), `${name(domain)}.${newId()}`];
    if (!changed && fs.existsSync(path)) return attempt(() => fs.utimesSync(path, new Date(), new Date()));
    const earlier = attempt(() => read(domain))?.domain;
    if (earlier !== domain && given !== undefined && attempt(() => fs.statSync(path).size)) return; // it has something else
    try {
      fs.mkdirSync(folder, { recursive: true, mode: 0o700 });
      fs.writeFileSync(staged, JSON.stringify(rules), { mode: 0o600, flag: "wx" });
      fs.renameSync(staged, path);
      for (const other of given === undefined ? fs.readdirSync(folder).map((file) => join(folder, file)) : []) {
        attempt(() => Date.now() - fs.statSync(other).mtimeMs > UNUSED_TIME && fs.rmSync(other));
      }
    } catch (error) {
      attempt(() => fs.rmSync(staged));
      if (!changed || earlier) return; // a file that a read-only container has brought along is still of use
      warn("the rules are not saved, so a start during an outage will limit nothing: " +
        `give rulesFile on a writable volume: ${messageOf(error)}`);
    }
  }

  return { name: (domain) => `the file of rules ${name(domain)}`, read, save };
}
