// A real node for the tests of an application.

import { spawn } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";

export interface ServeOptions {
  /** A file or folder of policies. */
  policies?: string;
  /** The weir binary, by default the one on PATH. */
  binary?: string;
  /** Further flags of `weir serve`. */
  args?: readonly string[];
}

export interface Server {
  /** The value for a client's option nodes. */
  url: string;
  stop(): Promise<void>;
}

/** Starts `weir serve` on free ports, and waits until it is ready. It ignores the WEIR_ variables of this process. */
export async function serve(options: ServeOptions | string = {}): Promise<Server> {
  const { policies, binary = "weir", args = [] }: ServeOptions =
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
    if (ready) return { url: `http://${ready[1]}`, stop };
    await sleep(10);
  }
  await stop();
  throw new Error(`${binary} serve did not become ready: ${output}`);
}
