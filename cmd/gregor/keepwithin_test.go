package main

import (
	"testing"

	"github.com/gregor-kafka/gregor/internal/backup/archive"
)

func TestKeepWithinRejectsOnlyPlausibleMonths(t *testing.T) {
	for text, want := range map[string]bool{"6m": true, "120m": true, "121m": false, "1440m": false, "0h30m": false, "30m0s": false, "1h": false} {
		var p archive.Policy
		err := keepWithin{&p}.Set(text)
		if rejected := err != nil; rejected != want || rejected != (p.KeepWithin == 0) {
			t.Errorf("%s: got %v and %v, want a rejection: %t", text, p.KeepWithin, err, want)
		}
	}
}
