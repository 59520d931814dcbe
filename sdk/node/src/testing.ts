// For the tests of an application: a real node, and a client that needs none.

import { spawn } from "node:child_process";
import { createRequire } from "node:module";
import { resolve as resolvePath } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { BaseClient } from "./client.js";
import { Link, Message, Node, Reply } from "./node.js";
import { testUrls } from "./rules-file.js";

class NoNode extends Node implements Link {
  async connect(): Promise<Link> {
    return this;
  }

  async exchange({ route, body }: Message): Promise<Reply> {
    const exempt = { allowed: true, reason: "exempt", paused: 0 };
    const answer = route.endsWith("/batch") ? { responses: JSON.parse(body).requests.map(() => exempt) } : exempt;
    return { status: 200, body: JSON.stringify(answer) };
  }
}

/** A client that allows everything without a node. Its verdicts have the reason "exempt". */
export class UnlimitedClient extends BaseClient {
  constructor() {
    super({ nodes: "http://localhost", domain: "test", noAnswer: "open" }, (url) => new NoNode(url, {}), false);
  }
}

export interface ServeOptions {
  /** A file or folder of policies. */
  policies?: string;
  /** The weir binary, by default that of an installed package weir-bin, or else the one on PATH. */
  binary?: string;
  /** Further flags of `weir serve`. */
  args?: readonly string[];
}

export interface Server {
  /** The value for a client's option nodes. Such a client saves no rules unless it names a file. */
  url: string;
  stop(): Promise<void>;
}

const binaryPackage = `weir-bin-${process.platform}-${process.arch}`;

function defaultBinary(): string {
  const file = process.platform === "win32" ? "weir.exe" : "weir";
  try {
    return createRequire(resolvePath("package.json")).resolve(`${binaryPackage}/bin/${file}`);
  } catch {
    return "weir";
  }
}

/** Starts `weir serve` on free ports, and waits until it is ready. It ignores the WEIR_ variables of this process. */
export async function serve(options: ServeOptions | string = {}): Promise<Server> {
  const { policies, binary = defaultBinary(), args = [] }: ServeOptions =
    typeof options === "string" ? { policies: options } : options;
  const ports = ["grpc", "http", "peer", "gossip"].map((name) => `--${name}-addr=127.0.0.1:0`);
  const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith("WEIR_")));
  const child = spawn(binary, ["serve", ...ports, ...(policies ? ["--policies", policies] : []), ...args], { env });
  let output = "";
  let running = true;
  const record = (text: unknown) => (output = (output + text).slice(-65536));
  const kill = () => child.kill("SIGKILL");
  child.stdout.on("data", record);
  child.stderr.on("data", record);
  const closed = new Promise((resolve) => child.on("error", record).on("close", resolve)).then(() => {
    running = false;
    process.off("exit", kill);
  });
  process.on("exit", kill);
  const stop = () => {
    kill();
    return closed;
  };
  const deadline = performance.now() + 60_000;
  while (running && performance.now() < deadline) {
    const ready = /, HTTP (\S+),.*^ready$/ms.exec(output);
    if (ready) testUrls.add(`http://${ready[1]}`);
    if (ready) return { url: `http://${ready[1]}`, stop };
    await sleep(10);
  }
  await stop();
  const advice = child.pid ? "" : `; install the package ${binaryPackage} of a release, or give the path as binary`;
  throw new Error(`${binary} serve did not become ready: ${output}${advice}`);
}
