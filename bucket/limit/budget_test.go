package limit_test

import (
	"sync"
	"testing"

	"pgregory.net/rapid"

	"github.com/weir-io/weir/bucket/limit"
)

// Borrowers get their own bytes, and together half of what the lender's own users leave free.
func TestBorrowersGetHalfOfWhatIsFree(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		most := []int64{1000, 100, 30} // the lender, and two borrowers
		budgets, used := make([]*limit.Budget, len(most)), make([]int64, len(most))
		for i := range budgets {
			if budgets[i] = limit.NewBudget(most[i]); i > 0 {
				budgets[0].LendTo(budgets[i])
			}
		}
		lent := func() int64 { return max(used[1]-most[1], 0) + max(used[2]-most[2], 0) }
		t.Repeat(map[string]func(*rapid.T){
			"reserve": func(t *rapid.T) {
				i, n := rapid.IntRange(0, 2).Draw(t, "budget"), rapid.Int64Range(1, 300).Draw(t, "bytes")
				free := budgets[i].Free()
				used[i] += n
				fits := used[0]+lent() <= most[0]
				if i > 0 {
					fits = used[i] <= most[i] || 2*lent() <= most[0]-used[0]
				}
				if got := budgets[i].Reserve(n); got != fits || fits != (n <= free) {
					t.Fatalf("Reserve = %v with %d free, want %v for the bytes %v", got, free, fits, used)
				}
				if !fits {
					used[i] -= n
				}
			},
			"release": func(t *rapid.T) {
				i := rapid.IntRange(0, 2).Draw(t, "budget")
				n := rapid.Int64Range(0, used[i]).Draw(t, "bytes")
				budgets[i].Release(n)
				used[i] -= n
			},
			"": func(t *rapid.T) {
				if got, borrowed := budgets[0].Used(), budgets[1].Borrowed()+budgets[2].Borrowed(); got != used[0]+lent() || borrowed != lent() {
					t.Fatalf("the lender counts %d bytes and the borrowers %d of it, after %v", got, borrowed, used)
				}
			},
		})
	})
}

func TestParallelLoansAreRepaid(t *testing.T) {
	lender, borrower := limit.NewBudget(100), limit.NewBudget(10)
	lender.LendTo(borrower)
	var wg sync.WaitGroup
	for n := range int64(8) {
		wg.Go(func() {
			for range 5000 {
				if borrower.Reserve(3 * n) {
					borrower.Release(3 * n)
				}
			}
		})
	}
	wg.Wait()
	if lender.Used() != 0 || borrower.Free() != 60 {
		t.Errorf("the lender counts %d bytes, and the borrower has %d free; want 0 and 60", lender.Used(), borrower.Free())
	}
}
