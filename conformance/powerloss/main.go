//go:build linux

package main

import (
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/gregor-kafka/gregor/conformance/diskcluster"
)

const (
	gregor, kafka      = "gregor", "kafka"
	single, oneOfThree = "single", "one-of-three" // the third cut is all-three
	interval           = "interval"               // the other mode is default
)

// A cell is one combination of the matrix.
type cell struct{ broker, cut, mode, filesystem string }

func (c cell) String() string { return c.broker + "/" + c.cut + "/" + c.mode + "/" + c.filesystem }
func (c cell) folder() string { return strings.ReplaceAll(c.String(), "/", "-") }

func (c cell) nodes() int {
	if c.cut == single {
		return 1
	}
	return 3
}

// lossy reports whether all replicas can lose acknowledged records. Kafka does not sync them by default.
func (c cell) lossy() bool { return c.cut != oneOfThree && (c.mode == interval || c.broker == kafka) }

type options struct {
	gregor string
	java   []string // the command without a main class
	logs   string
	images string
	seed   uint64

	cutsPerCell int
}

func main() {
	var o options
	flag.StringVar(&o.gregor, "gregor", "", "the gregor binary")
	flag.StringVar(&o.logs, "dir", "", "the folder for the results")
	flag.Uint64Var(&o.seed, "seed", 1, "chooses the IDs of groups and transactions, and the times of the writeback and the cuts")
	flag.IntVar(&o.cutsPerCell, "cuts", 1+len(situations), "the number of cuts in each cell of gregor")
	names := flag.String("cells", "", "the cells, separated by spaces")
	flag.Parse()
	o.java, o.images = flag.Args(), filepath.Join(o.logs, "images")
	var cells []cell
	for name := range strings.FieldsSeq(*names) {
		words := strings.Split(name, "/")
		if len(words) != 4 {
			log.Fatalf("the cell %s is not BROKER/CUT/MODE/FILESYSTEM", name)
		}
		cells = append(cells, cell{words[0], words[1], words[2], words[3]})
	}
	if err := diskcluster.Prepare(o.images); err != nil {
		log.Fatal(err)
	}
	results, cuts := runCells(o, cells), 0
	for _, r := range results {
		printVerdict(o, r, results)
		cuts += r.cuts
	}
	fmt.Printf("     %d cuts in all\n", cuts)
}

// runCells runs several cells at a time, because they mostly wait.
func runCells(o options, cells []cell) []result {
	concurrency := 3
	if slices.ContainsFunc(cells, func(c cell) bool { return c.broker == kafka }) {
		concurrency = 2
	}
	results, slots := make([]result, len(cells)), make(chan struct{}, concurrency)
	var running sync.WaitGroup
	for i, c := range cells {
		slots <- struct{}{}
		running.Go(func() {
			defer func() { <-slots }()
			port := 21000 + 10*i
			results[i] = runCell(o, c, port)
			if errors.Is(results[i].err, errNothingLost) { // any process of the machine can call sync
				results[i] = runCell(o, c, port)
			}
			saveFindings(o, results[i])
			printCounts(results[i])
		})
	}
	running.Wait()
	return results
}

func saveFindings(o options, r result) {
	var text strings.Builder
	for k, found := range r.findings {
		for _, description := range r.findings.describe(kind(k), len(found)) {
			fmt.Fprintf(&text, "%s: %s\n", kinds[k].name, description)
		}
	}
	if err := os.WriteFile(filepath.Join(o.logs, r.folder(), "findings.txt"), []byte(text.String()), 0o644); err != nil {
		log.Print(err)
	}
}

// printCounts prints how often a cell has shown each kind.
func printCounts(r result) {
	var text strings.Builder
	fmt.Fprintf(&text, "     %v: %d cuts, %d of them in moves and %d on full disks; %d records acknowledged, %d withheld; %d group offsets read\n",
		r.cell, r.cuts, r.cutsInMoves, r.cutsOnFullDisks, r.acked, r.withheld, r.offsets)
	for k, found := range r.findings {
		if len(found) > 0 {
			fmt.Fprintf(&text, "     %6d %s\n", len(found), kinds[k].name)
		}
	}
	fmt.Print(text.String())
}

func printVerdict(o options, r result, all []result) {
	var failures []string
	if r.err != nil {
		failures = append(failures, r.err.Error())
	}
	for k, found := range r.findings {
		if reason := r.violation(kind(k), all); r.broker == gregor && reason != "" {
			failures = append(failures, fmt.Sprintf("%d %s, but %s:\n  %s", len(found), kinds[k].name, reason, strings.Join(r.findings.describe(kind(k), 4), "\n  ")))
		}
	}
	switch {
	case len(failures) > 0:
		fmt.Printf("FAIL %v with seed %d (see %s)\n", r.cell, o.seed, filepath.Join(o.logs, r.folder()))
		for line := range strings.Lines(strings.Join(failures, "\n")) {
			fmt.Printf("     %.600s\n", strings.TrimRight(line, "\n"))
		}
	case r.broker == kafka:
		fmt.Printf("ok   %v is measured\n", r.cell)
	default:
		fmt.Printf("ok   %v keeps its promises\n", r.cell)
	}
}
