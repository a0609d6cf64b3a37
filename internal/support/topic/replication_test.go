package topic

import "testing"

func TestUnderReplicated(t *testing.T) {
	f := func(replicas, adding, isr []int32, want bool) {
		t.Helper()
		if got := UnderReplicated(replicas, adding, isr); got != want {
			t.Errorf("replicas %v, adding %v, ISR %v: got %v, want %v", replicas, adding, isr, got, want)
		}
	}
	f([]int32{1, 2, 3}, nil, []int32{1, 2, 3}, false)
	f([]int32{1, 2, 3}, nil, []int32{1, 2}, true)
	f([]int32{1, 2, 4, 3}, []int32{4}, []int32{1, 2, 3}, false)
	f([]int32{1, 2, 4, 3}, []int32{4}, []int32{1, 2}, true)
	f([]int32{1, 4, 5, 2, 3}, []int32{4, 5}, []int32{1, 2, 4}, false) // there are still three copies
	f([]int32{1, 2, 3}, []int32{4}, []int32{1, 2}, true)              // the reassignment began after the replicas were read
}
