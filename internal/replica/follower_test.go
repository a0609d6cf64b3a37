package replica

import (
	"testing"

	"github.com/gregor-kafka/gregor/internal/commitlog"
)

// What a follower does to a log that is replaced meanwhile, such as moving its high watermark, would be lost.
func TestLogIsReplacedBetweenStepsOfAFollower(t *testing.T) {
	b := newBench(t, nil)
	both := []int32{2, testNode}
	b.create("t", 1, 2, both, both)
	p := b.partition("t")
	wantError(t, p.topic.manager.ReplaceLog(p.ID(), func() (*commitlog.Log, error) {
		if p.follows.TryLock() {
			p.follows.Unlock()
			t.Error("a step of a follower can be under way while the log is replaced")
		}
		return nil, nil
	}), nil)
}
