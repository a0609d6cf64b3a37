package undelete

import (
	"context"
	"maps"
	"slices"

	"github.com/gregor-kafka/gregor/internal/extension/undeletion"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/undeletestate"
	"github.com/gregor-kafka/gregor/internal/ownership"
)

// A new replica has no former settings, and as a leader it would delete the records of all replicas. So a broker takes
// over those of the others when it starts, and when it gains a replica.

// gainsReplica reports whether a delta gives this broker a replica of an existing partition.
func (k *Keeper) gainsReplica(d *metadata.Delta) bool {
	for _, t := range d.ChangedTopics {
		for _, p := range t.Partitions() {
			if p.Old != nil && slices.Contains(p.New.Replicas, k.o.NodeID) && !slices.Contains(p.Old.Replicas, k.o.NodeID) {
				return true
			}
		}
	}
	return false
}

func (k *Keeper) askPeersSoon() {
	k.mustAskPeers.Store(true)
	signal(k.review)
}

// askPeers takes over the settings of the other active brokers. It returns false if none of them has responded.
func (k *Keeper) askPeers(ctx context.Context) (done bool) {
	defer func() { k.isNew = k.isNew && !done }()
	img := k.former.view.Load().image
	// Without a grace period, the other brokers may be of a kind that does not know the request.
	if _, err := undeletestate.RecordsGrace(img, nil); err != nil || len(img.Brokers()) == 1 {
		return true
	}
	for _, r := range k.askAll(ctx, img, undeletion.Request{Action: undeletion.SurveySettings, Deletion: img.Offset}) {
		if r.err != nil || r.Settings == nil || r.broker.ID == k.o.NodeID {
			continue
		}
		k.holdDefaultsOf(r.Settings)
		if len(r.Settings.Changes) > 0 {
			k.changeFormer(func(v *formerView) {
				for _, c := range r.Settings.Changes {
					k.adopt(v, c)
				}
			})
		}
		done = true
	}
	return done
}

// adopt adds what another broker knows about a change to v, which is not published yet.
func (k *Keeper) adopt(v *formerView, c undeletion.Change) {
	t := v.image.TopicByID(c.TopicID)
	if t == nil {
		return
	}
	s := ownership.Shortening{TopicID: t.ID, Former: c.Former, Recent: c.Recent, CompactionFrom: c.CompactionFrom}
	if own := v.shortening(t); own != nil {
		s = *own
	}
	ends := map[int32]int64{}
	for n, end := range c.Ends {
		exists := n >= 0 && int(n) < len(t.Partitions)
		if exists && slices.Contains(t.Partitions[n].Replicas, k.o.NodeID) {
			ends[n] = end
		}
	}
	maps.Copy(ends, s.Ends)
	now := v.requested(t.Name)
	// The change may have been undone since the response, or may be that of the other broker's file.
	applies := s.Former.ExpiresLess(now) || s.Former.CompactsLess(now)
	if applies && len(ends) > len(s.Ends) {
		s.Ends = ends
		v.Topics[t.Name] = &s
	}
}

// describeSettings serves askPeers. It leaves out held values, so that a hold does not cause others.
func (k *Keeper) describeSettings(ctx context.Context, r *undeletion.Request) (*undeletion.Settings, error) {
	if _, err := k.awaitApplied(ctx, r.Deletion); err != nil {
		return nil, err
	}
	v := k.former.view.Load()
	c := v.config.WithHeld(nil)
	settings := &undeletion.Settings{Defaults: c.Topic(nil).Retention(), Given: c.GivenRetention()}
	for _, s := range v.Topics {
		settings.Changes = append(settings.Changes, undeletion.Change{
			TopicID:        s.TopicID,
			Former:         s.Former,
			Recent:         s.Recent,
			Ends:           s.Ends,
			CompactionFrom: s.CompactionFrom,
		})
	}
	return settings, nil
}
