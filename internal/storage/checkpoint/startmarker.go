package checkpoint

import (
	"bytes"
	"slices"
)

// While a broker runs, gregor-clean-state is the start marker. It tells the startup after a crash how the logs of the
// directory were written. Every line ends with its CRC-32C.
//
//	1 true "7c0e…/2147483681" 1 0a1b2c3d   version, EpochsShowStart, Cache, count of the topics
//	clicks 5f1c09aa                        a topic of Unsynced
//
// Releases 0.5 and 0.6 write an empty marker. They and the earlier ones remove any other at startup, so a marker does
// not outlast a downgrade.

const startMarkerHeader = "1 %t %q %d"

// A StartMarker is the content of the start marker. The zero value stands for a missing one, and promises nothing.
type StartMarker struct {
	// EpochsShowStart is true if no log has deleted segments without first writing its leader epochs, so that these
	// show missing segments.
	EpochsShowStart bool

	// ListsUnsynced is true if only the topics in Unsynced can have committed records that were not synced.
	ListsUnsynced bool
	Unsynced      []string // sorted

	// Cache identifies the page cache that holds those records, or is "" if that is unknown.
	Cache string
}

// Durable reports whether every committed record of a topic was synced.
func (m *StartMarker) Durable(topicName string) bool {
	_, listed := slices.BinarySearch(m.Unsynced, topicName)
	return m.ListsUnsynced && !listed
}

// Encode returns the content of the file. ListsUnsynced must be true.
func (m *StartMarker) Encode() []byte {
	b := appendChecksummed(nil, startMarkerHeader, m.EpochsShowStart, m.Cache, len(m.Unsynced))
	for _, name := range m.Unsynced {
		b = appendChecksummed(b, "%s", name)
	}
	return b
}

// ParseStartMarker decodes the content of gregor-clean-state. ok is false unless that is an intact start marker.
func ParseStartMarker(data []byte) (_ StartMarker, ok bool) {
	if len(data) == 0 {
		return StartMarker{EpochsShowStart: true}, true
	}
	m := StartMarker{ListsUnsynced: true}
	headerSize := bytes.IndexByte(data, '\n') + 1
	var count int
	if scanChecksummed(data[:headerSize], startMarkerHeader, &m.EpochsShowStart, &m.Cache, &count) != nil {
		return StartMarker{}, false
	}
	for line := range bytes.Lines(data[headerSize:]) {
		var name string
		if scanChecksummed(line, "%s", &name) != nil {
			return StartMarker{}, false
		}
		m.Unsynced = append(m.Unsynced, name)
	}
	if len(m.Unsynced) != count || !slices.IsSorted(m.Unsynced) {
		return StartMarker{}, false
	}
	return m, true
}
