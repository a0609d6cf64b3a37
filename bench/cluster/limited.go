//go:build linux

package main

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/bench/internal/memgroup"
)

var memoryLimit = flag.Int64("memory", 0, "run each gregor node in a control group of this many MiB, and fail if the kernel kills one")

// limited returns the command of a node, in a new control group if -memory asks for one.
func (c *cluster) limited(command []string) []string {
	if *memoryLimit == 0 || c.kafka {
		return command
	}
	group, err := memgroup.New("", *memoryLimit<<20)
	c.must(err)
	c.groups = append(c.groups, group)
	c.cleanups = append(c.cleanups, group.Remove)
	return group.Wrap(command)
}

var anonymousLine = regexp.MustCompile(`RssAnon:\s+(\d+)`)

// watchMemory samples the nodes until the returned function is called, which reports the highest sample. The kernel can reclaim
// all other memory of a node.
func (c *cluster) watchMemory() (end func()) {
	if len(c.groups) == 0 {
		return func() {}
	}
	var ended atomic.Bool
	peak := make(chan int64)
	go func() {
		var highest int64
		for !ended.Load() {
			for i, group := range c.groups[:c.size] {
				if group.Killed() {
					fail(fmt.Errorf("the kernel has killed node %d for lack of memory", i+1))
				}
				status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", c.processes[i+1].Process.Pid)) // a measurement may stop a node
				if m := anonymousLine.FindSubmatch(status); m != nil {
					kibibytes, _ := strconv.ParseInt(string(m[1]), 10, 64)
					highest = max(highest, kibibytes<<10)
				}
			}
			time.Sleep(50 * time.Millisecond)
		}
		peak <- highest
	}()
	return func() {
		ended.Store(true)
		c.reportMemory(fmt.Sprintf("highest anonymous memory of a node in %d MiB", *memoryLimit), <-peak)
	}
}
