package ownership

import (
	"encoding/json"
	"errors"
	"maps"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum/lineage"
	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/quorum/suspension"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/support/textfile"
)

// AppliedFile is the file in each log directory that holds an Applied.
const AppliedFile = checkpoint.AppliedMetadata

// Applied describes the metadata under which a log directory was last used. It shows that the metadata has gone back even
// if no node has the newer metadata log (docs/decisions/0041). A stale Applied is valid, and only shows less.
type Applied struct {
	ClusterID      string        `json:"clusterId"`
	History        string        `json:"history"`
	Position       metalog.Point `json:"position"`
	NextProducerID int64         `json:"nextProducerId"`

	Default Retention            `json:"default"`
	Topics  map[string]Retention `json:"topics"` // those that differ from Default, by name
	// WentBack has the topics whose settings were already known to have gone back, so that losing them is no loss.
	WentBack map[string]bool `json:"outdated,omitempty"`

	Rollback Rollback `json:"rewind"`

	// Dynamic lists the keys of Default that came from the metadata, and not from the configuration file.
	Dynamic []string `json:"dynamic,omitempty"`
	// Given has the keys of that file from which Default follows.
	Given  config.Defaults `json:"given,omitempty"`
	Former FormerSettings  `json:"former,omitzero"`
}

// A Rollback is what remains to be done after the metadata has gone back. It is zero if nothing does, and is never modified.
type Rollback struct {
	// RecoveryEpoch is the quorum epoch that a recovery has to reach, or 0 if none is needed.
	//
	// Invariant: Remaining clears it and NextProducerID together, and only for an image that has reached this epoch.
	RecoveryEpoch int32 `json:"recoveryEpoch,omitempty"`
	// NextProducerID is that of the lost metadata. It is set with RecoveryEpoch.
	NextProducerID int64 `json:"nextProducerId,omitempty"`
	// Shortened has the lost Retention of each topic whose current one deletes more, by name.
	Shortened map[string]Retention `json:"shortened,omitempty"`
	// Uncompared means that no log directory knew its last settings. It is kept only while a replica is stopped.
	Uncompared bool `json:"uncompared,omitempty"`
}

// NewApplied describes an image. c must include its dynamic broker configs.
func NewApplied(img *metadata.Image, ancestry metalog.Ancestry, c *config.Broker, r Rollback, others *suspension.Reports) *Applied {
	a := &Applied{
		ClusterID: img.ClusterID, History: lineage.Of(img).ID, Position: ancestry.Point(endOf(img)), NextProducerID: img.NextProducerID,
		Default: RetentionOf(c, nil), Topics: map[string]Retention{}, WentBack: map[string]bool{}, Rollback: r,
		Dynamic: c.DynamicRetention(), Given: c.GivenRetention(),
	}
	for t := range img.Topics() {
		_, shortened := r.Shortened[t.Name]
		if shortened || others.Names(t.Name) {
			a.WentBack[t.Name] = true
		}
	}
	for resource, own := range img.ConfigResources() {
		if resource.Type != metadata.ResourceTopic {
			continue
		}
		retention := RetentionOf(c, own)
		if !retention.equal(a.Default) {
			a.Topics[resource.Name] = retention
		}
	}
	return a
}

func endOf(img *metadata.Image) metalog.OffsetAndEpoch {
	return metalog.OffsetAndEpoch{Offset: img.Offset + 1, Epoch: img.Epoch}
}

// Encode returns a line with a CRC-32, followed by the JSON that it covers.
func (a *Applied) Encode() ([]byte, error) {
	body, err := json.Marshal(a)
	return textfile.WithChecksum(append(body, '\n')), err
}

// DecodeApplied is the inverse of Encode.
func DecodeApplied(data []byte) (*Applied, error) {
	body, intact := textfile.CutChecksum(data)
	if !intact {
		return nil, errors.New("checksum mismatch")
	}
	a := new(Applied)
	return a, json.Unmarshal(body, a)
}

// FindRollback compares what the log directories have stored with an image that has all committed metadata. topics are the
// names of the topics of which the broker has records.
func FindRollback(stored []*Applied, topics map[string]bool, img *metadata.Image, ancestry metalog.Ancestry, c *config.Broker) Rollback {
	r, log := Rollback{Shortened: map[string]Retention{}}, metalog.Extent{End: endOf(img), Ancestry: ancestry}
	add := func(found Rollback) {
		found = found.Remaining(img, c)
		r.RecoveryEpoch, r.NextProducerID = max(r.RecoveryEpoch, found.RecoveryEpoch), max(r.NextProducerID, found.NextProducerID)
		maps.Copy(r.Shortened, found.Shortened)
		r.Uncompared = r.Uncompared || found.Uncompared
	}
	history := lineage.Of(img).ID
	for _, a := range stored {
		foreign := a.History != "" && history != "" && a.History != history
		if a.ClusterID != img.ClusterID || foreign {
			continue // the positions of a cluster that formed separately are not comparable
		}
		if !log.Includes(&metalog.Extent{Committed: a.Position}) || img.NextProducerID < a.NextProducerID {
			add(a.lost(topics))
		}
		add(a.Rollback)
	}
	return r
}

// lost returns everything that the loss of this metadata may require.
func (a *Applied) lost(topics map[string]bool) Rollback {
	r := Rollback{metadata.RecoveryEpoch(a.Position.Epoch), a.NextProducerID, map[string]Retention{}, false}
	for name := range topics {
		if a.WentBack[name] {
			continue
		}
		retention, own := a.Topics[name]
		if !own {
			retention = a.Default
		}
		r.Shortened[name] = retention
	}
	return r
}

// Remaining returns the part of r that an image has not resolved.
func (r Rollback) Remaining(img *metadata.Image, c *config.Broker) Rollback {
	if img.Epoch >= r.RecoveryEpoch {
		r.RecoveryEpoch, r.NextProducerID = 0, 0
	}
	r.Shortened = maps.Clone(r.Shortened)
	maps.DeleteFunc(r.Shortened, func(name string, lost Retention) bool {
		// The settings of a protected internal topic cannot delete live records.
		return img.Topic(name) == nil || c.Protects(name) || len(lost.ShortenedBy(RetentionOf(c, img.TopicConfigs(name)))) == 0
	})
	return r
}

// NeedsRecovery reports whether the cluster may be reusing epochs and producer IDs.
func (r Rollback) NeedsRecovery() bool { return r.RecoveryEpoch > 0 }

// Pending reports whether anything remains to be done.
func (r Rollback) Pending() bool { return r.NeedsRecovery() || len(r.Shortened) > 0 }
