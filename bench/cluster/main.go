//go:build linux

// Command cluster measures gregor, the replication floor (bench/floor) and Apache Kafka side by side on this machine.
// It prints the tables of docs/performance.md and bench/README.md, and draws the charts:
//
//	go -C bench run ./cluster -server 'gregor=../gregor serve --config' -floor /tmp/floor -server 'Kafka=./kafka.sh' -what node,copy
//
// Each measurement starts a new cluster of each server. Those that have rounds let the servers take turns, so that a
// change in the machine's speed affects all of them. It runs on Linux only, because it reads the CPU time and memory of
// other processes.
package main

import (
	"cmp"
	"flag"
	"fmt"
	"iter"
	"log"
	"maps"
	"math"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"
)

var (
	dir          = flag.String("dir", os.TempDir(), "directory for the brokers' data")
	port         = flag.Int("port", 18100, "the first of the free ports, of which each server needs 20")
	what         = flag.String("what", strings.Join(measurements(), ","), "the measurements to run; aged stands for "+strings.Join(agedMeasurements(), ",")+", which need FUSE")
	chart        = flag.String("chart", "", "write an SVG chart of the figures of -what node to this file")
	chartOfThree = flag.String("chart.replication", "", "write an SVG chart of the replication and failover times to this file")
	rounds       = flag.Int("rounds", 12, "rounds of -what basics, catchup, copy, share and sharelatency, of which the first third is a warm-up")
	fill         = flag.Int("catchup.mb", 1000, "megabytes that the follower of -what catchup has to fetch in each round")
	stored       = flag.Int("copy.mb", 300, "megabytes that -what copy produces in each round")
	sampled      = flag.Int("latency.records", 60_000, "records that -what latency produces, of which the first half is a warm-up")
	copied       = flag.Int("copy.bytes", 100_000, "batch size of -what copy")
	stormed      = flag.String("storm", "", "only authenticate 1,000 connections at once at this address; used by -what crowd")
	busy         = flag.Int("busy", 1000, "how many of 1,000 partitions receive records while their leader stops")
)

// A server is an implementation of a broker.
type server struct {
	name    string
	command []string // starts one node; the path of its server.properties is appended
	floor   bool     // it serves only the measurements in ofFloor
}

// ofFloor lists the measurements that the replication floor can serve.
var ofFloor = []string{"copy", "latency"}

// notOfKafka lists the measurements that bench/kafka.sh cannot serve: Kafka has no S3 plugin, its heap exceeds the
// limits of agedlimit and small, and it does not prompt clients to refresh their metadata.
var notOfKafka = []string{"tiers3", "tierlatency", "agedlimit", "small", "refresh"}

// charted lists the measurements of -chart.replication.
var charted = []string{"copy", "latency", "outage", "failover", "shutdown"}

var namedCommand = regexp.MustCompile(`^(\w+)=(.*)$`)

func parseServer(text string) (server, error) {
	s := server{name: "server"}
	if m := namedCommand.FindStringSubmatch(text); m != nil {
		s.name, text = m[1], m[2]
	}
	if s.command = strings.Fields(text); len(s.command) == 0 {
		return s, fmt.Errorf("server %s has no command", s.name)
	}
	return s, nil
}

func measurements() []string {
	return slices.Concat(slices.Sorted(maps.Keys(ofOneNode)), slices.Sorted(maps.Keys(ofThreeNodes)))
}

func agedMeasurements() []string { return slices.Sorted(maps.Keys(ofAgedNode)) }

func main() {
	var servers []server
	flag.Func("server", "`[NAME=]COMMAND` starts a node, with the path of its server.properties appended; repeat it to compare servers", func(text string) error {
		s, err := parseServer(text)
		servers = append(servers, s)
		return err
	})
	flag.Func("floor", "`PATH` of a build of bench/floor, which adds a column to -what "+strings.Join(ofFloor, " and "), func(path string) error {
		servers = append(servers, server{name: "floor", command: []string{path}, floor: true})
		return nil
	})
	flag.Parse()
	if *stormed != "" {
		storm(*stormed)
		return
	}
	if *s3Served {
		serveS3()
	}
	if len(servers) == 0 {
		servers = []server{{name: "gregor", command: []string{"gregor", "serve", "--config"}}}
	}
	if min(*rounds, *shapeRounds, *steadyRounds) < 1 || *fill < 1 || *copied < 1 || *stored*1e6 < 4**copied || *sampled < 4000 {
		log.Fatal("-rounds, -shapes.rounds, -steady.rounds, -catchup.mb and -copy.bytes must be positive, -copy.mb must hold 4 batches, and -latency.records must be at least 4000")
	}
	if *shareTime <= 0 || !slices.ContainsFunc(acknowledgementStyles, acknowledgementStyle.selected) {
		log.Fatal(`-share.time must be positive, and -share.acks must match a style, as "request", "type" and "ranges" do`)
	}
	if *tierMB < 300 || *tierRounds < 1 || *tierTime <= 0 || *s3Parallel < 1 {
		log.Fatal("-tier.mb must be at least 300, and -tier.rounds, -tier.time and -s3.parallel must be positive")
	}
	if *productionRate < 2 || *productionRate%2 != 0 || *productionTime < time.Second || *outageRate < outagePartitions {
		log.Fatalf("-production.rate must be positive and even, -production.time at least 1s, and -outage.rate at least %d", outagePartitions)
	}
	_, roundTripsErr := parseRoundTrips()
	_, shapesErr := selectedShapes()
	if err := cmp.Or(roundTripsErr, shapesErr, checkAgedFlags()); err != nil {
		log.Fatal(err)
	}
	var names []string
	known := append(measurements(), agedMeasurements()...)
	for name := range strings.SplitSeq(*what, ",") {
		switch {
		case name == "aged":
			names = append(names, agedMeasurements()...)
		case slices.Contains(known, name):
			names = append(names, name)
		default:
			log.Fatalf("-what: unknown measurement %q; choose from %v", name, known)
		}
	}
	failOnSignal()
	var all results
	for _, s := range servers {
		all.servers = append(all.servers, s.name)
	}
	for _, name := range names {
		compare(name, servers, &all)
	}
	fmt.Print(all.table())
	writeChart(*chart, all.chart("node"))
	writeChart(*chartOfThree, all.chart(charted...))
}

func writeChart(path, svg string) {
	if path == "" {
		return
	}
	if err := os.WriteFile(path, []byte(svg), 0o644); err != nil {
		log.Fatal(err)
	}
}

// turn is the index of the server that is being measured. It selects the ports.
var turn int

// compare runs one measurement on a new cluster of each server. Only one of them runs at a time: until it ends, or
// until it calls cluster.endTurn.
func compare(name string, servers []server, all *results) {
	resume := map[int]func() (struct{}, bool){}
	commonSteps := math.MaxInt
	for i, s := range servers {
		kafka := strings.HasSuffix(s.command[0], "kafka.sh")
		if s.floor && !slices.Contains(ofFloor, name) || kafka && slices.Contains(notOfKafka, name) {
			continue
		}
		resume[i], _ = iter.Pull(func(yield func(struct{}) bool) {
			measure(name, &cluster{command: s.command, kafka: kafka, commonSteps: &commonSteps, endTurn: func() { yield(struct{}{}) }, report: func(figure, unit string, value float64) {
				log.Printf("%s: %s: %s %s", s.name, figure, formatValue(value), unit)
				all.add(name, figure, unit, i, value)
			}})
		})
	}
	for len(resume) > 0 {
		for _, turn = range slices.Sorted(maps.Keys(resume)) {
			if _, more := resume[turn](); !more {
				delete(resume, turn)
			}
		}
	}
}

// measure starts the cluster, runs one measurement on it and removes it.
func measure(name string, c *cluster) {
	if ofAgedNode[name] != nil {
		measureAged(name, c)
		return
	}
	run := ofThreeNodes[name]
	c.size = 3
	if run == nil {
		c.size, run = 1, ofOneNode[name]
	}
	switch {
	case name == "outage":
		c.more, c.wiring = outageProperties, wiring{tls: *outageTLS}
	case name == "production", name == "distant":
		c.more, c.wiring = replicatedProperties, wiring{tls: name == "production", link: true}
	case name == "small":
		c.wiring = wiring{tls: true}
	case strings.HasPrefix(name, "share"), name == "shapes":
		c.more = shareProperties
	}
	c.start(tiers[name])
	defer c.remove()
	defer c.watchMemory()()
	run(c)
}

// afterWarmUp returns the median of the rounds after the first third.
func afterWarmUp(values []float64) float64 { return quantile(values[len(values)/3:], 0.5) }

// quantile sorts the list and returns its element at the fraction q.
func quantile[T cmp.Ordered](list []T, q float64) T {
	slices.Sort(list)
	return list[int(q*float64(len(list)-1))]
}
