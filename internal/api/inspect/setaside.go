package inspect

import (
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/storage/discard"
)

// SetAside describes directories that are set aside.
func SetAside(entries []*discard.Entry) []extension.SetAsideDir {
	list := make([]extension.SetAsideDir, len(entries))
	for i, e := range entries {
		d := extension.SetAsideDir{
			Path: e.Path, Topic: e.Topic, Partition: e.Partition, Reason: string(e.Reason), Detail: e.Detail, Time: e.Time,
			StartOffset: e.Start, EndOffset: e.End, Size: e.Size, Unserved: e.Unserved(),
		}
		if e.End == 0 {
			d.StartOffset, d.EndOffset = -1, -1
		}
		if e.Err != nil {
			d.Detail += "; " + e.Err.Error()
		}
		list[i] = d
	}
	return list
}
