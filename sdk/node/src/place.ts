import type { BaseClient } from "./client.js";

const FRAME = /^(?:\s+at (?:async )?(?:.*? \()?|[^@]*@)(?:file:\/\/)?(.+:\d+:\d+)\)?$/;

/** Returns the file, line and column of each frame of a stack. */
function frames({ stack = "" }: { stack?: string }): string[] {
  const lines = stack.replaceAll("\\", "/").split("\n");
  return lines.filter((line) => /^\s+at |@/.test(line)).map((line) => FRAME.exec(line)?.[1] ?? "");
}

/** Describes a limiter by the code that has made it. */
export interface Origin {
  /** Names the count of a limiter with a rate and without a name. It is the same in all processes and folders. */
  place: string;
  /** Tells the limiters of a request apart. A limiter that is made again for each call keeps its identity. */
  identity: string;
}

/**
 * Returns the origin of the limiter that maker is making. The first caller of maker may be a helper for many limiters,
 * so the identity includes the next caller too. With depth 2, the place also includes it.
 */
export function originOf(
  client: BaseClient, options: { rate?: unknown; name?: string; key?: unknown; attributes?: unknown },
  maker: (...args: never[]) => unknown, depth: number,
): Origin {
  const here = new Error();
  const [own = "", , ...counted] = frames(here);
  // A minifier may inline functions, so frames are counted only in runtimes that cannot cut the stack at maker.
  Error.captureStackTrace?.(here, maker);
  const callers = "captureStackTrace" in Error ? frames(here) : counted;
  const folders = own.split("/").slice(0, -1);
  const calls = callers.slice(0, 2).filter((frame, i) => i === 0 || !/^node:|\/node_modules\//.test(frame))
    .map((frame) => {
      const parts = frame.split("/");
      return parts.slice(parts.findIndex((part, i) => part !== folders[i])).join("/");
    });
  const { rate, name, key, attributes } = options;
  return {
    place: rate && !name ? numbered(client, calls.slice(0, depth).join(" ")) : "",
    identity: numbered(client, [calls, client.domain, name, rate, key, attributes].join("\n")),
  };
}

/** Adds a number to a place at which the client already has a limiter. */
function numbered(client: BaseClient, place: string): string {
  if (client.serving) return place; // each request may make another limiter, so these get no number
  const earlier = client.places.get(place) ?? 0;
  client.places.set(place, earlier + 1);
  return earlier ? `${place}#${earlier}` : place;
}
