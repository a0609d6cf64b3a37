package mirror

import (
	"testing"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
)

func TestGroupsThatNoBrokerServesAreAnError(t *testing.T) {
	f := func(first, second []int32, fails bool) {
		t.Helper()
		if sum := mergeGroups([]mirroring.Groups{{Unserved: first}, {Unserved: second}}); (sum.Error != "") != fails || sum.Unserved != nil {
			t.Errorf("unserved %v and %v: got %+v, want an error: %v", first, second, sum, fails)
		}
	}
	f(nil, nil, false)
	f([]int32{0, 1}, []int32{2}, false)
	f([]int32{0, 1}, []int32{1, 2}, true)
}
