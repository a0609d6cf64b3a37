//go:build linux

package main

import (
	"fmt"
	"strings"
	"testing"
)

func TestCompare(t *testing.T) {
	// f takes the clients' events, and the records that the audit finds "visible" or only "stored".
	f := func(events string, want map[kind]int) {
		t.Helper()
		h := newHistory()
		h.register(plan{name: "p", role: "transact"})
		h.register(plan{name: "c", role: "consume", id: "g"})
		a := audit{stored: map[record][]int64{}, visible: map[record]bool{}, stable: map[partition]int64{}}
		for line := range strings.SplitSeq(events, "; ") {
			var first string
			var r record
			var offset int64
			fmt.Sscan(line, &first, &r.partition.topic, &r.partition.index, &offset, &r.value)
			switch first {
			case "writeback":
				h.countWriteback()
			case "cut":
				h.countCut()
			case "visible":
				a.visible[r] = true
				fallthrough
			case "stored":
				a.stored[r] = append(a.stored[r], offset)
				a.stable[r.partition] = 100
			default:
				h.add(line)
			}
		}
		var got findings
		h.compare(a, &got)
		for k := range kindCount {
			if len(got[k]) != want[k] {
				t.Errorf("%s: got %q, want %d", kinds[k].name, got[k], want[k])
			}
		}
	}
	type counts = map[kind]int

	f("acked p plain 0 5 p:1; visible plain 0 5 p:1; read c plain 0 5 p:1; confirmed c; read c plain 0 6 last:1", nil)
	f("acked p plain 0 5 p:1; writeback", counts{lost: 1, lostFromDisk: 1})
	f("acked p plain 0 5 p:1; cut; writeback", counts{lost: 1})
	f("read c plain 0 5 p:1", counts{lost: 1})
	f("read c plain 0 5 p:1; visible plain 0 5 p:2; visible plain 0 6 p:1", counts{reusedOffsets: 1})
	f("fatal p early; cut; fatal p late", counts{fatalErrors: 1})
	f("writeback; acked p plain 0 5 p:1; acked p plain 0 5 p:2; visible plain 0 5 p:2", counts{lost: 1, reusedOffsets: 1})
	f("visible plain 0 5 p:1; visible plain 0 6 p:1", counts{duplicated: 1})

	f("acked p compacted 0 5 p:1; visible compacted 0 7 p:3", nil)
	f("writeback; acked p compacted 0 5 p:3; visible compacted 0 7 p:4", counts{lost: 1})

	const there = "visible plain 0 5 p:1; "
	f(there+"withheld c plain 0 5 p:1; confirmed c; read c plain 0 5 p:1", nil)
	f(there+"read c plain 0 5 p:1; unconfirmed c; withheld c plain 0 5 p:1", counts{notRedelivered: 1})
	f(there+"read c plain 0 5 p:1; confirmed c; withheld c plain 0 5 p:1; read c plain 0 5 p:1", counts{repeated: 2})
	f(there+"read c plain 0 5 p:1; unconfirmed c; confirmed c; read c plain 0 5 p:1", nil)
	f(there+"read c plain 0 5 p:1; confirmed c; read c plain 0 5 p:1", counts{repeated: 1})
	f("visible plain 0 5 p:1", nil)
	f("visible plain 0 5 p:1; read c plain 0 6 last:1", counts{skipped: 1})

	f("acked p transactions 0 5 p:1; stored transactions 0 5 p:1", nil)
	f("read c transactions 0 5 p:1", counts{abortedRead: 1})
	f("visible transactions 0 5 p:1", counts{abortedRead: 1})
	const committed = "acked p transactions 0 5 p:2; committing p p:2; committed p p:2; visible transactions 1 5 p:2; visible transactions 2 5 p:2; "
	f(committed+"visible transactions 0 5 p:2", nil)
	f(committed+"stored transactions 0 5 p:2", counts{lost: 1, partialTransactions: 1})
	f(committed+"stored transactions 0 100 p:2", nil) // after an open transaction

	const whole = committed + "visible transactions 0 5 p:2; "
	f(whole+"offset p 1 -1; offset p 2 2; offset p 3 2", nil)
	f(whole+"offset p 3 -1", counts{partialTransactions: 1})
	f(whole+"offset p 3 3", counts{abortedRead: 1})
	f(whole+"committing p p:4; offset p 4 2", nil)
	f(whole+"committing p p:4; offset p 4 4", counts{partialTransactions: 1})
}

func TestViolation(t *testing.T) {
	with := func(broker, cut, mode string, found ...kind) result {
		r := result{cell: cell{broker, cut, mode, "ext4"}}
		for _, k := range found {
			r.findings.add(k, "one")
		}
		return r
	}
	f := func(k kind, cut, mode string, want bool, others ...result) {
		t.Helper()
		if got := with(gregor, cut, mode, k).violation(k, others); (got != "") != want {
			t.Errorf("%s in %s/%s: got the violation %q, want one: %t", kinds[k].name, cut, mode, got, want)
		}
	}
	f(lost, single, interval, false)
	f(lost, single, "default", true, with(kafka, single, "default", lost))
	f(lost, oneOfThree, interval, true)
	f(reusedOffsets, single, interval, true, with(kafka, single, "default", reusedOffsets))
	f(abortedRead, single, interval, true, with(kafka, single, "default", abortedRead))
	f(skipped, single, interval, true, with(kafka, single, "default", lost), with(kafka, oneOfThree, "default", skipped))
	f(skipped, single, interval, false, with(kafka, single, "default"), with(kafka, "all-three", "default", skipped))
	f(fatalErrors, single, "default", true, with(kafka, single, "default", fatalErrors))
	f(fatalErrors, single, interval, false)
}
