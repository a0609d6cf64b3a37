package owner

import (
	"encoding/json"
	"time"

	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/textfile"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

const (
	// heartbeatInterval is how often an idle broker lists Directory and rewrites its presence.
	heartbeatInterval = 32 * time.Second
	// Silence is how long a presence must stay unchanged to show that its broker has stopped.
	Silence = 45 * time.Second
)

// A role is what a broker process is to the tier.
type role string

const (
	roleCandidate role = "candidate" // it has neither deleted an object nor written a backup
	roleOwner     role = "owner"
	roleDiverged  role = "contested" // it has met a candidate of another history
	roleCopy      role = "copy"      // it has seen the process running from whose data directories it was started
	roleWentBack  role = "outdated"  // it has found a backup of metadata that it lacks
)

// A presence is what a broker process tells the other users of the tier.
type presence struct {
	Role     role  `json:"role"`
	Sequence int64 `json:"sequence"`           // counts the writes
	Stopped  bool  `json:"stopped,omitempty"`  // by a clean shutdown
	Detached bool  `json:"detached,omitempty"` // it had lost its cluster before that shutdown

	Metadata metalog.Point `json:"metadata"`        // the end of the committed metadata
	Upload   upload        `json:"upload,omitzero"` // a recent one, whose records in the catalog are synced

	URL string `json:"url"`
	// These are event timestamps of the catalog. Newest is that of the latest segment that this place is known to have
	// held. A claim has accepted that the segments up to Accepted may be unreadable.
	Newest   int64 `json:"newest,omitempty"`
	Accepted int64 `json:"accepted,omitempty"`

	keyring
}

// An upload identifies a segment.
type upload struct {
	Topic     string `json:"topic"`
	TopicID   string `json:"topicId"`
	Partition int32  `json:"partition"`
	ID        string `json:"id"`
	Start     int64  `json:"startOffset"`
}

func uploadOf(s *remote.Segment) upload {
	return upload{s.Topic, s.TopicID.String(), s.Index, s.ID.String(), s.Start}
}

// segment returns a segment with the fields that name its objects. Its IDs are zero for the zero upload.
func (u upload) segment() remote.Segment {
	topicID, _ := uuid.Parse(u.TopicID)
	id, _ := uuid.Parse(u.ID)
	return remote.Segment{Topic: u.Topic, TopicID: topicID, Index: u.Partition, ID: id, Start: u.Start, End: -1}
}

// encode returns a line with a CRC-32, followed by the JSON that it covers.
func (p *presence) encode() []byte {
	text, _ := json.Marshal(p) // no field can fail
	return textfile.WithChecksum(text)
}

// decodePresence is the inverse of encode. Corrupt data counts as an owner that may be running, with Sequence 0.
func decodePresence(data []byte) (p presence) {
	text, intact := textfile.CutChecksum(data)
	if !intact || json.Unmarshal(text, &p) != nil {
		return presence{Role: roleOwner}
	}
	return p
}

func (p *presence) intact() bool { return p.Sequence > 0 }

// A keyring lists the key pairs of a broker.
type keyring struct {
	Active Key               `json:"encryptsWith,omitzero"`
	Pairs  map[string]string `json:"keyPairs,omitempty"` // fingerprints by ID
}

func keyringOf(s *remote.Storage) keyring {
	active, all := s.Fingerprints()
	return keyring{Key{active, all[active]}, all}
}

func (r keyring) encrypts() bool { return r.Active.ID != "" }

// reads reports whether the broker can read what is encrypted with k. The zero Key stands for plain text.
func (r keyring) reads(k Key) bool { return r.Pairs[k.ID] == k.Fingerprint }
