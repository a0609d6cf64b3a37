package broker

import (
	"testing"

	"github.com/gregor-kafka/gregor/internal/config"
)

func TestFetchersFollowTheCoresUnlessSet(t *testing.T) {
	for _, c := range []struct {
		settings             []string
		cores, brokers, want int
	}{
		{nil, 2, 3, 1}, {nil, 8, 3, 2}, {nil, 24, 3, 4}, {nil, 128, 3, 8}, {nil, 32, 30, 1}, {nil, 4, 1, 2},
		{[]string{"num.replica.fetchers=1"}, 128, 3, 1}, {[]string{"num.replica.fetchers=3"}, 2, 3, 3},
	} {
		parsed, _, err := config.Parse(nil, "", append(c.settings, "log.dirs=data"))
		if err != nil {
			t.Fatal(err)
		}
		if got := fetchersPerLeader(parsed, c.cores, c.brokers); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}
