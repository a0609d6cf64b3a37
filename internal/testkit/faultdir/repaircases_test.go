package faultdir

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/testkit/race"
)

// TestRepairCases repeats faults that random runs seldom reach.
func TestRepairCases(t *testing.T) {
	all := allFixtures(t)
	for _, run := range []string{
		"compaction-4.4.0/before clean: empty before/c-headers-0/00000000000000000240.log",
		"compaction-4.4.0/before2 killed: flip before2/c-lag-0/00000000000000000663.log 13 3",
		"compaction-4.4.0/after clean: truncated after/c-txn-open-0/00000000000000000000.log 0",
		"compaction-4.4.0/after killed: missing after/c-lz4-0/00000000000000000000.log quietly",
		"compaction-4.4.0/after3 killed: swapped after3/c-1s-0/00000000000000000000.log after3/c-1s-0/00000000000000000601.log",
		"kafka-0.8.2.2/data killed: missing data/compact-0/00000000000000000487.log quietly",
		"kafka-4.4.0-old-formats/cleaned killed: swapped cleaned/k0.8.2.2.compact-gzip-0/00000000000000000000.log cleaned/k0.8.2.2.compact-gzip-0/00000000000000000654.log quietly",
		"kafka-4.4.0-three-nodes/data3 clean: older data3/diverged-0/leader-epoch-checkpoint",
		"compaction-4.4.0/after3 clean: flip after3/c-delete-0/leader-epoch-checkpoint 10 1",
		"kafka-4.4.0-three-nodes/data2 clean: missing data2/__transaction_state-0",
		"kafka-4.4.0-kraft-dynamic/data killed: missing data/meta-grown-1",
		"kafka-4.4.0-three-nodes/data1 clean: missing data1/__transaction_state-1",
		"kafka-1.1.1-mixed/data clean: doubled data/log-start-offset-checkpoint",
		"kafka-4.4.0-old-formats/cleaned clean: truncated cleaned/log-start-offset-checkpoint 0",
		"compaction-4.4.0/after3 clean: swapped after3/c-1s-0/00000000000000000000.log after3/c-txn-keep-1/00000000000000000417.log",
		"kafka-4.4.0-old-formats/data clean: missing data/k1.1.1.v1-none-0",
		"kafka-4.4.0-old-formats/data killed: flip data/__cluster_metadata-0/00000000000000000000.log 23301 4",
		"kafka-4.4.0-kraft/data killed: older data/deleted-0/00000000000000000000.log",
		"compaction-4.4.0/after2 clean: truncated after2/c-txn-keep-1/00000000000000000280.log 1306",
		"compaction-4.4.0/after3 killed: swapped after3/c-append-0/00000000000000000463.log after3/c-producers-0/00000000000000000584.log",
		"kafka-3.9.1-kraft/data killed: swapped data/__consumer_offsets-2/00000000000000000000.log data/time-append-zstd-0/00000000000000000000.log",
		"compaction-4.4.0/after3 clean: swapped after3/c-lag-0/00000000000000000663.log after3/c-txn-open-1/00000000000000000005.log quietly",
		"gregor killed: missing data-a/deleted-1/00000000000000000000.log",
		"gregor killed: zero data-a/transactions-1/00000000000000000092.log 1855 310",
		"compaction-4.4.0/before2 clean: flip before2/c-txn-0/00000000000000000363.log 905 5",
		"compaction-4.4.0/before2 clean: swapped before2/c-txn-0/00000000000000000009.txnindex before2/c-txn-keep-1/00000000000000000142.txnindex",
		"kafka-4.4.0-old-formats/data killed: swapped data/k0.10.2.2.format-v0-0/00000000000000000254.log data/k0.10.2.2.format-v0-0/00000000000000000294.log",
		"compaction-4.4.0/after clean: swapped after/c-1s-0/00000000000000000120.log after/c-txn-keep-1/00000000000000000142.log",
		"kafka-4.4.0-old-formats/cleaned killed: empty cleaned/k0.8.2.2.compact-short-0/00000000000000000000.log",
		"kafka-4.4.0-three-nodes/data1 clean: zero data1/txn-1/00000000000000000000.txnindex 27 7",
		"compaction-4.4.0/before2 clean: swapped before2/c-zstd-0/00000000000000000329.log before2/c-producers-old-0/00000000000000000494.log",
		"compaction-4.4.0/after clean: swapped after/c-zstd-0/00000000000000000601.timeindex after/c-txn-1/00000000000000000000.timeindex",
		"compaction-4.4.0/after2 killed: swapped after2/c-append-0/00000000000000000601.log after2/c-txn-keep-0/00000000000000000363.log quietly",
		"compaction-4.4.0/after killed: zero after/c-txn-open-1/00000000000000000005.log 1234 98",
		"kafka-4.4.0-old-formats/data clean: swapped data/k0.8.2.2.compact-0/00000000000000000000.log data/k0.8.2.2.compact-0/00000000000000000487.log",
		"kafka-4.4.0-old-formats/data killed: truncated data/k1.1.1.compact-up-0/00000000000000000406.log 120",
		"compaction-4.4.0/after3 killed: swapped after3/c-producers-old-0/00000000000000000998.log after3/c-append-gzip-0/00000000000000000308.log",
	} {
		name, text, _ := strings.Cut(run, ": ")
		i := slices.IndexFunc(all, func(s *Fixture) bool { return s.Name == name })
		if i < 0 && race.Enabled {
			continue // these runs have fewer fixtures
		}
		if i < 0 {
			t.Fatalf("case %q has no fixture", run)
		}
		fault, err := all[i].parseFault(text)
		if err := errors.Join(err, all[i].Prepare()); err != nil {
			t.Fatal(err)
		}
		repairBothWays(t, all[i], Run{Fixture: name, Faults: []Fault{fault}}, all[i].sources)
	}
}
