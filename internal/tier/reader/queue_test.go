package reader

import (
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/remote"
)

// Whichever limit is reached, no consumer waits while the others get more than two responses each.
func TestReadersTakeTurns(t *testing.T) {
	const consumers, rounds = 12, 10
	test := func(name string, o remote.Options, limit func(*Settings)) {
		t.Run(name, func(t *testing.T) {
			run(t, o, func(f *fixture) {
				f.tier(strings.Repeat("A | ", consumers*rounds) + "B")
				settings := testSettings()
				settings.Reads = 100
				limit(&settings)
				f.Configure(settings)
				f.store.Slow(100 * time.Millisecond)
				var signals [consumers]chan struct{}
				for i := range signals {
					signals[i] = make(chan struct{}, 1)
				}
				source := f.source
				source.Wake = func() {
					for _, signal := range signals {
						select {
						case signal <- struct{}{}:
						default:
						}
					}
				}
				var responses atomic.Int64
				var running sync.WaitGroup
				for i, signal := range signals {
					running.Go(func() {
						for round := range rounds {
							q, before := whole(int64(i*rounds+round)), responses.Load()
							read, err := f.Read(source, q)
							for ; err == ErrPending; read, err = f.Read(source, q) {
								<-signal
							}
							read.Slice.Release()
							passed := responses.Add(1) - 1 - before
							if err != nil || passed > 2*consumers {
								f.Errorf("consumer %d got %v after %d responses to the others", i, err, passed)
							}
						}
					})
				}
				running.Wait()
			})
		})
	}
	test("downloads", remote.Options{Downloads: 1}, func(*Settings) {})
	test("cache", remote.Options{CacheSize: 1000}, func(*Settings) {})
	test("background reads", remote.Options{ReadAhead: -1}, func(s *Settings) { s.Reads = 2 })
	test("quota", remote.Options{}, func(s *Settings) { s.BytesPerSecond = 200 })
}
