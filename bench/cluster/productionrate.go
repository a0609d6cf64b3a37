//go:build linux

package main

import (
	"log"
	"time"
)

// A server sustains a rate if the end-to-end p99 is at most sustainedLatency, and no record is missing drainTimeout after
// the last one was due. Latencies count from the due time, so a growing backlog in a client or a broker exceeds them.
const (
	sustainedLatency = 2 * time.Second
	drainTimeout     = 4 * time.Second
)

func (r productionRun) sustained() bool {
	return r.complete && quantile(r.consumed, 0.99) <= sustainedLatency
}

// try runs one step of the search. If the result is incomplete, the load cannot be run again.
func (l *productionLoad) try(rate int) productionRun {
	r := l.run(rate, zoneRoundTrip, *productionTime, drainTimeout)
	if r.complete {
		log.Printf("%d records/s: end-to-end p99 of %v, CPU time of %v per record", rate, quantile(r.consumed, 0.99), r.cpu/time.Duration(len(r.produced)))
	} else {
		log.Printf("%d records/s: records are missing after %v", rate, drainTimeout)
	}
	return r
}

// searchRate doubles the rate until it is not sustained, and returns the earlier runs.
func searchRate(rate int, try func(rate int) productionRun) (sustained []productionRun) {
	for r := try(rate); r.sustained(); r = try(2 * r.rate) {
		sustained = append(sustained, r)
	}
	return sustained
}

// reportCommonRate reports a server's highest rate, and its run at the highest rate that all servers have sustained. It stops
// the nodes, so that the remaining servers have the machine to themselves.
func reportCommonRate(c *cluster, sustained []productionRun) {
	if len(sustained) == 0 {
		log.Printf("%d records/s were not sustained; lower -production.rate to find a rate that all servers sustain", *productionRate)
	} else {
		c.report("highest sustained rate, in steps of a factor of 2", "per second", float64(sustained[len(sustained)-1].rate))
	}
	*c.commonSteps = min(*c.commonSteps, len(sustained))
	c.kill()
	c.endTurn()
	if *c.commonSteps > 0 {
		sustained[*c.commonSteps-1].report(c, "highest common rate, ")
	}
}
