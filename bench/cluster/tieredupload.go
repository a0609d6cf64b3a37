//go:build linux

package main

import (
	"fmt"
	"time"
)

// tierUpload returns a measurement of how fast one partition uploads a backlog. The segments are small, so that the cost
// of each one shows.
func tierUpload(store string) func(*cluster) {
	const segments, batchesPerSegment, latestTiered = 16, 80, -5
	const batches = segments * batchesPerSegment
	return func(c *cluster) {
		var speeds []float64
		for round := range *tierRounds {
			c.endTurn()
			name := fmt.Sprint("t", round)
			c.createTiered(name, batchesPerSegment*tierBatch+tierBatch/2)
			c.setTopicConfig(name, "remote.log.copy.disable", "true")
			c.produceBatches(name, 0, tierBatch, batches+batchesPerSegment/2)
			began := time.Now()
			c.setTopicConfig(name, "remote.log.copy.disable", "false")
			for ; c.listOffset(1, name, latestTiered) < batches-1; time.Sleep(2 * time.Millisecond) {
				if time.Since(began) > 2*time.Minute {
					c.must(fmt.Errorf("the uploads end at offset %d of %d", c.listOffset(1, name, latestTiered), batches))
				}
			}
			speeds = append(speeds, batches*tierBatch/1e6/time.Since(began).Seconds())
		}
		c.report("uploads of 8 MB segments to "+store, "MB/s", afterWarmUp(speeds))
	}
}
