package checkpoint

import (
	"encoding/json"
	"time"

	"github.com/gregor-kafka/gregor/vfs"
)

// A ScrubState is the content of gregor-scrub: one line of JSON with a checksum. It has offsets instead of file
// positions, so it stays valid if another program changes the logs.
type ScrubState struct {
	Saved   time.Time    `json:"saved"`
	Ended   time.Time    `json:"ended,omitzero"`    // of the last complete scrub
	Started time.Time    `json:"started,omitzero"`  // of the unfinished scrub, if there is one
	Next    ScrubPlace   `json:"next,omitzero"`     // where that scrub continues
	Corrupt []ScrubPlace `json:"corrupt,omitempty"` // the starts of the known corrupt ranges
}

// A ScrubPlace is an offset of a partition.
type ScrubPlace struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"`
}

// ReadScrubState reads gregor-scrub. After an error the state is zero.
func ReadScrubState(fsys vfs.FS, path string) (ScrubState, error) {
	line, err := vfs.ReadFile(fsys, path, 1<<20)
	if err != nil {
		return ScrubState{}, err
	}
	var text []byte
	var s ScrubState
	err = scanChecksummed(line, "%s", &text) // topic names have no spaces
	if err == nil {
		err = json.Unmarshal(text, &s)
	}
	if err != nil {
		return ScrubState{}, &CorruptError{Path: path, Line: 1, Err: err}
	}
	return s, nil
}

// WriteScrubState replaces gregor-scrub.
func WriteScrubState(fsys vfs.FS, path string, s ScrubState) error {
	text, err := json.Marshal(s)
	if err != nil {
		return err
	}
	return vfs.WriteFileAtomic(fsys, path, appendChecksummed(nil, "%s", text))
}
