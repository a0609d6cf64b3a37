package undeletestate

import (
	"reflect"
	"strconv"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// Hidden describes the oldest records of a partition, which only a changed setting has deleted. Clients see a log that
// starts after them, but the replicas keep them (docs/decisions/0064-grace-period-of-records.md).
//
// Invariant: the offsets of Released and Periods ascend, and the times of Periods do not descend.
type Hidden struct {
	// Released is the offset below which the replicas may delete the records.
	Released int64 `json:"released"`
	// Periods divides the records from Released on. The entry ends after the last period, when the replicas have
	// deleted them all.
	Periods []Period `json:"periods,omitempty"`
	// Epoch is the last leader epoch whose records may be hidden. A log that loses records can use their offsets again.
	Epoch int32 `json:"epoch"`
	// Former has the cleanup policy and the limits that keep the records.
	Former config.Retention `json:"former"`
}

// A Period is the grace period of the records between the previous period and an offset.
type Period struct {
	Below   int64 `json:"below"`
	Began   int64 `json:"began"`   // Unix milliseconds
	Expires int64 `json:"expires"` // Unix milliseconds
}

// Start returns the log start offset that clients see.
func (h *Hidden) Start() int64 {
	if len(h.Periods) == 0 {
		return h.Released
	}
	return h.Periods[len(h.Periods)-1].Below
}

// Kept reports whether any of the records is still in its grace period.
func (h *Hidden) Kept() bool { return len(h.Periods) > 0 }

// IsDue reports whether the first grace period is over.
func (h *Hidden) IsDue(now time.Time) bool {
	return h.Kept() && h.Periods[0].Expires <= now.UnixMilli()
}

var hiddenTable = metadata.Table[Hidden]{Resource: Resource, Prefix: extension.HiddenRecordsKey}

func hiddenKey(id uuid.UUID, partition int32) string {
	return extension.HiddenRecordsKey + id.String() + "." + strconv.Itoa(int(partition))
}

func parseHiddenKey(key string) (id uuid.UUID, partition int32, ok bool) {
	rest, ok := strings.CutPrefix(key, extension.HiddenRecordsKey)
	if !ok {
		return id, 0, false
	}
	idText, numberText, _ := strings.Cut(rest, ".")
	id, idErr := uuid.Parse(idText)
	number, numberErr := strconv.ParseInt(numberText, 10, 32)
	return id, int32(number), idErr == nil && numberErr == nil
}

// HiddenOf returns a copy of the entry of a partition, or nil.
func HiddenOf(img *metadata.Image, id uuid.UUID, partition int32) *Hidden {
	return hiddenTable.Get(img, hiddenKey(id, partition))
}

// HiddenRecord returns the record that stores the entry of a partition, or that removes it if h is nil.
func HiddenRecord(id uuid.UUID, partition int32, h *Hidden) metadata.Record {
	if h == nil {
		return record(hiddenKey(id, partition), nil)
	}
	return Record(hiddenKey(id, partition), h)
}

// HiddenPartitions has the entries of one topic, by partition.
type HiddenPartitions map[int32]*Hidden

// A HiddenList has all entries of an image. It is never modified. The zero value is an empty list.
type HiddenList struct {
	Topics map[uuid.UUID]HiddenPartitions

	configs map[string]string // from which it was decoded
}

// At returns the list of an image. It decodes only the entries that differ from those of l.
func (l HiddenList) At(img *metadata.Image) HiddenList {
	next := HiddenList{configs: img.Configs(Resource)}
	// Images share the map of the configs until one of those changes.
	if reflect.ValueOf(l.configs).UnsafePointer() == reflect.ValueOf(next.configs).UnsafePointer() {
		return l
	}
	for key, text := range next.configs {
		id, partition, ok := parseHiddenKey(key)
		if !ok {
			continue
		}
		h := l.Topics[id][partition]
		if text != l.configs[key] {
			h = hiddenTable.Get(img, key)
		}
		if next.Topics == nil {
			next.Topics = map[uuid.UUID]HiddenPartitions{}
		}
		if next.Topics[id] == nil {
			next.Topics[id] = HiddenPartitions{}
		}
		next.Topics[id][partition] = h
	}
	return next
}
