package records

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/admin"
)

func TestOffsetRange(t *testing.T) {
	now := time.Date(2026, 3, 10, 14, 0, 0, 0, time.FixedZone("", 2*3600))
	show := func(p *admin.Position) string {
		if p == nil {
			return "none"
		}
		if at, ok := p.Instant(); ok {
			return at.UTC().Format("01-02T15:04:05")
		}
		return fmt.Sprint(p.Resolve(100, 200, -1))
	}
	f := func(values, want string) {
		t.Helper()
		var r OffsetRange
		var err error
		for value := range strings.SplitSeq(values, " ") {
			err = r.Add(value, now)
		}
		if got := show(r.From) + " " + show(r.To); err == nil && got != want || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %s, %v, want %s", values, got, err, want)
		}
	}
	f("beginning", "100 none")
	f("start:end", "100 200")
	f("stored", "none none")
	f("150:", "150 none")
	f("-10", "190 none")
	f("+10", "110 none")
	f("+1000", "200 none")
	f(":150", "none 150")
	f("110:120", "110 120")
	f("1h", "03-10T11:00:00 none")
	f("s@1700000000000 e@1700000001000", "11-14T22:13:20 11-14T22:13:21")
	f("@1700000000:1700000001000", "11-14T22:13:20 11-14T22:13:21")
	f("@0", "01-01T00:00:00 none")
	f("@2026-02-14:1h", "02-14T00:00:00 02-14T01:00:00")
	f("@2026-02-14T08:00:05Z:2026-02-14T11:00:00.5+01:00", "02-14T08:00:05 02-14T10:00:00")
	f("@-48h:-1d", "03-08T12:00:00 03-09T12:00:00")
	f("@-1m:end", "03-10T11:59:00 200")
	f("@:-1h", "none 03-10T11:00:00")
	f("s@1700000000", "write @1700000000000")
	for _, bad := range []string{"", ":", "@", "@:", "s@", "e@x", "+", "+-1", "1:2:3", "@-5", "@end", "+9223372036854775807", "first"} {
		f(bad, OffsetHelp)
	}
}
