package ownership

import (
	"io/fs"
	"testing"

	"github.com/gregor-kafka/gregor/internal/storage/logdir"
)

func TestNewTopicDoesNotAdoptSkippedRecords(t *testing.T) {
	for hasRecords, want := range map[bool]logdir.Action{true: logdir.Skip, false: logdir.Keep} {
		found := at("orders-0", fs.ErrNotExist)
		found.Accepted, found.HasRecords = true, hasRecords
		for _, e := range []*Inputs{healthy(t, found), returned(t, true, found)} {
			v := Check(*e, Permissions{})
			if d := v.Decide(found); d.Action != want || v.Err() != nil {
				t.Errorf("%+v: got %+v, %v; want action %d", found, d, v.Err(), want)
			}
		}
	}
}
