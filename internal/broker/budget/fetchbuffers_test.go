package budget

import (
	"context"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

// A sizedLeader returns responses of a size, and counts the requests that gave up the buffer.
type sizedLeader struct {
	replica.Leader
	size, dropped int
}

func (l *sizedLeader) Fetch(_ context.Context, q *replica.LeaderFetch) (*replica.LeaderResponse, error) {
	if q.KeepRecords {
		l.dropped++
	}
	return &replica.LeaderResponse{Partitions: []replica.ResponsePartition{{Records: make([]byte, l.size)}}}, nil
}

func TestUnneededFetchBufferIsDropped(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var buffers FetchBuffers
		leader := new(sizedLeader)
		conn := buffers.Add(leader)
		f := func(size, dropped int) {
			t.Helper()
			leader.size = size
			for range 30 {
				if _, err := conn.Fetch(t.Context(), &replica.LeaderFetch{}); err != nil {
					t.Fatal(err)
				}
				time.Sleep(time.Second)
			}
			if used, _ := buffers.Memory(); used != int64(size) || leader.dropped != dropped {
				t.Errorf("with responses of %d bytes: %d bytes are in use and %d buffers were dropped, want %d", size, used, leader.dropped, dropped)
			}
		}
		f(4<<20, 0)
		f(1000, 1)
	})
}
