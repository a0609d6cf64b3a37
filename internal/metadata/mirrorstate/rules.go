package mirrorstate

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/lazy"
	"github.com/gregor-kafka/gregor/internal/support/probetopic"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// Copyable reports whether a mirror may copy a topic. The others describe the cluster that has them.
func Copyable(name string) bool {
	return !topic.IsClusterState(name) && !probetopic.Named(name)
}

// vendorTopics matches the topics in which other vendors' brokers keep their own state, metrics and probes. The groups are the
// vendors' names. The topics of ksqlDB also start with _confluent, but they belong to applications.
var vendorTopics = lazy.Regexp(`^__?(?:(redpanda)[._]|(amazon)_msk_canary|(?:internal_)?(confluent)[-_.]` +
	`(?:alerts|balancer|command|controlcenter|license|link-metadata|metadata-auth|metrics|monitoring|only|support|telemetry|tier-state))`)

// Selects reports whether a mirror copies a new topic of its source. It copies a vendor's own topic only if its pattern names that
// vendor, because such a topic may be unreadable, and its writers cannot be stopped for a promotion.
func Selects(s mirroring.Selection, name string) bool {
	vendor := vendorTopics().FindStringSubmatch(name)
	return Copyable(name) && s.Topic(name) && (vendor == nil || s.Mentions(cmp.Or(vendor[1:]...)))
}

// Selecting returns the name of a mirror that would copy a new topic of the source, or "".
func Selecting(img *metadata.Image, topic string) string {
	for _, name := range Names(img) {
		m := MirrorOf(img, name)
		selection, err := m.Selection()
		if err == nil && !m.Closed && Selects(selection, topic) {
			return name
		}
	}
	return ""
}

// Conflict returns why a mirror cannot copy a topic of its source, or nil. With adopt, it may take over a local topic that has
// the same ID.
func Conflict(img *metadata.Image, mirror string, t *SourceTopic, adopt bool) error {
	local := img.Topic(t.Name)
	own := TopicOf(img, local)
	ours := own != nil && own.Mirror == mirror
	switch {
	case IsUnusedSchemas(img, local) && img.TopicByID(t.ID) == nil && (t.ID.IsZero() || !t.ID.IsReserved()):
		return nil // the copy replaces it
	case local == nil && img.TopicByID(t.ID) != nil:
		return fmt.Errorf("the local topic %s has the same topic ID", img.TopicByID(t.ID).Name)
	case local == nil && !t.ID.IsZero() && t.ID.IsReserved():
		return fmt.Errorf("its topic ID %v is reserved", t.ID)
	case local == nil, ours && (own.OwnID || local.ID == t.ID):
		return nil
	case ours:
		return errors.New("the source has deleted it and created it again; promote or delete the local copy of the earlier topic")
	case own.ReadOnly(), own.InDrill():
		return fmt.Errorf("the local topic belongs to mirror %s", own.Mirror)
	case local.ID != t.ID && t.Name == topic.Schemas:
		return errors.New("a schema registry on this cluster has used its own topic of that name; keep it with --exclude _schemas, " +
			"or delete it together with its schemas (docs/cluster.md#internal-topics)")
	case local.ID != t.ID:
		return errors.New("an unrelated local topic has the same name; delete that one, or use --exclude")
	case !adopt:
		return errors.New("the local topic has the same topic ID, and accepts writes; use --failback to make it a read-only copy, or use --exclude")
	case len(local.Partitions) > len(t.Epochs):
		return fmt.Errorf("the local topic has %d partitions, and the source's only %d; add partitions at the source", len(local.Partitions), len(t.Epochs))
	case strings.EqualFold(strings.TrimSpace(img.TopicConfigs(t.Name)["remote.storage.enable"]), "true"):
		return errors.New("the local topic uses tiered storage, which a mirrored topic cannot; see docs/mirroring.md#fail-back-to-a-tiered-primary")
	}
	return nil
}

// Announce returns the feature of a broker that can hold mirrored topics.
func Announce() metadata.BrokerFeature {
	return metadata.BrokerFeature{Name: extension.MirrorFeature, MaxSupportedVersion: drillLevel}
}

// Supports reports whether the features of a broker include that of Announce.
func Supports(features []metadata.BrokerFeature) bool {
	return slices.ContainsFunc(features, func(f metadata.BrokerFeature) bool { return f.Name == extension.MirrorFeature })
}

// CheckBrokers returns an error if a broker would accept writes to a mirrored topic.
func CheckBrokers(img *metadata.Image) error {
	for _, b := range img.Brokers() {
		if !Supports(b.Features) {
			return fmt.Errorf("broker %d runs Apache Kafka or a gregor release without mirroring; upgrade or unregister it", b.ID)
		}
	}
	return nil
}
