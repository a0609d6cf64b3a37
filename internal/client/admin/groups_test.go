package admin_test

import (
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/client/admin"
)

func TestReadOffsetsRejectsMalformedInput(t *testing.T) {
	for text, want := range map[string]string{
		"": "has no offsets", "t,0\n": "line 1: found 2 fields", "t,0,1\nt,x,1\n": "line 2", "t,0,-1\n": "line 1",
	} {
		if _, err := admin.ReadOffsets(strings.NewReader(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}
