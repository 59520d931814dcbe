package detect

// maxDistinct bounds each set of a tally.
const maxDistinct = 4096

// A tally counts the requests of one round that no alarm names.
type tally struct {
	requests, denied, logins, assets, wrong, failing float64
	clients, networks                                set[key]
	agents, paths                                    set[uint32]
}

type set[T comparable] map[T]struct{}

func (s *set[T]) add(v T) {
	if *s == nil {
		*s = set[T]{}
	}
	if len(*s) < maxDistinct {
		(*s)[v] = struct{}{}
	}
}

// add counts a hit. Its keys are its client, and then its network if it has one.
func (t *tally) add(h *hit, keys []key) {
	if h.named() {
		return
	}
	t.requests += h.weight
	t.denied += h.weightIf(h.denied)
	t.logins += h.weightIf(h.login)
	t.assets += h.weightIf(h.path.asset)
	t.wrong += h.weightIf(h.wrong())
	t.failing += h.weightIf(h.status >= 500)
	t.agents.add(h.agent.hash)
	t.paths.add(h.path.hash)
	if len(keys) > 0 {
		t.clients.add(keys[0])
	}
	if len(keys) > 1 && keys[1].isNetwork() {
		t.networks.add(keys[1])
	}
}

func (t *tally) figures() figures {
	all := max(t.requests, 1)
	return figures{
		requestRate: t.requests / Round.Seconds(), deniedShare: t.denied / all,
		clientCount: float64(len(t.clients)), networkCount: float64(len(t.networks)),
		agentCount: float64(len(t.agents)), pathCount: float64(len(t.paths)),
		loginRate: t.logins / Round.Seconds(), assetShare: t.assets / all, wrongShare: t.wrong / all,
		errorShare: t.failing / all,
	}
}
