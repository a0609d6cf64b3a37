package group

import (
	"crypto/rand"
	"testing"
	"time"
)

func TestErrOtherMemberID(t *testing.T) {
	f := func(sender, owner string, want error) {
		t.Helper()
		if got := errOtherMemberID("i", sender, owner); got != want {
			t.Errorf("sender %s, owner %s: got %v, want %v", sender, owner, got, want)
		}
	}
	at := func(ms int64) string { return "i-" + newID(rand.Reader, time.UnixMilli(1_800_000_000_000+ms)) }
	const ofKafka = "i-01000000-0000-4000-8000-000000000000"
	f(at(0), at(1), ErrFencedInstanceID)
	f(at(0), at(0), ErrFencedInstanceID)
	f(at(1), at(0), ErrUnknownMemberID)
	f(at(1<<16), at(1)[2:], ErrUnknownMemberID)
	f(at(0), ofKafka, ErrFencedInstanceID)
	f(ofKafka, at(0), ErrFencedInstanceID)
	f("other"+at(1), at(0), ErrFencedInstanceID)
	f("", at(0), ErrFencedInstanceID)
}
