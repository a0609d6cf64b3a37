//go:build linux

package main

import (
	"flag"
	"fmt"
	"log"

	"github.com/gregor-kafka/gregor/bench/internal/memgroup"
)

var (
	limitPartitions = flag.Int("aged.limit.partitions", 2000, "partitions of -what agedlimit")
	limitMiB        = flag.Int64("aged.limit.mib", 256, "memory limit of -what agedlimit, which includes the page cache")
	limitParent     = flag.String("aged.limit.cgroup", "", "`DIRECTORY` of the cgroup in which -what agedlimit creates its own (default: that of this process)")
)

// agedLimit runs all loads on one process in a cgroup. If the kernel kills the broker, that is the result.
func agedLimit(a *agedNode) error {
	group, err := memgroup.New(*limitParent, *limitMiB<<20)
	if err != nil {
		return fmt.Errorf("-aged.limit.cgroup: %w", err)
	}
	a.cleanups = append(a.cleanups, group.Remove)
	b := installBusy(a, *limitPartitions)
	a.command = group.Wrap(a.command)
	a.endTurn = func() {} // this broker's background tasks would disturb the other servers
	for _, step := range []func() error{
		func() error { return a.startCold(b.topics()...) },
		func() error { return a.writeToAll(b.main) },
		func() error { return a.tail(b.main, "on Kafka's files") },
		func() error { return a.waitForDisk(b.main) },
		b.measure,
		func() error { return a.readOldRecords(b.main, 1, "cold") },
	} {
		err = step()
		if err != nil {
			break
		}
	}
	figure := fmt.Sprintf("%d partitions complete in %d MiB", *limitPartitions, *limitMiB)
	switch {
	case err == nil:
		a.report(figure, "1 if true", 1)
	case group.Killed():
		log.Printf("the kernel killed the broker at the memory limit: %v", err)
		a.report(figure, "1 if true", 0)
	default:
		return err
	}
	return nil
}
