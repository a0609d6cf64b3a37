package ownership

import (
	"encoding/json"
	"slices"
	"testing"

	"github.com/gregor-kafka/gregor/internal/config"
)

// retention05 is the type with which gregor 0.5 has written a Retention.
type retention05 struct {
	Policy             string `json:"cleanup.policy"`
	Ms                 int64  `json:"retention.ms"`
	Bytes              int64  `json:"retention.bytes"`
	MinCompactionLagMs int64  `json:"min.compaction.lag.ms"`
	TombstoneMs        int64  `json:"delete.retention.ms"`
	Tiered             bool   `json:"remote.storage.enable,omitempty"`
}

func recode(t *testing.T, from, into any) {
	t.Helper()
	data, err := json.Marshal(from)
	if err == nil {
		err = json.Unmarshal(data, into)
	}
	if err != nil {
		t.Fatal(err)
	}
}

func TestRetentionKeepsItsFormat(t *testing.T) {
	own := map[string]string{"retention.ms": "9223372036854775807", "remote.storage.enable": "true", "gregor.compaction.strategy.header": "7"}
	current := RetentionOf(config.Default(), own)
	var same, upgraded Retention
	old := retention05{"delete", 1<<63 - 1, -1, 0, 86400000, true}
	recode(t, current, &same)
	recode(t, old, &upgraded)
	if !same.equal(current) {
		t.Errorf("got %v, want %v", same, current)
	}
	want := []string{"retention.ms=9223372036854775807", "remote.storage.enable=true"}
	if got := upgraded.ShortenedBy(RetentionOf(config.Default(), nil)); !slices.Equal(got, want) {
		t.Errorf("after a file of 0.5: got %q, want %q", got, want)
	}
}
