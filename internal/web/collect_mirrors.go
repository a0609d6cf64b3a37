package web

import (
	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/support/metrics"
)

var (
	mirrorPartitions = gauge("gregor_mirror_partitions", "Mirrored partitions that this broker leads, by state. A state without partitions has no series.", "mirror", "topic", "state")
	mirrorLagRecords = gauge("gregor_mirror_lag_records",
		"Offsets of the source that the partitions which this broker leads lack. Missing if that is unknown for one of them, and after the promotion.", "mirror", "topic")
	mirrorLagSeconds = gauge("gregor_mirror_lag_seconds",
		"The largest time by which a partition that this broker leads is behind the source. Missing if that is unknown for one of them, and after the promotion.", "mirror", "topic")
	mirrorLagUnknown = gauge("gregor_mirror_lag_unknown_partitions",
		"Mirrored partitions that this broker leads whose lag is unknown, for example because the source cannot be reached.", "mirror", "topic")
	mirrorMissed = gauge("gregor_mirror_missed_records",
		"Offsets that the source deleted before they were copied, in the partitions that this broker leads.", "mirror", "topic")
	mirrorContact = gauge("gregor_mirror_last_contact_timestamp_seconds",
		"Unix time of this broker's last response from the source. Missing if it knows of none.", "mirror")
	mirrorGroupsSynced = gauge("gregor_mirror_groups_synced_timestamp_seconds",
		"Unix time at which this broker last copied the offsets of the groups that it coordinates. Missing until it has.", "mirror")
	mirrorGroupsFailing = gauge("gregor_mirror_groups_sync_failing", "1 if this broker's last attempt to copy the offsets of groups has failed.", "mirror")
)

// A mirroredTopic is the part of a topic that a broker leads.
type mirroredTopic struct {
	mirror, name string
	states       map[mirroring.State]int64

	copying         bool // a partition is not promoted
	lag             mirroring.Lag
	unknown, missed int64
}

func mirroredTopics(mirrors []mirroring.Mirror) (list []mirroredTopic) {
	for _, m := range mirrors {
		for _, t := range m.Topics {
			sum := mirroredTopic{mirror: m.Name, name: t.Name, states: map[mirroring.State]int64{}, lag: mirroring.NoLag()}
			for _, p := range t.Partitions {
				sum.states[p.State]++
				if p.Missed != nil {
					sum.missed += p.Missed.Records
				}
				if p.State != mirroring.Promoted {
					sum.copying, sum.lag = true, sum.lag.Add(p.Lag)
					sum.unknown += number(p.Lag.Records == nil || p.Lag.Seconds == nil)
				}
			}
			if len(t.Partitions) > 0 {
				list = append(list, sum)
			}
		}
	}
	return list
}

// Mirrors collects the metrics of the mirrored partitions that a broker leads. It omits them while the broker's metadata is not
// current, because other brokers may then lead them.
func Mirrors(local func() []mirroring.Mirror, current func() bool) Collector {
	return func(w *metrics.Writer) {
		if mirrors := local(); len(mirrors) > 0 && current() {
			writeMirroredTopics(w, mirroredTopics(mirrors))
			writeMirrorSources(w, mirrors)
		}
	}
}

func writeMirroredTopics(w *metrics.Writer, topics []mirroredTopic) {
	w.Begin(mirrorPartitions)
	for _, t := range topics {
		for _, state := range mirroring.States() {
			if n := t.states[state]; n > 0 {
				w.Int(n, t.mirror, t.name, string(state))
			}
		}
	}
	w.Begin(mirrorLagRecords)
	for _, t := range topics {
		if t.copying && t.lag.Records != nil {
			w.Int(*t.lag.Records, t.mirror, t.name)
		}
	}
	w.Begin(mirrorLagSeconds)
	for _, t := range topics {
		if t.copying && t.lag.Seconds != nil {
			w.Float(*t.lag.Seconds, t.mirror, t.name)
		}
	}
	each := eachOf(w, topics, func(t *mirroredTopic) []string { return []string{t.mirror, t.name} })
	each(mirrorLagUnknown, func(t *mirroredTopic) int64 { return t.unknown })
	each(mirrorMissed, func(t *mirroredTopic) int64 { return t.missed })
}

func writeMirrorSources(w *metrics.Writer, mirrors []mirroring.Mirror) {
	times := func(f *metrics.Family, millis func(*mirroring.Mirror) int64) {
		w.Begin(f)
		for i := range mirrors {
			if ms := millis(&mirrors[i]); ms != 0 {
				w.Int(ms/1000, mirrors[i].Name)
			}
		}
	}
	times(mirrorContact, func(m *mirroring.Mirror) int64 { return m.LastContact })
	times(mirrorGroupsSynced, func(m *mirroring.Mirror) int64 { return m.Groups.Synced })
	w.Begin(mirrorGroupsFailing)
	for _, m := range mirrors {
		w.Int(number(m.Groups.Failing() && m.State != mirroring.Promoted), m.Name)
	}
}
