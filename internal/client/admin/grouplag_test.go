package admin_test

import (
	"testing"

	"github.com/gregor-kafka/gregor/internal/client/admin"
)

func TestLagAccuracy(t *testing.T) {
	const unknown = admin.Unknown
	read := &admin.GroupPartition{Committed: 2, End: 5, Lag: 3, LagSeconds: 9}
	for name, c := range map[string]struct {
		other          admin.GroupPartition
		alone, andRead admin.Accuracy
	}{
		"caught up":             {admin.GroupPartition{Committed: 5, End: 5}, admin.Exact, admin.Exact},
		"uncommitted":           {admin.GroupPartition{Committed: unknown, End: 5, Lag: unknown, LagSeconds: unknown}, admin.NotKnown, admin.LowerBound},
		"uncommitted and empty": {admin.GroupPartition{Committed: unknown, Start: 5, End: 5, Lag: unknown, LagSeconds: unknown}, admin.Exact, admin.Exact},
		"offline":               {admin.GroupPartition{Committed: unknown, Start: unknown, End: unknown, Lag: unknown, LagSeconds: unknown}, admin.NotKnown, admin.LowerBound},
		"past the end":          {admin.GroupPartition{Committed: 9, End: 5, Lag: unknown, LagSeconds: unknown, PastEnd: true}, admin.NotKnown, admin.LowerBound},
		"unreported":            {admin.GroupPartition{End: 5, Lag: unknown, LagSeconds: unknown, Unreported: true}, admin.NotKnown, admin.LowerBound},
	} {
		alone, both := admin.TotalsOf([]*admin.GroupPartition{&c.other}), admin.TotalsOf([]*admin.GroupPartition{read, &c.other})
		if alone.LagAccuracy != c.alone || both.LagAccuracy != c.andRead || both.LagSecondsAccuracy != c.andRead || both.Lag != 3 {
			t.Errorf("%s: got %+v alone and %+v with another partition", name, alone, both)
		}
		if c.alone != admin.Exact && len(alone.Omissions(admin.ClassicGroup)) == 0 {
			t.Errorf("%s: the totals give no reason", name)
		}
	}
}
