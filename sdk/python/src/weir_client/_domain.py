"""The policies that a client knows of a domain: the rules of a node or a file, and what verdicts have described."""

from collections.abc import Hashable

from ._known import Ask, KnownPolicy, policy_id
from ._verdict import Json, Verdict

MAX_DESCRIBED = 256


class Domain:
    def __init__(self, name: str) -> None:
        self.name, self.client_attribute = name, ""  # that attribute names the caller whose tier a verdict shows
        self.rules: Json = {}  # it is empty until a node or a file has given them
        self.tag, self.fetched_at = 0, -1.0  # the tag is 0 unless it was a node
        self.by_id: dict[Hashable, KnownPolicy] = {}  # the rules
        self.by_name: dict[str, KnownPolicy] = {}  # those that enforce
        self.assumed: list[KnownPolicy] = []  # those that apply to a caller until a verdict shows otherwise
        self.described: dict[Hashable, KnownPolicy] = {}  # the one that was seen longest ago is the first
        self.dependencies: list[tuple[str, ...]] = []  # the attributes by which partial policies have applied
        self.accepted = False  # a node has given a verdict
        self.version: int | None = None  # of the last verdict that was not on a Limit

    def set_rules(self, rules: Json, tag: int) -> None:
        """Replaces the rules, and forgets the described policies, which may have been removed."""
        policies = [KnownPolicy(policy_id(self.name, one), one, rules) for one in rules.get("policies", ())]
        self.rules, self.tag, self.client_attribute = rules, tag, str(rules.get("client_attribute", ""))
        self.by_id = {policy.id: policy for policy in policies}
        self.by_name = {p.name: p for p in reversed(policies) if not p.shadow}  # the domain's own come before "*"
        self.assumed = [policy for policy in policies if policy.assume and not policy.shadow]
        self.described = {id: policy for id, policy in self.described.items() if policy.access}

    def policy(self, id: Hashable) -> KnownPolicy | None:
        """Returns the policy that applies in an outage. A rule takes precedence unless it is outdated."""
        described = self.described.get(id)
        return described if described and described.is_newer else self.by_id.get(id, described)

    def fitting(self, ask: Ask) -> list[KnownPolicy]:
        """Returns the policies that a request fits, whatever its tier and the time, in the order of their ranks."""
        known = *self.by_id.values(), *self.described.values()
        return sorted((p for p in known if p.fits(ask) and self.policy(p.id) is p), key=lambda p: p.rank_for(ask))

    def learn_policy(self, described: Json, verdict: Verdict, tag: int) -> KnownPolicy:
        """Returns the known policy of a description that has come with a tag, and adds or renews it if necessary."""
        id = policy_id(self.name, described)
        earlier = self.policy(id)
        policy = self.described.pop(id, None)
        if not policy or not policy.is_current(described, verdict):
            policy = KnownPolicy(id, described, verdict=verdict)
            policy.response = earlier.response if earlier else None
        if len(self.described) == MAX_DESCRIBED:
            del self.described[next(iter(self.described))]
        self.described[id] = policy
        policy.is_newer = (not tag or tag != self.tag) and not policy.partial  # of a partial one, any rule says more
        if not verdict and verdict.policy == policy.name:
            policy.response = dict(verdict.response) if verdict.response else None
        return policy
