// Reports limiters that do something else than their options say.

const FIRST_REQUESTS = 20;
const MAX_COUNTS = 10_000; // whose limiters are remembered

type Warn = (message: string) => void;

/** Reports a key or an attribute that has had no value in any of the first requests of a limiter. */
export class KeyWatch {
  private requests = 0;
  private readonly found = new Map<string, boolean>();

  constructor(private readonly warn: Warn) {}

  get watching(): boolean {
    return this.requests < FIRST_REQUESTS;
  }

  see(values: Readonly<Record<string, unknown>>, effect: string): void {
    if (!this.watching) return;
    this.requests++;
    for (const [name, value] of Object.entries(values)) {
      this.found.set(name, this.found.get(name) || (value ?? "") !== "");
    }
    const missing = [...this.found.keys()].filter((name) => !this.found.get(name));
    if (this.requests === FIRST_REQUESTS && (missing.length > 0 || this.found.size === 0)) {
      this.warn(`${missing.join(", ") || "attributes"} had no value in the first ${FIRST_REQUESTS} requests, ` +
        `so ${effect}: authenticate before the limiter runs`);
    }
  }
}

/** Reports two limiters of one client that share a count although neither has a name. */
export class CountWatch {
  private readonly owners = new Map<string, object>();

  constructor(private readonly warn: Warn) {}

  claim(route: string, rate: string, limiter: object): void {
    const count = `${rate} ${route}`;
    const owner = this.owners.get(count);
    if (!owner && this.owners.size < MAX_COUNTS) this.owners.set(count, limiter);
    if (owner && owner !== limiter) {
      this.warn(`several limiters share the count ${JSON.stringify(route.slice(0, 200))}: ` +
        "make each once, before requests are served, or give each a name");
    }
  }
}
