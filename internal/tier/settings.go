package tier

import (
	"math"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
)

// Settings are the broker's keys that a Manager uses.
type Settings struct {
	Interval                 time.Duration // remote.log.manager.task.interval.ms
	FirstRetry, LongestRetry time.Duration // remote.log.manager.task.retry.backoff.ms and .max.ms
	CustomMetadataMax        int           // remote.log.metadata.custom.metadata.max.bytes
	UploadBytesPerSecond     int64         // rsm.config.upload.rate.limit.bytes.per.second; 0: no limit

	// The following settings are dynamic.
	Copiers, Deleters, Trackers int           // the sizes of the copier, expiration and follower thread pools
	CopyBytesPerSecond          int64         // remote.log.manager.copy.max.bytes.per.second; 0: no limit
	UploadLagMax                time.Duration // gregor.tier.upload.lag.max.ms; 0: no limit
	AcceptedLosses              []string      // see AcceptKey
}

// BrokerSettings returns the settings in a broker's configuration.
func BrokerSettings(c *config.Broker) Settings {
	s := Settings{
		Interval:          c.Milliseconds("remote.log.manager.task.interval.ms"),
		FirstRetry:        c.Milliseconds("remote.log.manager.task.retry.backoff.ms"),
		LongestRetry:      c.Milliseconds("remote.log.manager.task.retry.backoff.max.ms"),
		CustomMetadataMax: c.Int("remote.log.metadata.custom.metadata.max.bytes"),
		Copiers:           c.Int("remote.log.manager.copier.thread.pool.size"),
		Deleters:          c.Int("remote.log.manager.expiration.thread.pool.size"),
		Trackers:          c.Int("remote.log.manager.follower.thread.pool.size"),
		UploadLagMax:      c.Milliseconds("gregor.tier.upload.lag.max.ms"),
		AcceptedLosses:    c.List("gregor.tier.accept.loss"),
	}
	if rate := c.Long("remote.log.manager.copy.max.bytes.per.second"); rate < math.MaxInt64 {
		s.CopyBytesPerSecond = rate
	}
	if t := c.Tier(); t != nil {
		s.UploadBytesPerSecond = t.UploadRate
	}
	return s
}

func (s Settings) backoff() backoff.Backoff { return backoff.Exponential(s.FirstRetry, s.LongestRetry) }

// rounds returns the length of n intervals.
func (s Settings) rounds(n int) time.Duration {
	return time.Duration(n) * min(s.Interval, 24*time.Hour)
}

// grace is how long the objects of an unfinished upload are kept, because a request that has timed out may still
// create one. It is 10 minutes by default.
func (s Settings) grace() time.Duration { return s.rounds(20) }

// lagCheckInterval is how often the active segments are compared with a limit on the upload lag.
func lagCheckInterval(limit time.Duration) time.Duration { return max(limit/4, 10*time.Millisecond) }
