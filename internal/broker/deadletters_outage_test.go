package broker

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/storetest"
)

func TestTierOutageCostsShareGroupNoRecord(t *testing.T) {
	runRemoteReads(t, func(l *probeRun, store *storetest.Store) {
		l.writeRemote(2, 10)
		l.create("dlq.g", nil, deadLetterEnableKey+"=true")
		l.Must(l.set(&config.Key{Scope: config.ScopeGroup},
			"share.auto.offset.reset=earliest", deadLetterTopicKey+"=dlq.g", "errors.deadletterqueue.copy.record.enable=true"))
		store.Down()
		s, _ := openShareSession(l)
		for range 10 {
			s.fetch()
		}
		time.AfterFunc(time.Minute, store.Heal)
		l.Must(l.writeDeadLetter())
		synctest.Wait()
		l.wantText("0 1 ", string(l.firstRecord(l.Broker, "dlq.g").Value))
		l.wantText("[{0 0 1 ", shareOutcome(s.fetch()))
	})
}
