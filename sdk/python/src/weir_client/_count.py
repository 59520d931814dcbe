"""What a client knows of one limit for one key. docs/sdks.md has the rules. Times are monotonic seconds."""

import math
from dataclasses import dataclass

from ._verdict import LimitStatus

SLOT_SHARE = 0.01  # of a sliding limit; so many hits may share a slot, and come back with the latest of them
TOLD_SLOT_SHARE = 0.05  # the same for the hits of verdicts; it is larger, because all keys have those
JUST_TAKEN = 0.001  # seconds by which a sliding limit's reset may be less than its window if it has just taken hits
TOLERANCE = 1e-6  # hits; it absorbs the rounding of floats
BUCKETS = ("token_bucket", "leaky_bucket")
SLIDING = ("sliding_window", "sliding_log")


@dataclass(eq=False)
class Permit:
    """Places that the client holds in a concurrency limit."""

    places: float
    ttl: float
    expires: float
    counted: "Count"


class Count:
    __slots__ = ("algorithm", "limit", "window", "draining", "drained_at", "slots", "window_end", "denied_until",
                 "denied_cost", "told_at", "remaining", "stated", "permits")

    def __init__(self) -> None:
        self.algorithm, self.limit, self.window = "", 0, 0.0
        self.draining, self.drained_at = 0.0, 0.0  # hits that come back at the limit's rate
        self.slots: list[tuple[float, float]] = []  # ends, with the hits that come back at once then
        self.window_end = 0.0  # of one fixed window, from which the later ones follow
        self.denied_until, self.denied_cost = 0.0, 0.0  # a denial holds for requests that cost at least as much
        self.told_at, self.remaining = 0.0, 0  # of the last verdict; told_at is 0 without one
        self.stated = 0  # the limit that the policy had then, without the key's overrides
        self.permits: set[Permit] | None = None  # the client's own; it cannot know when those of others come back

    @property
    def rate(self) -> float:
        return self.limit / self.window if self.window else 0

    def learn(self, status: LimitStatus, cost: float, asked: float, now: float) -> None:
        """Takes over what a node said to a request of some cost, which was sent at asked."""
        may_be_older = asked < self.told_at
        if may_be_older and status.allowed and status.remaining >= self.remaining:
            return
        self.algorithm, self.limit, self.window = status.algorithm, status.limit, status.window
        self.told_at, self.remaining, self.drained_at = now, status.remaining, now
        earlier = self.slots
        self.draining, self.slots, self.window_end, self.denied_until = 0, [], 0, 0
        used = status.limit - status.remaining
        if self.algorithm == "fixed_window" and status.reset > 0:
            self.window_end, self.slots = now + status.reset, [(now + status.reset, used)]
        elif self.algorithm in BUCKETS:  # reset tells the part of a hit that has come back
            self.draining = min(used, max(status.reset * self.rate, used - 1))
        elif self.algorithm in SLIDING:
            self.slots = earlier
            self.learn_slots(status, cost, now)
        elif self.algorithm != "concurrency":
            self.draining = used
        # A denial of permits does not hold, since they may be released before its retry time.
        if not status.allowed and status.retry_after > 0 and self.algorithm != "concurrency":
            self.denied_until, self.denied_cost = now + status.retry_after, cost
            self.draining = min(self.draining, self.limit - cost + status.retry_after * self.rate)  # it fits then

    def learn_slots(self, status: LimitStatus, cost: float, now: float) -> None:
        """Makes the slots of a sliding limit hold the hits that a verdict has shown as used.

        A verdict tells only when the latest hit comes back. So the hits of earlier verdicts keep their ends, and all
        others get that one.
        """
        used, known = self.limit - self.remaining, self.used(now)
        added = max(used - known, 0)
        if status.allowed and status.reset >= self.window - JUST_TAKEN:
            added = max(added, min(cost, used))
        latest = now + (status.reset if 0 < status.reset < self.window else self.window)
        self.drop_oldest(known + added - used)
        if self.slots and self.slots[-1][0] > latest:
            self.slots = [(min(end, latest), hits) for end, hits in self.slots]
        if added > 0:
            self.add_slot(latest, added, TOLD_SLOT_SHARE)
        excess, retry = used + cost - self.limit, status.retry_after
        if not status.allowed and 0 < retry < self.time_to_free(excess, now):  # the request fits at its retry time
            self.drop_oldest(excess)
            self.slots.insert(0, (now + retry, excess))

    def drop_oldest(self, hits: float) -> None:
        while self.slots and hits > 0:
            end, ending = self.slots.pop(0)
            if ending > hits:
                self.slots.insert(0, (end, ending - hits))
            hits -= ending

    def add_slot(self, end: float, hits: float, share: float) -> None:
        """Adds hits of a sliding limit. They join the last slot if that stays within a share of the limit."""
        if self.slots and self.slots[-1][1] + hits <= self.limit * share:
            hits += self.slots.pop()[1]
        self.slots.append((end, hits))

    def renumber(self, algorithm: str, limit: int, window: float) -> None:
        """Takes the numbers of a limit. What was used stays used, but a denial by other numbers ends."""
        if limit != self.limit:
            self.denied_until = 0
        self.algorithm, self.limit, self.window = algorithm, limit, window

    def used(self, now: float) -> float:
        self.draining, self.drained_at = max(self.draining - (now - self.drained_at) * self.rate, 0), now
        while self.slots and self.slots[0][0] <= now:
            del self.slots[0]
        if self.permits:
            self.permits = {permit for permit in self.permits if permit.expires > now}
            return sum(permit.places for permit in self.permits)
        used = self.draining
        for _, hits in self.slots:
            used += hits
        return used

    def time_to_free(self, hits: float, now: float) -> float:
        """Returns the seconds until so many of the used hits have come back. It follows a call of used."""
        if self.permits and hits > TOLERANCE:
            return min(permit.expires for permit in self.permits) - now
        wait = 0.0
        for end, ending in self.slots:
            if hits <= min(self.draining, (end - now) * self.rate) + TOLERANCE:
                break
            wait, hits = end - now, hits - ending
        return max(wait, hits / self.rate) if hits > TOLERANCE and self.rate else wait

    def retry_after(self, cost: float, now: float) -> float:
        if cost > self.limit or self.limit == 0:
            return -1
        wait = self.time_to_free(self.used(now) + cost - self.limit, now)
        return max(wait, self.denied_until - now) if cost >= self.denied_cost else wait

    def take(self, hits: float, now: float) -> None:
        """Counts hits. Negative ones are given back, the latest first."""
        self.used(now)
        for i, (end, ending) in reversed(list(enumerate(self.slots))) if hits < 0 else ():
            back = min(-hits, ending)
            self.slots[i], hits = (end, ending - back), hits + back
        if not self.window:
            return
        if self.algorithm in BUCKETS or hits <= 0:
            self.draining = max(self.draining + hits, 0)
            return
        fixed, end = self.algorithm == "fixed_window", now + self.window
        if fixed and self.window_end:
            end = self.window_end + (math.floor((now - self.window_end) / self.window) + 1) * self.window
        if self.slots and fixed:
            self.slots[-1] = self.slots[-1][0], self.slots[-1][1] + hits
        else:
            self.add_slot(end, hits, SLOT_SHARE)

    def describe(self, status: LimitStatus, now: float) -> None:
        used = self.used(now)
        status.algorithm, status.limit, status.window = self.algorithm, self.limit, self.window
        status.remaining, status.reset = int(max(self.limit - used + TOLERANCE, 0)), self.time_to_free(used, now)
        if self.permits:
            status.reset = max(permit.expires for permit in self.permits) - now

    def pressure(self, now: float) -> float:
        """Returns the used share of the limit, and more than 1 while a denial holds."""
        return 2 if now < self.denied_until else min(self.used(now) / max(self.limit, 1), 1)
