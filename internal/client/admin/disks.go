package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension/timeseries"
)

// largestReplicas is the number of replicas that a Disk names.
const largestReplicas = 5

// A Disk is a log directory with the forecast for its volume.
type Disk struct {
	LogDir
	Forecast *timeseries.Forecast `json:"forecast,omitempty"` // nil if the broker keeps no time series
	Largest  []Replica            `json:"largest,omitempty"`

	TimeSeries *timeseries.Disk `json:"-"` // set together with Forecast
	Received   time.Time        `json:"-"` // when TimeSeries arrived
}

// DescribeDisks returns the log directories of the given brokers, or of all online brokers, sorted by broker and path.
// incomplete names the brokers that did not report theirs.
func (c *Client) DescribeDisks(ctx context.Context, brokers ...int32) (list []Disk, incomplete, err error) {
	c, release, err := c.reachable(ctx)
	if err != nil {
		return nil, nil, err
	}
	defer release()
	var fenced []int32
	if len(brokers) == 0 {
		fenced, _ = c.fencedBrokers(ctx) // Kafka lists them only since version 4.0
	}
	if brokers, err = chooseBrokers(c.outage.online, brokers); err != nil {
		return nil, nil, err
	}
	disks, failures := make([][]Disk, len(brokers)), make([]error, len(brokers))
	c.eachBroker(brokers, func(i int, _ kmsg.Requestor) {
		past, err := c.BrokerTimeSeries(ctx, brokers[i])
		if unreachable := c.outage.brokers[brokers[i]]; unreachable != nil || timedOut(err) {
			err = cmp.Or(unreachable, err)
			failures[i] = fmt.Errorf("broker %d %s: %w", brokers[i], whyNoResponse(err), err)
			return
		}
		l, err := c.listDirs(ctx, brokers[i:i+1], nil)
		disks[i], failures[i] = disksOf(l, past), err
	})
	for _, id := range fenced {
		failures = append(failures, fmt.Errorf("broker %d is offline or fenced", id))
	}
	if list, incomplete = slices.Concat(disks...), errors.Join(failures...); len(list) == 0 && Denied(incomplete) {
		return nil, nil, incomplete
	}
	return list, incomplete, nil
}

// disksOf combines the listing of one broker with its time series, which may be nil.
func disksOf(l dirListing, past *timeseries.Source) []Disk {
	slices.SortFunc(l.replicas, func(a, b Replica) int { return cmp.Or(cmp.Compare(b.Size, a.Size), a.Partition.Compare(b.Partition)) })
	disks := make([]Disk, len(l.dirs))
	for i, dir := range l.dirs {
		d := &disks[i]
		d.LogDir = dir
		for _, r := range l.replicas {
			if r.Path == dir.Path && len(d.Largest) < largestReplicas {
				d.Largest = append(d.Largest, r)
			}
		}
		if past == nil || !dir.Online {
			continue
		}
		if j := slices.IndexFunc(past.Disks, func(h timeseries.Disk) bool { return h.Path == dir.Path }); j >= 0 {
			d.TimeSeries, d.Received, d.Forecast = &past.Disks[j], past.Received, new(past.Disks[j].Forecast())
		}
	}
	return disks
}
