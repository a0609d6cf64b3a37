package recoverer

import "testing"

func TestSignatureCoversOneRequest(t *testing.T) {
	s := survey{reports: []*Report{{key: "a"}, {}, {key: "b"}}}
	requests := []nodeRequest{
		{Copy: true},
		{Order: &Order{}},
		{Order: &Order{Node: 1}},
		{Order: &Order{ClusterID: "c"}},
		{Order: &Order{Snapshot: []byte{1}}},
		{Order: &Order{Snapshot: []byte{2}}},
	}
	for i, r := range requests {
		r = s.signed(r, 1)
		for j, other := range requests {
			if r.isSigned("b", other.digest(1)) != (i == j) {
				t.Errorf("the signature of request %d, checked for request %d: want valid=%t", i, j, i == j)
			}
		}
		if r.isSigned("b", r.digest(2)) || r.isSigned("c", r.digest(1)) || r.isSigned("", r.digest(1)) {
			t.Errorf("the signature of request %d is valid for another node or key", i)
		}
	}
}
