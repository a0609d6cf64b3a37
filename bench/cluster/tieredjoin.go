//go:build linux

package main

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/tier/catalog"
)

// tierJoin measures the time until a new replica of a partition with 100 GB of remote data is in sync.
func tierJoin(c *cluster) {
	const segments, segmentBytes = 100, 1e9
	c.fillTier(1<<20, 600_000, segments) // one batch fills a segment
	total := c.inflateTier(segmentBytes)
	var times []float64
	for round := range int32(*tierRounds) {
		c.endTurn()
		began := time.Now()
		c.reassign(1, 2+round%2)
		times = append(times, time.Since(began).Seconds()*1000)
		c.reassign(1)
	}
	c.report(fmt.Sprintf("a new replica joins the ISR with %.0f GB remote, slowest round", float64(total)/1e9), "ms", quantile(times, 1))
}

// inflateTier replaces every remote segment of a folder tier with one whose log is extended to size by a hole. It
// returns the total size.
func (c *cluster) inflateTier(size int64) (total int64) {
	const latest = -1
	var metadata bytes.Buffer
	leader := c.metadata(1, topic.RemoteLogMetadata).Topics[0].Partitions[0].Leader
	c.drain(&metadata, c.clients[leader], topic.RemoteLogMetadata, c.listOffset(leader, topic.RemoteLogMetadata, latest))
	known := catalog.NewMemory()
	for b, err := range record.Batches(metadata.Bytes()) {
		c.must(err)
		for r, err := range b.Records() {
			c.must(errors.Join(err, known.Replay(r.Value)))
		}
	}
	views, err := known.Partitions()
	c.must(err)
	b := record.NewBuilder(record.BuilderOptions{})
	write := func(encode func([]byte, *remote.Segment) []byte, s remote.Segment, state remote.State) {
		s.State = state
		c.must(b.Append(record.Record{Offset: int64(b.Count()), Timestamp: time.Now().UnixMilli(), Value: encode(nil, &s)}))
	}
	for old := range views[0].All() {
		s := old
		s.ID, s.Size, s.Custom = uuid.New(), size, nil
		files, err := filepath.Glob(filepath.Join(c.dir, "remote", "*", "*", "*"+old.ID.String()+".*"))
		c.must(err)
		for _, name := range files {
			renamed := strings.Replace(name, old.ID.String(), s.ID.String(), 1)
			c.must(os.Rename(name, renamed))
			if filepath.Ext(name) == ".log" {
				c.must(os.Truncate(renamed, size))
				total += size
			}
		}
		write(catalog.AppendSegment, s, remote.CopyStarted)
		write(catalog.AppendUpdate, s, remote.CopyFinished)
		write(catalog.AppendUpdate, old, remote.DeleteStarted)
		write(catalog.AppendUpdate, old, remote.DeleteFinished)
	}
	if len(c.produce(c.clients[leader], topic.RemoteLogMetadata, []int32{0}, b.Build(), -1)) > 0 {
		c.must(errors.New("the metadata of the sparse segments was rejected"))
	}
	time.Sleep(500 * time.Millisecond) // until the brokers have read it
	return total
}
