package transactions

import (
	"regexp"
	"testing"

	"github.com/gregor-kafka/gregor/internal/testkit/tooltest"
)

func TestOpenTransaction(t *testing.T) {
	tooltest.WithCluster(t, 1, "", func(f *tooltest.Fixture) {
		matches := func(line, pattern string) {
			f.Helper()
			if out := f.Succeeds(Main, line); !regexp.MustCompile(pattern).MatchString(out) {
				f.Errorf("%s: no match for %s in\n%s", line, pattern, out)
			}
		}
		leaveOpen(f)
		matches("@ list", `\nt +\t1 +\t\d+ +\tOngoing`)
		matches("@ list --transactional-id-pattern x.*", `State\t\n$`)
		matches("@ describe --transactional-id t", `\tOngoing .*\ta-0 +\t\n$`)
		matches("@ describe-producers --topic a --partition 0", `\t0 +\t\n$`)
		matches("@ find-hanging --broker-id 1 --max-transaction-timeout 0", `\(min\)\t\n$`) // the coordinator knows it
		f.Fails(Main, "@ describe --transactional-id u", "the ID could not be found")
		f.Fails(Main, "@ describe-producers --topic a --partition 1", "Partition a-1 was not found")
		f.Fails(Main, "@ abort --topic a --partition 0 --start-offset 1", "Could not find any open transactions")
		f.Prints(Main, "@ abort --topic a --partition 0 --start-offset 0", "")
		matches("@ describe-producers --topic a --partition 0", `\tNone +\t\n$`)
		f.Prints(Main, "@ forceTerminateTransaction --transactionalId t", "")
		matches("@ list", `\tEmpty`)
	})
}
