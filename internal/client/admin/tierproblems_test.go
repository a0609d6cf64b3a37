package admin

import "testing"

func TestProblemOfATieredPartition(t *testing.T) {
	f := func(kind ProblemKind, message, want string) {
		t.Helper()
		p := TieredPartition{Topic: "t", Leader: 1}
		if got := p.problemAmong([]Problem{{Kind: kind, Message: message}}); got != want {
			t.Errorf("%s: got %q, want %q", message, got, want)
		}
	}
	f(Unresponsive, "broker 1 does not respond (EOF): check", "unknown: the leader does not report its problems")
	f(Unresponsive, "broker 11 does not respond (EOF): check", "")
	f(StorageFailure, "broker 1: log directory /d is offline", "")
	f(StorageFailure, "broker 1: tiered storage is frozen: why", "tiered storage is frozen")
	f(StorageFailure, "broker 2: object store s3://b has been failing", "the object store is failing on broker 2")
	f(StorageFailure, "broker 1: remote reads fail: why; affected partitions: a-0, t-0", "remote reads fail")
	f(StorageFailure, "broker 2: remote reads fail: why; affected partitions: t-0", "remote reads fail on broker 2")
	f(StorageFailure, "broker 1: remote reads fail: why; affected partitions: at-0", "")
	f(StorageFailure, "broker 1: remote reads fail: why; affected partitions: a-0 and more", "remote reads fail for some partitions of the leader")
	f(StorageFailure, "broker 1: partitions whose tiering fails: 1, the first is a-0", "tiering fails for some partitions of the leader")
}
