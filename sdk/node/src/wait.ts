// Waiting for a turn, and pauses that all callers of someone else's API share.

import { REPEAT_TIME } from "./cluster.js";
import { BadRequest, Denied, Unavailable } from "./errors.js";
import { sleep } from "./node.js";
import { Json, Verdict } from "./verdict.js";

// These times are in milliseconds.
const LEAST_SLEEP = 10;
const LONGEST_POLL = 160; // between two attempts to get a permit, whose release no verdict can predict
const LONGEST_TURN = 600_000; // nodes book no further ahead
const LATEST_START = 250; // after its time, at which a turn is still used if a call had to be repeated
const LONGEST_PAUSE = 3_600_000;
const DEFAULT_PAUSE = 1000; // after a status 429 without a Retry-After that can be read

/** What a client does for one request that waits. */
export interface Steps {
  /** Makes a check, and throws if no node answers. */
  ask(flags: Json): Promise<Verdict>;
  /** Sleeps for the wait of an allowed request, and renews its permits from now on. */
  awaitTurn(verdict: Verdict): Promise<void>;
  isPaused(): Promise<boolean>;
  giveBack(verdict: Verdict): Promise<unknown>;
}

/** Returns the verdict that allows a request once its turn has come. */
export async function waitForTurn(steps: Steps, timeout: number, signal?: AbortSignal): Promise<Verdict> {
  if (typeof timeout !== "number" || !(timeout >= 0)) throw new BadRequest("give a time to wait from 0 milliseconds on");
  const deadline = performance.now() + timeout;
  let poll = LEAST_SLEEP;
  const maxWait = () => Math.min(Math.max(deadline - performance.now(), 0.001), LONGEST_TURN) / 1000;
  const book = () => steps.ask({ max_wait: maxWait() });
  let verdict: Verdict | undefined;
  for (;;) {
    verdict = await (verdict ? repeat(book, deadline, signal) : book());
    if (!verdict.allowed) {
      await sleep(timeToRetry(verdict, poll, deadline), signal);
      poll = Math.min(2 * poll, LONGEST_POLL);
    } else {
      await steps.awaitTurn(verdict);
      if (verdict.wait <= 0 || await isUsable(steps, verdict, deadline, signal)) return verdict;
    }
  }
}

/** Repeats a call of a wait that has had a verdict while no node answers, for up to REPEAT_TIME. */
async function repeat<T>(call: () => Promise<T>, deadline: number, signal?: AbortSignal): Promise<T> {
  const end = Math.min(performance.now() + REPEAT_TIME, deadline);
  for (let backoff = 50; ; backoff = Math.min(2 * backoff, 1000)) {
    const time = backoff * (0.5 + Math.random());
    try {
      return await call();
    } catch (error) {
      if (!(error instanceof Unavailable) || performance.now() + time > end) throw error;
    }
    await sleep(time, signal);
  }
}

/** Returns when a denied request is worth asking for again, or throws Denied if that is not before the deadline. */
function timeToRetry(verdict: Verdict, poll: number, deadline: number): number {
  const refusing = [verdict, ...verdict.others].filter((s) => !s.allowed && s.mode !== "shadow");
  const times = refusing.map((s) => (s.algorithm === "concurrency" ? poll * (1 + Math.random()) / 2 : 1000 * s.retryAfter));
  const time = Math.max(LEAST_SLEEP, ...times);
  const never = verdict.retryAfter < 0 || (verdict.reason === "blocked" && verdict.retryAfter === 0);
  if (never || performance.now() + time > deadline) throw new Denied(verdict);
  return time > LONGEST_TURN ? Math.min(time - LONGEST_TURN, 2 ** 31 - 1) : time; // by then the turn can be booked
}

/**
 * Gives a turn back and reports false if its key was paused, or its permit lost, while its caller slept. It also does so
 * if the turn has passed while no node answered, or all turns of an outage would begin together.
 */
async function isUsable(steps: Steps, verdict: Verdict, deadline: number, signal?: AbortSignal): Promise<boolean> {
  const turn = performance.now();
  let [usable, attempts] = [false, 0];
  const isPaused = () => {
    attempts++;
    return steps.isPaused();
  };
  try {
    const paused = await repeat(isPaused, deadline, signal);
    const missed = attempts > 1 && performance.now() - turn > LATEST_START;
    usable = !(paused || missed || verdict.lost?.aborted);
  } finally {
    if (!usable) await steps.giveBack(verdict);
  }
  return usable;
}

/** Returns for how many milliseconds a response of fetch, axios or node:http asks its callers to pause, or 0. */
export function pauseAfter(response: unknown): number {
  const { statusCode, status = statusCode, headers } = (response ?? {}) as Json;
  if (!(status >= 400)) return 0;
  const listed = () => Object.entries(headers ?? {}).find(([name]) => name.toLowerCase() === "retry-after")?.[1];
  const field = String((typeof headers?.get === "function" ? headers.get("retry-after") : listed()) ?? "");
  const date = field.endsWith("GMT") ? Date.parse(field) - Date.now() : NaN;
  const time = /^\d+(\.\d+)?$/.test(field) ? 1000 * Number(field) : date;
  if (Number.isNaN(time)) return status === 429 ? DEFAULT_PAUSE : 0;
  return Math.min(Math.max(time, 0), LONGEST_PAUSE);
}
