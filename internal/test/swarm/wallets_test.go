//go:build slow

package swarm

import (
	"fmt"
	"math/rand/v2"
)

const wallets = 4

func walletKey(number int) string { return fmt.Sprint("w", number) }

// fillWallets gives each wallet the credit of a day. The first ones run dry before the day's event, and the last ones
// during it, or not at all.
func (s *swarm) fillWallets() {
	for i := range wallets {
		amount := 200 << (2 * i)
		s.patch(walletKey(i), `"grants":{"daily-%s":{"limit":"wallet/credit","amount":%d}}`, s.today(), amount)
		s.credit[i] += amount
	}
	s.settle()
}

// spendCredit makes one random call of a wallet. It never settles for more than it has reserved, so only a fault can cause debt.
func (s *swarm) spendCredit(random *rand.Rand) {
	place, key, cost := random.IntN(len(usualNodes)), walletKey(random.IntN(wallets)), 1+random.IntN(100)
	switch random.IntN(4) {
	case 0:
		s.check(place, "plans", key, cost)
	case 1:
		s.reserve(place, "plans", key, 100).loseAnswer()
	default:
		s.reserve(place, "plans", key, 100).settle(cost)
	}
}

// drainWallet spends what the first wallet has left, until a request for one token is denied.
func (s *swarm) drainWallet() {
	for cost := s.credit[0]; cost > 0; {
		if allowed := s.check(s.anyNode().Place, "plans", walletKey(0), cost); !allowed {
			cost /= 2
		}
	}
}

// wrongWallets compares what each wallet has left with its grants and its use. Without a fault, none has used more than it
// was granted.
func (s *swarm) wrongWallets(e export) (wrong []error) {
	if !s.subscribed.Load() {
		return nil
	}
	for i, credit := range s.credit {
		if err := s.wrongLeft(e, walletKey(i), "", credit); err != nil {
			wrong = append(wrong, err)
		}
		if used := e.sum(walletKey(i), "", "9"); used > credit && !s.mayHaveDebt(walletKey(i)) {
			wrong = append(wrong, fmt.Errorf("%s has used %d of the %d that it was granted", walletKey(i), used, credit))
		}
	}
	return wrong
}

// mayHaveDebt reports whether a wallet has met a loss, or was used without its owner.
func (s *swarm) mayHaveDebt(key string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for a, b := range s.bookings {
		for _, d := range b.deals {
			if a.isDayOf(key, "", "9") && (d.troubled || s.suffered(a.period, lossy)) {
				return true
			}
		}
	}
	return false
}
