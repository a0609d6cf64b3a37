package problem

import (
	"encoding/json"
	"strings"
)

// Earlier releases report problems without codes, and their commands recognize some problems by the first words. This is the
// only place that reads a cause.

// codeOf returns the code of a cause from an earlier release, if a program depends on it.
func codeOf(cause string) Code {
	for start, code := range map[string]Code{
		"stopped until a recovery":                   VotersLostMetadata,
		"data is set aside":                          RecordsSetAside,
		"object store ":                              TierStoreFailing,
		"tiered storage cannot create ":              TierMetadataFailing,
		"tiered storage cannot read ":                TierMetadataFailing,
		"tiered storage is unavailable":              TierMetadataFailing,
		"tiered storage cannot store the backup":     TierBackupFailing,
		"tiered storage is frozen":                   TierFrozen,
		"tiered storage has a gap":                   TierGap,
		"tiered storage delays a leader":             TierDelaysLeader,
		"tiered storage has stalled requests":        TierRequestsStalled,
		"tiered storage has unreadable uploads":      TierUploadsUnreadable,
		"remote reads fail":                          TierReadsFailing,
		"remote objects are corrupt or missing":      TierObjectsCorrupt,
		"partitions whose tiering fails":             TierPartitionsFailing,
		"partitions that are written faster":         TierUploadsLagging,
		"partitions whose writes with acks=all fail": WritesFailing,
	} {
		if strings.HasPrefix(cause, start) {
			return code
		}
	}
	return Unclassified
}

// UnmarshalJSON adds the code to a problem of an earlier release.
func (p *Problem) UnmarshalJSON(data []byte) error {
	type fields Problem
	err := json.Unmarshal(data, (*fields)(p))
	if p.Code == "" {
		p.Code = codeOf(p.Cause)
	}
	return err
}

// FromLine converts a problem that an earlier release has reported as one line. Its remedy stays a part of the cause.
func FromLine(line string) Problem { return codeOf(line).New(line, "") }
