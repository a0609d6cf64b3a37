package web

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/security"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

// tryPassword returns the status of a request from one address. The correct password is "right".
func tryPassword(a *Attempts, user, password, forwarded string) int {
	r := httptest.NewRequest(http.MethodGet, "/", nil)
	r.SetBasicAuth(user, password)
	r.Header.Set("X-Forwarded-For", forwarded)
	ok, err := a.Verify(r, user, func() bool {
		time.Sleep(time.Millisecond)
		return password == "right"
	})
	switch {
	case err != nil:
		return 429
	case ok:
		return 200
	}
	return 401
}

func TestAttempts(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var a Attempts
		// f sends 200 requests at once, with their number in place of #, and counts those that have a status.
		f := func(user, password, forwarded string, status int, want int32) {
			t.Helper()
			var got atomic.Int32
			var all sync.WaitGroup
			for i := range 200 {
				fill := strings.NewReplacer("#", strconv.Itoa(i)).Replace
				all.Go(func() {
					if tryPassword(&a, fill(user), fill(password), fill(forwarded)) == status {
						got.Add(1)
					}
				})
			}
			all.Wait()
			if got.Load() != want {
				t.Errorf("%s:%s: got status %d %d times, want %d", user, password, status, got.Load(), want)
			}
		}
		f("user#", "right", "", 200, 200)

		// A stale password locks out nobody, not even its user.
		f("alice", "stale", "", 401, AttemptBurst)
		f("alice", "right", "", 200, 200)

		// Guesses lock out only their user, whose password then cannot be told from a wrong one.
		f("alice", "guess#", "", 401, AttemptBurst-1)
		f("alice", "right", "", 429, 200)
		f("bob", "right", "", 200, 200)
		time.Sleep(AttemptInterval)
		f("alice", "right", "", 200, 200)

		// Other names and forwarded addresses do not escape the limit.
		f("bob", "guess#", "198.51.100.#", 401, AttemptBurst*PeerFactor)
		f("stranger#", "guess", "", 401, AttemptBurst*PeerFactor)
		f("alice", "right", "", 200, 200)

		for i := range talliesMax {
			a.countLocked(1, tally{peer: netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)})})
		}
		if len(a.mu.repaid) > talliesMax {
			t.Errorf("got %d tallies", len(a.mu.repaid))
		}
		f("bob", "right", "", 429, 200)
	})
}

func TestTokenGuessesAreLimited(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		h := Access{Token: security.Hide("hush")}.handler(http.NotFoundHandler())
		f := func(header string, want int) {
			t.Helper()
			w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/metrics", nil)
			r.Header.Set("Authorization", header)
			h.ServeHTTP(w, r)
			if w.Code != want {
				t.Errorf("%q: got %d, want %d", header, w.Code, want)
			}
		}
		for i := range AttemptBurst {
			f("", 401)
			f("Bearer hush", 404)
			f(fmt.Sprint("Bearer ", i), 401)
		}
		f("Bearer hush", 429)
	})
}
