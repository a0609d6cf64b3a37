package scale

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"time"
)

// A cost is the sum over all occurrences of an event. It includes the idle work during that time.
type cost struct {
	count              int
	took               time.Duration
	controller, broker time.Duration // the CPU time of the active controller, and the mean of the complete brokers
	records, bytes     int64         // of the metadata log; the bytes are those that one broker receives, with framing
	requests           map[string]int64
}

// String returns the mean of one occurrence.
func (k *cost) String() string {
	n := time.Duration(k.count)
	requests := map[string]float32{}
	for api, count := range k.requests {
		if count > 0 {
			requests[api] = float32(count) / float32(n)
		}
	}
	return fmt.Sprintf("%v; CPU: controller %v, broker %v; %d records, %d bytes; requests %v", (k.took / n).Round(time.Millisecond),
		(k.controller / n).Round(time.Microsecond), (k.broker / n).Round(time.Microsecond), k.records/int64(n), k.bytes/int64(n), requests)
}

// A meter measures the events of a cluster.
type meter struct {
	*largeCluster
	profiler *profiler // nil if CPU time is not measured
	events   []string  // in the order of their first occurrence
	costs    map[string]*cost
}

var (
	requestsSeries = regexp.MustCompile(`(?m)^kafka_network_requestmetrics_requests_total\{request="(\w+)".* (\d+)$`)
	fetchedSeries  = regexp.MustCompile(`(?m)^kafka_server_raftchannelmetrics_incoming_(byte)_total (\d+)$`)
)

// scrape sums the second submatch of a node's series by the first.
func (m *meter) scrape(id int, series *regexp.Regexp) map[string]int64 {
	_, body := m.Get(id, "/metrics")
	sums := map[string]int64{}
	for _, match := range series.FindAllStringSubmatch(body, -1) {
		n, err := strconv.ParseInt(match[2], 10, 64)
		m.Must(err)
		sums[match[1]] += n
	}
	return sums
}

// measure adds the cost of work, in which an event occurs count times. sampleNode is a complete broker that keeps running.
func (m *meter) measure(event string, count, sampleNode int, work func()) {
	if m.costs[event] == nil {
		m.events, m.costs[event] = append(m.events, event), &cost{requests: map[string]int64{}}
	}
	k, requests := m.costs[event], map[int]map[string]int64{}
	for _, id := range controllerIDs {
		requests[id] = m.scrape(id, requestsSeries)
	}
	bytes, offset, began := m.scrape(sampleNode, fetchedSeries)["byte"], m.image().Offset, time.Now()
	cpu := m.cpuOf(fmt.Sprint(event, " ", k.count), work)
	active := m.activeController()
	k.count += count
	k.took += time.Since(began)
	k.records += m.image().Offset - offset
	k.bytes += m.scrape(sampleNode, fetchedSeries)["byte"] - bytes
	for api, n := range m.scrape(active, requestsSeries) {
		k.requests[api] += n - requests[active][api]
	}
	k.controller += cpu[active]
	for _, id := range m.complete {
		k.broker += cpu[id] / time.Duration(len(m.complete))
	}
}

func (m *meter) cpuOf(name string, work func()) map[int]time.Duration {
	if m.profiler == nil {
		work()
		return nil
	}
	profile, err := m.profiler.profile(work)
	m.Must(err)
	if *profiles != "" {
		m.Must(os.WriteFile(filepath.Join(*profiles, strings.ReplaceAll(name, " ", "-")+".pprof"), profile, 0o644))
	}
	cpu, err := cpuByNode(profile)
	m.Must(err)
	return cpu
}

// heapOf kills a node, and returns by how many MiB the live heap shrinks. The node's disk stays.
func (m *meter) heapOf(id int) int64 {
	before := liveHeap()
	m.Kill(id)
	return (before - liveHeap()) >> 20
}

func liveHeap() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.GC() // empties the pools
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}
