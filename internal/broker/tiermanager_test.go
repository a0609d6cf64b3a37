package broker

import (
	"regexp"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/storetest"
	"github.com/gregor-kafka/gregor/internal/tier"
	"github.com/gregor-kafka/gregor/internal/tier/owner"
)

func tierManagerProbes() map[string]*probe {
	// TestLaneLimitsConcurrency in package tier shows what the sizes of the pools do.
	pool := func(value string, size func(tier.Settings) int) *probe {
		return remoteReadProbe(value, func(l *probeRun, _ *storetest.Store) any { return size(l.tier.Manager.Settings()) })
	}
	return map[string]*probe{
		"remote.log.manager.copier.thread.pool.size":     pool("11", func(s tier.Settings) int { return s.Copiers }),
		"remote.log.manager.expiration.thread.pool.size": pool("11", func(s tier.Settings) int { return s.Deleters }),
		"remote.log.manager.follower.thread.pool.size":   pool("3", func(s tier.Settings) int { return s.Trackers }),
		"remote.log.manager.copy.max.bytes.per.second": remoteReadProbe("1", func(l *probeRun, _ *storetest.Store) any {
			for range 2 {
				l.write(1, 100)
				l.Must(l.tLog().Roll())
			}
			time.Sleep(3 * time.Second)
			return l.tLog().TieredEnd()
		}),
		// The value that works is known only after the freeze, so the scenario puts it in place of the probed one.
		owner.ClaimKey: remoteReadProbe("token", func(l *probeRun, store *storetest.Store) any {
			l.writeRemote(1, 10)
			for _, key := range store.Keys("") {
				store.Remove(key)
			}
			time.Sleep(time.Minute)
			if l.settings.Now().String(owner.ClaimKey) != "" {
				key, _ := config.Lookup(config.ScopeBroker, owner.ClaimKey)
				l.Must(l.set(key, regexp.MustCompile(`gregor\.tier\.claim=\w+`).FindString(l.logged())))
			}
			time.Sleep(10 * time.Second)
			return len(l.tier.Gate.Problems())
		}),
		// TestAcceptedGap in clustertest shows what an accepted loss does.
		"gregor.tier.accept.loss": pool("gap:AAAAAAAAAAAAAAAAAAAAAQ@1", func(s tier.Settings) int { return len(s.AcceptedLosses) }),
		"gregor.tier.upload.lag.max.ms": remoteReadProbe("1000", func(l *probeRun, _ *storetest.Store) any {
			l.write(1, 100)
			time.Sleep(3 * time.Second)
			return l.tLog().TieredEnd()
		}, "log.retention.check.interval.ms=60000"),
	}
}
