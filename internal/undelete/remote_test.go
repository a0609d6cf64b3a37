package undelete

import (
	"errors"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/extension/undeletion"
	"github.com/gregor-kafka/gregor/internal/metadata/undeletestate"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

func TestDeletedRemoteSegmentsAreReported(t *testing.T) {
	surveys := []undeletestate.Survey{{Logs: []undeletion.Log{{Start: 5}}}, {Logs: []undeletion.Log{{Start: 0}}}} // the second replica lags
	f := func(end int64, err error, want string) {
		t.Helper()
		k := NewKeeper(Options{RemoteDeleted: func(string, uuid.UUID, int32) (int64, error) { return end, err }})
		got := strings.Join(k.checkRemote(&undeletestate.Topic{Tiered: true, Partitions: 1}, surveys), "")
		if !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("with the deleted offsets below %d: got %q, want %q", end, got, want)
		}
	}
	f(5, nil, "")
	f(15, nil, "offsets 5 to 14 of partition 0")
	f(0, errors.New("not ready"), "cannot check")
}
