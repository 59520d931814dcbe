// What the client knows of a node, however it is reached.

export const TIMED_OUT = new Error("timed out");
export const LATE_TIME = 600_000; // milliseconds for which a late answer is awaited

/** The failure of a call that has certainly not reached its node. */
export class NotSent extends Error {}

export interface Reply {
  status: number;
  body: string;
}

/** One HTTP request to a node. */
export interface Message {
  route: string;
  body: string;
  key: string;
  /** The value of the header Weir-Rules. */
  tags?: string;
  deadline: number;
  /** It gets an answer that comes after the deadline. */
  late?: (reply: Reply) => void;
  /** Whether the process may end while it waits. */
  background?: boolean;
}

export interface Link {
  /** Rejects with TIMED_OUT at the deadline. */
  exchange(message: Message): Promise<Reply>;
}

export interface Credentials {
  /**
   * An API key or a token, or a function that returns it for each call. It is sent only over TLS or to loopback,
   * unless plaintextKey is set.
   */
  key?: string | (() => string | Promise<string>);
  plaintextKey?: boolean;
}

export function checkedKey(key: string): string {
  if (typeof key !== "string" || key.length > 16 << 10 || !/^[!-~]*$/.test(key.trim())) {
    throw new TypeError("weir: the key is not one word of ASCII");
  }
  return key.trim();
}

/** Calls a function after some milliseconds. In the background, the timer does not keep the process alive. */
export function after(time: number, run: () => void, background = false): ReturnType<typeof setTimeout> {
  const timer = setTimeout(run, Math.max(Math.ceil(time), 1));
  if (background) timer.unref?.();
  return timer;
}

export function sleep(time: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    const end = () => {
      clearTimeout(timer);
      signal?.removeEventListener("abort", end);
      if (signal?.aborted) reject(signal.reason);
      else resolve();
    };
    const timer = after(signal?.aborted ? 0 : time, end);
    signal?.addEventListener("abort", end);
  });
}

/** A node's address and health. Times are those of performance.now. */
export abstract class Node {
  pausedUntil = 0; // after it has refused a call for overload
  timeouts = 0; // in a row
  heard = 0; // when it last answered a call
  skippedUntil = 0;
  probedUntil = 0; // a probe renews it, so that it runs out if the runtime ends the probe
  readonly rank = Math.random(); // the client prefers the address of a name that has the lowest
  heldUntil = 0; // the client does not move here before
  hold = 0; // the length of that hold
  protected readonly parts: URL;

  constructor(readonly url: string, { key, plaintextKey }: Credentials) {
    if (!/^https?:\/\/[^/@?#]+\/?$/.test(url)) {
      throw new TypeError(`weir: "${url}" is not the URL of a node: write one as http://127.0.0.1:7072`);
    }
    this.parts = new URL(url);
    const safe = this.parts.protocol === "https:" || /^(localhost|\[::1\]|127(\.\d+){3})$/.test(this.parts.hostname);
    if ((typeof key === "string" ? key.trim() : key) && !safe && !plaintextKey) {
      throw new TypeError(`weir: a key is not sent to ${url} without TLS: use https://, or set plaintextKey`);
    }
  }

  /** If the URL has a name that the runtime can look up, this returns a node for each of its addresses. */
  lookUp?: () => Promise<Node[]>;

  abstract connect(deadline: number, background?: boolean): Promise<Link>;

  /** Rejects if the node cannot be reached, in case connect does not show that. */
  async reach(_deadline: number): Promise<void> {}

  /** Returns an idle connection, if there is one. */
  take(): Link | undefined {
    return undefined;
  }

  /** Closes the idle connections. */
  disconnect(): void {}
}
