package kafkatools_test

import (
	"regexp"
	"testing"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/transactions"
)

func TestOpenTransaction(t *testing.T) {
	withCluster(t, 1, "", func(f *fixture) {
		matches := func(line, pattern string) {
			f.Helper()
			if out := f.Succeeds(transactions.Main, line); !regexp.MustCompile(pattern).MatchString(out) {
				f.Errorf("%s: no match for %s in\n%s", line, pattern, out)
			}
		}
		leaveOpen(f)
		matches("@ list", `\nt +\t1 +\t\d+ +\tOngoing`)
		matches("@ list --transactional-id-pattern x.*", `State\t\n$`)
		matches("@ describe --transactional-id t", `\tOngoing .*\ta-0 +\t\n$`)
		matches("@ describe-producers --topic a --partition 0", `\t0 +\t\n$`)
		matches("@ find-hanging --broker-id 1 --max-transaction-timeout 0", `\(min\)\t\n$`) // the coordinator knows it
		f.Fails(transactions.Main, "@ describe --transactional-id u", "the ID could not be found")
		f.Fails(transactions.Main, "@ describe-producers --topic a --partition 1", "Partition a-1 was not found")
		f.Fails(transactions.Main, "@ abort --topic a --partition 0 --start-offset 1", "Could not find any open transactions")
		f.Prints(transactions.Main, "@ abort --topic a --partition 0 --start-offset 0", "")
		matches("@ describe-producers --topic a --partition 0", `\tNone +\t\n$`)
		f.Prints(transactions.Main, "@ forceTerminateTransaction --transactionalId t", "")
		matches("@ list", `\tEmpty`)
	})
}
