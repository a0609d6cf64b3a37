package selfrepair

import (
	"reflect"
	"testing"

	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

func TestReport(t *testing.T) {
	r := &Report{Disks: []Disk{{uuid.UUID{1}, 100, 40, 50}}, OwnRate: true}
	for n := range int32(replicasMax + 3) {
		r.Replicas = append(r.Replicas, Replica{uuid.UUID{2}, n, int64(n) * 10})
	}
	r.Trim()
	if len(r.Replicas) != replicasMax || r.Replicas[replicasMax-1].Size != 30 || r.Other != 10 {
		t.Fatalf("trimmed to %d replicas and an average of %d for the others, want the largest ones and 10", len(r.Replicas), r.Other)
	}
	encoded := r.Encode()
	if got, err := DecodeReport(append(encoded, "a later release"...)); err != nil || !reflect.DeepEqual(got, r) {
		t.Errorf("the decoded report differs; error: %v", err)
	}
	for _, malformed := range [][]byte{nil, encoded[:5], encoded[:20], encoded[:len(encoded)-1], append([]byte{0xff}, encoded[1:]...)} {
		if _, err := DecodeReport(malformed); err == nil {
			t.Errorf("a malformed report of %d bytes was accepted", len(malformed))
		}
	}
}
