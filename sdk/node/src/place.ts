import type { BaseClient } from "./client.js";

const FRAME = /^(?:\s+at (?:async )?(?:.*? \()?|[^@]*@)(?:file:\/\/)?(.+:\d+:\d+)\)?$/;

/** Returns the file, line and column of each frame of a stack. */
function frames({ stack = "" }: { stack?: string }): string[] {
  const lines = stack.replaceAll("\\", "/").split("\n");
  return lines.filter((line) => /^\s+at |@/.test(line)).map((line) => FRAME.exec(line)?.[1] ?? "");
}

/**
 * Names a limiter without a name after the code that has called maker. The name is the same in all processes and
 * folders. With depth 2, the next caller counts too, since the first may be a helper for many routes.
 */
export function ownName(
  client: BaseClient, options: { rate?: unknown; name?: string }, maker: (...args: never[]) => unknown, depth: number,
): string {
  if (!options.rate || options.name) return "";
  const here = new Error();
  const [own = "", , ...counted] = frames(here);
  // A minifier may inline functions, so frames are counted only in runtimes that cannot cut the stack at maker.
  Error.captureStackTrace?.(here, maker);
  const callers = "captureStackTrace" in Error ? frames(here) : counted;
  const folders = own.split("/").slice(0, -1);
  const place = callers.slice(0, depth).filter((frame, i) => i === 0 || !/^node:|\/node_modules\//.test(frame))
    .map((frame) => {
      const parts = frame.split("/");
      return parts.slice(parts.findIndex((part, i) => part !== folders[i])).join("/");
    }).join(" ");
  if (client.serving) return place; // each request may make another limiter, so these get no number
  const earlier = client.places.get(place) ?? 0;
  client.places.set(place, earlier + 1);
  return earlier ? `${place}#${earlier}` : place;
}
