package mirror

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/mirror/source"
	"github.com/gregor-kafka/gregor/internal/mirror/state"
	"github.com/gregor-kafka/gregor/internal/replica"
)

// wouldAdopt reports whether a mirror would take over a local topic.
func wouldAdopt(img *metadata.Image, mirror string, t *source.Topic) bool {
	local := img.Topic(t.Name)
	own := state.TopicOf(img, local)
	return local != nil && local.ID == t.ID && !own.ReadOnly() && (own == nil || own.Mirror != mirror)
}

// checkFailback checks the partitions that this broker leads and that a mirror would take over.
func (m *Manager) checkFailback(ctx context.Context, cluster *source.Cluster, name string, d *mirroring.Definition) error {
	selection, errSelection := d.Selection()
	md, err := cluster.Metadata(ctx, nil)
	if err := cmp.Or(errSelection, err); err != nil {
		return err
	}
	img, _, _ := m.current()
	topics := slices.DeleteFunc(selected(md, selection), func(t *source.Topic) bool { return !wouldAdopt(img, name, t) })
	configs, err := cluster.Configs(ctx, namesOf(topics))
	if err != nil {
		return err
	}
	for _, t := range topics {
		hosted := m.o.Replicas.TopicByID(t.ID)
		if hosted == nil {
			continue
		}
		for p := range hosted.Partitions {
			if err := checkAdoption(p, configs[t.Name].Values); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkAdoption rejects a partition that has an open transaction, because its producer could still commit although the source
// decides what becomes of its records. It also rejects one whose records the source's configs would delete earlier.
func checkAdoption(p *replica.Partition, configs map[string]string) error {
	log, _, err := p.LeaderLog()
	if err != nil {
		return nil // its leader checks it
	}
	if open := p.OpenTransactions(); len(open) > 0 {
		return fmt.Errorf("%v has an open transaction of producer %d on this cluster; stop that producer, and wait until the transaction "+
			"times out (gregor transactions list)", p.ID(), open[0].ProducerID)
	}
	c := log.Config()
	for i, key := range []string{"retention.ms", "retention.bytes"} {
		own := []int64{c.RetentionMs, c.RetentionBytes}[i]
		theirs, err := strconv.ParseInt(configs[key], 10, 64)
		if err == nil && c.Delete && theirs >= 0 && (own < 0 || theirs < own) {
			return fmt.Errorf("topic %s has %s=%d here, but %d at the source, so the failback would delete older records; "+
				"make the two equal, and use --retention local to keep what the source has already deleted", p.ID().Topic, key, own, theirs)
		}
	}
	return nil
}
