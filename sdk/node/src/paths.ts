import type { BaseClient } from "./client.js";
import { WeirError } from "./errors.js";
import type { Attributes } from "./request.js";
import { limitsOf, Verdict } from "./verdict.js";

const MAX_COMPARED = 64; // paths in a minute
const MAX_SPELLINGS = 1000;

const policiesOf = (verdict: Verdict) => limitsOf(verdict).map(({ policy }) => policy);

/** Finds policies that miss a route only because they write its path in another way. */
export class PathWatch {
  /** The spelling that policies have, by the folded path. */
  readonly spellings = new Map<string, string>();
  private readonly compared = new Set<string>();
  private until = 0;

  constructor(private readonly client: BaseClient) {}

  /** Compares in the background the checked path with the path as it was sent, and with that below a mount. */
  compare(attributes: Attributes, verdict: Verdict, sent: string, root: string): void {
    const checked = String(attributes.path);
    const inner = (checked.startsWith(`${root}/`) ? checked.slice(root.length) : checked).replace(/(?!^)\/$/, "");
    if (sent !== checked && this.due(sent)) {
      void this.missed({ ...attributes, path: sent }, verdict).then(([policy, keepsAll]) => {
        if (!policy) return;
        if (keepsAll && this.spellings.size < MAX_SPELLINGS) this.spellings.set(checked, sent);
        this.warn(`policy ${policy} was not applied, because paths are checked in lower case and without a final ` +
          "slash: write its path that way, or set exactPaths");
      });
    }
    if (inner !== checked && this.due(checked)) {
      void this.missed({ ...attributes, path: inner }, verdict).then(([policy]) => {
        if (!policy) return;
        const [matched, missed] = [inner, checked].map((path) => JSON.stringify(path.slice(0, 200)));
        this.warn(`policy ${policy} matches ${matched}, and was not applied to ${missed}: ` +
          "if both have one route, add that path to the policy");
      });
    }
  }

  private due(path: string): boolean {
    if (performance.now() >= this.until) {
      this.compared.clear();
      this.until = performance.now() + 60_000;
    }
    if (this.compared.has(path) || this.compared.size >= MAX_COMPARED) return false;
    this.compared.add(path);
    return true;
  }

  /** Returns a policy that applies to other attributes but is not in a verdict, and whether the verdict's all do. */
  private async missed(other: Attributes, verdict: Verdict): Promise<[string | undefined, boolean]> {
    const applied = policiesOf(verdict);
    const would = await this.client.lookUp(other).then(policiesOf, () => applied); // the checks report failures
    return [would.find((policy) => !applied.includes(policy)), applied.every((policy) => would.includes(policy))];
  }

  private warn(message: string): void {
    this.client.onError(new WeirError(message));
  }
}
