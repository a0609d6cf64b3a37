package admin

import (
	"regexp"
	"testing"
)

func TestVoterWithNewDiskIsFirstAwaited(t *testing.T) {
	var s clusterState
	s.quorum.Observers = []memberState{{ReplicaID: 3, LastFetchTimestamp: 2}}
	got := s.laggingVoterRemedy(memberState{ReplicaID: 3, LastFetchTimestamp: 1})
	if !regexp.MustCompile("wait.*remove-voter 3").MatchString(got) {
		t.Errorf("got %q, want the advice to wait before that to replace the voter", got)
	}
}
