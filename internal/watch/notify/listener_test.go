package notify

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
)

func TestRejectedNoticeHoldsUpNoOther(t *testing.T) {
	synctest.Test(t, testRejectedNoticeHoldsUpNoOther)
}

func testRejectedNoticeHoldsUpNoOther(t *testing.T) {
	var taken string
	n := start(t, "webhook", "https://hooks.example/", handled(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if strings.Contains(string(body), "key-2") {
			w.WriteHeader(http.StatusUnprocessableEntity)
			return
		}
		taken += string(body)
	}))
	var notices []Alert
	for _, key := range []string{"key-1", "key-2", "key-3", "key-4"} {
		notices = append(notices, alert("WeirQuotaUsed", key))
	}
	if done := n.Listeners()[0].Tell(t.Context(), notices); done != len(notices) {
		t.Errorf("it is done with %d of %d notices", done, len(notices))
	}
	for _, key := range []string{"key-1", "key-3", "key-4"} {
		if !strings.Contains(taken, key) {
			t.Errorf("the receiver has not got %s", key)
		}
	}
	if got := n.ListenerStatuses(); len(got) != 1 || !strings.Contains(got[0].Failure, "rejected") {
		t.Errorf("got %+v, want a status that tells of the rejection", got)
	}
}
