//go:build linux

package main

import (
	"errors"
	"log"
	"os"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A logEnd has one more than the number and the offset of a partition's last record. A transactional record counts only if
// its COMMIT marker follows.
type logEnd struct{ seq, offset int64 }

type logEnds map[partition]logEnd

func (e logEnds) numbers() map[partition]int64 {
	numbers := map[partition]int64{}
	for p, end := range e {
		numbers[p] = end.seq
	}
	return numbers
}

// readEnds returns the end of the longest copy of each small partition in the nodes' files.
func (r *run) readEnds(nodes ...*node) (logEnds, error) {
	ends := logEnds{}
	for _, s := range r.ledger.selected(func(s *stream) bool { return slices.Contains(smallTopics, s.topic) }) {
		for _, n := range nodes {
			end, err := readEnd(n.disk.Segments(s.String()))
			if err != nil {
				return nil, err
			}
			if end.seq >= ends[s.partition].seq {
				ends[s.partition] = end
			}
		}
	}
	return ends, nil
}

// readEnd reads each segment up to its first invalid batch. It uses franz-go's decoder, so that the broker's own code does
// not decide what the broker may lose.
func readEnd(segments []string) (end logEnd, _ error) {
	var open logEnd
	for _, path := range segments {
		data, err := os.ReadFile(path)
		if err != nil && !errors.Is(err, os.ErrNotExist) { // compaction removes segments
			return end, err
		}
		read, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{KeepControlRecords: true},
			&kmsg.FetchResponseTopicPartition{RecordBatches: data}, kgo.DefaultDecompressor(), nil)
		for _, r := range read.Records {
			const commitKey = "\x00\x00\x00\x01"
			switch at := (logEnd{recordOf(r).seq + 1, r.Offset + 1}); {
			case !r.Attrs.IsTransactional():
				end = at
			case !r.Attrs.IsControl():
				open = at
			case string(r.Key) == commitKey:
				end = open
			default:
				open = end
			}
		}
	}
	return end, nil
}

// storedEnds returns what a cluster's files have after the last power loss. That must include all that the standby was known to have.
func (c *cluster) storedEnds() (logEnds, error) {
	ends, err := c.readEnds(c.nodes...)
	for p, end := range ends {
		if end.seq < c.synced[p] {
			return nil, failf("the files of the cluster %s lack the records %d to %d of %v", c.name, end.seq, c.synced[p]-1, p)
		}
	}
	log.Printf("the files of the cluster %s end before the records %v", c.name, ends.numbers())
	return ends, err
}
