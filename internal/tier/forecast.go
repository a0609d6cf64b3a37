package tier

import (
	"iter"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// A Forecast is a snapshot of a partition's remote segments that predicts what remote retention does. Its methods do no I/O
// and take no lock.
type Forecast struct {
	Count    int           // the number of finished segments, which is at least the number that Walk visits
	Upload   string        // what the next upload is doing or waiting for, without the store's errors
	Interval time.Duration // between two checks of remote retention

	LimitsLag bool // gregor.tier.upload.lag.max.ms may roll the active segment

	rules    *policy
	segments iter.Seq[remote.Segment]
}

// Forecast returns nil unless this broker leads the partition and has loaded its remote log metadata.
func (m *Manager) Forecast(id topic.Partition) *Forecast {
	p := m.find(id)
	if p == nil {
		return nil
	}
	t, log := p.leading()
	if t == nil {
		return nil
	}
	rules, view, err := m.policy(p, t, log)
	if err != nil {
		return nil
	}
	status := m.partitionStatus(p, log)
	upload, _, _ := strings.Cut(status.Upload, ": ") // an error follows, which may have paths and URLs
	settings := m.Settings()
	return &Forecast{
		Count:     status.RemoteSegments,
		Upload:    upload,
		Interval:  settings.Interval,
		LimitsLag: settings.UploadLagMax > 0,
		rules:     rules,
		segments:  view.All(),
	}
}

// A ForecastSegment is the part [Base, End) of the log that a remote segment adds to the segments before it.
type ForecastSegment struct {
	Base, End, Size int64
	commitlog.Age
}

// Walk visits the remote segments that hold records of the log, oldest first. It returns the log start offset that a
// retention check would set now, and the offset up to which retention.bytes alone would move it.
func (f *Forecast) Walk(visit func(ForecastSegment)) (logStart, bySize int64) {
	var bytes, end int64
	f.rules.eachLive(f.segments, func(seg *remote.Segment, first, last, weight int64) bool {
		bytes += weight
		if last >= end {
			visit(ForecastSegment{Base: max(first, end), End: last + 1, Size: weight, Age: f.rules.age(seg)})
			end = last + 1
		}
		return true
	})
	expire := func(rules policy) int64 {
		out := plan{logStart: rules.logStart, bytes: bytes}
		rules.expire(f.segments, &out)
		return out.logStart
	}
	timeless := *f.rules
	timeless.retentionMs = -1
	return expire(*f.rules), expire(timeless)
}

// Expiry returns when retention.ms allows the deletion of a segment of the given age, provided that the broker trusts its
// clock. ok is false if it never does.
func (f *Forecast) Expiry(age commitlog.Age) (at time.Time, ok bool) {
	return commitlog.FirstTime(f.rules.now, func(at time.Time) bool { return age.Expired(f.rules.retentionMs, at) })
}
