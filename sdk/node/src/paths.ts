import type { BaseClient } from "./client.js";
import { WeirError } from "./errors.js";
import { withoutSlash } from "./normalise.js";
import type { Attributes } from "./request.js";
import { limitsOf, Verdict } from "./verdict.js";

const MAX_COMPARED = 64; // paths in a minute

const policiesOf = (verdict: Verdict) => limitsOf(verdict).map(({ policy }) => policy);
const quoted = (path: string) => JSON.stringify(path.slice(0, 200));

/** Warns of policies that miss a route only because they write its path in another way. */
export class PathWatch {
  private readonly compared = new Set<string>();
  /** The policies that were reported in this minute. The log has room for few messages. */
  private readonly reported = new Set<string>();
  private until = 0;

  constructor(private readonly client: BaseClient) {}

  /** Compares in the background the checked path with the path as it was sent, and with that below a mount. */
  compare(attributes: Attributes, verdict: Verdict, sent: string, root: string): void {
    const checked = String(attributes.path);
    const inner = root && checked.startsWith(`${root}/`) ? checked.slice(root.length) : checked;
    const others = [sent, inner, withoutSlash(inner), withoutSlash(checked)].filter((path) => path !== checked);
    const due = others.length > 0 && this.admits(`${attributes.method} ${sent}`);
    if (!due) return;
    for (const path of new Set(others)) {
      this.client.keepAlive(this.missed({ ...attributes, path }, verdict).then((policy) => {
        if (!policy || this.reported.has(policy)) return;
        this.reported.add(policy);
        this.client.onError(new WeirError(path === sent
          ? `policy ${policy} was not applied, because paths are checked in lower case and without a final slash: ` +
            "write its path that way, or set exactPaths"
          : `policy ${policy} matches ${quoted(path)}, and was not applied to ${quoted(checked)}: ` +
            "if both have one route, add that path to the policy"));
      }));
    }
  }

  /** Records a method and a path, and reports whether they may be compared in this minute. */
  private admits(request: string): boolean {
    if (performance.now() >= this.until) {
      this.compared.clear();
      this.reported.clear();
      this.until = performance.now() + 60_000;
    }
    if (this.compared.has(request) || this.compared.size >= MAX_COMPARED) return false;
    this.compared.add(request);
    return true;
  }

  /** Returns a policy that applies to other attributes, is not in a verdict, and was not reported. */
  private async missed(other: Attributes, verdict: Verdict): Promise<string | undefined> {
    const applied = policiesOf(verdict);
    const would = await this.client.lookUp(other).then(policiesOf, () => applied); // the checks report failures
    return would.find((policy) => !applied.includes(policy) && !this.reported.has(policy));
  }
}
