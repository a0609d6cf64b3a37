package broker

import "testing"

// The limits reach the server.
func TestMemoryLimitsAreApplied(t *testing.T) {
	b := start(t, t.TempDir(), "queued.max.request.bytes=2000000", "gregor.queued.max.response.bytes=3000000")
	if stats := b.server.Load().Stats(); stats.Requests.BytesMax != 2_000_000 || stats.Responses.BytesMax != 3_000_000 {
		t.Errorf("got %+v and %+v", stats.Requests, stats.Responses)
	}
}
