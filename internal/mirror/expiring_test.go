package mirror

import (
	"math"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata"
)

func TestExpiring(t *testing.T) {
	// Each letter of a log is a record that is 2 hours old, a new one, or the empty batch of 10 offsets that follows a power loss.
	row := func(letters, retentionMs string, deletes bool, want int64) {
		scenario(t, letters+" "+retentionMs, func(f *fixture) {
			log, written := f.log(), new(fakeTopic)
			for _, letter := range letters {
				written.end = log.Offsets().End
				if letter == '-' {
					f.must(log.ContinueAt(written.end+10, sourceEpoch+metadata.EpochMargin))
					continue
				}
				written.write(map[rune]time.Duration{'o': 2 * time.Hour}[letter], nil)
				b := written.batches[len(written.batches)-1]
				b.SetLeaderEpoch(sourceEpoch + metadata.EpochMargin)
				_, err := log.AppendMirrored(b, math.MaxInt32)
				f.must(err)
			}
			c := log.Config()
			c.Delete = deletes
			log.SetConfig(c)
			time.Sleep(time.Millisecond)
			wantEqual(f.T, expiring(f.hosted(), map[string]string{"retention.ms": retentionMs}), want)
		})
	}
	const hour = "3600000"
	row("", hour, true, 0)
	row("nn", hour, true, 0)
	row("oon", hour, true, 2)
	row("ooo", hour, true, 3)
	row("oon", "0", true, 3)
	row("oon", "-1", true, 0)
	row("oon", "", true, 0)
	row("oon", hour, false, 0)
	row("-", hour, true, 0)
	row("--n", hour, true, 0)
	row("-oon", hour, true, 2)
	row("oo-n", hour, true, 2)
	row("-o-", hour, true, 1)
}
