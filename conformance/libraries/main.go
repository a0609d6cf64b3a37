//go:build linux

package main

import (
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

const gregor, kafka = "gregor", "kafka"

type options struct {
	gregor   string
	java     []string // the command without a main class
	programs string   // the folder with the clients' programs
	logs     string
	images   string
}

// A cell is one combination of the matrix.
type cell struct {
	broker string
	event  event
}

func (c cell) String() string { return c.broker + "-" + c.event.name }

func main() {
	var o options
	flag.StringVar(&o.gregor, "gregor", "", "the gregor binary")
	flag.StringVar(&o.logs, "dir", "", "the folder for the results")
	flag.StringVar(&o.programs, "programs", "", "the folder with the clients' programs")
	brokers := flag.String("brokers", gregor, "gregor, kafka or both, separated by a space")
	names := flag.String("events", "", "the events, separated by spaces (default all)")
	concurrency := flag.Int("cells", 2, "how many cells run at a time")
	flag.Parse()
	o.java = flag.Args()
	o.images = filepath.Join(o.logs, "images")

	cells, err := chooseCells(strings.Fields(*brokers), strings.Fields(*names))
	if err != nil {
		log.Fatal(err)
	}
	control, err := parseControl(recordedControl)
	if err != nil {
		log.Fatal(err)
	}
	if err := diskcluster.Prepare(o.images); err != nil {
		log.Fatal(err)
	}
	results := runCells(o, cells, *concurrency)
	for _, r := range results {
		if r.broker == kafka && r.err == nil {
			control.add(r)
		}
	}
	for _, r := range results {
		printVerdict(o, r, control)
	}
	table := matrix(results)
	fmt.Print(table)
	save(filepath.Join(o.logs, "matrix.md"), table)
	save(filepath.Join(o.logs, "kafka.txt"), control.String())
}

func chooseCells(brokers, names []string) ([]cell, error) {
	for _, name := range names {
		if !slices.ContainsFunc(events, func(e event) bool { return e.name == name }) {
			return nil, fmt.Errorf("there is no event %s; conformance/libraries/events.go lists them", name)
		}
	}
	var cells []cell
	for _, broker := range brokers {
		for _, e := range events {
			chosen := len(names) == 0 || slices.Contains(names, e.name)
			if chosen && (broker == gregor && !e.onlyKafka || broker == kafka && !e.onlyGregor) {
				cells = append(cells, cell{broker, e})
			}
		}
	}
	return cells, nil
}

// runCells runs several cells at a time, because they mostly wait.
func runCells(o options, cells []cell, concurrency int) []result {
	results := make([]result, len(cells))
	slots := make(chan struct{}, concurrency)
	var running sync.WaitGroup
	for i, c := range cells {
		slots <- struct{}{}
		running.Go(func() {
			defer func() { <-slots }()
			results[i] = runCell(o, c, 21000+20*i)
			save(filepath.Join(o.logs, c.String(), "findings.txt"), results[i].describe())
		})
	}
	running.Wait()
	return results
}

func save(path, text string) {
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		log.Print(err)
	}
}

func printVerdict(o options, r result, c control) {
	failures := c.violations(r)
	switch {
	case len(failures) > 0:
		fmt.Printf("FAIL %v (see %s)\n", r.cell, filepath.Join(o.logs, r.String()))
		for _, text := range failures {
			fmt.Printf("     %.400s\n", strings.ReplaceAll(text, "\n", "; "))
		}
	case r.broker == kafka:
		fmt.Printf("ok   %v is measured\n", r.cell)
	default:
		fmt.Printf("ok   %v: no library is worse off than on Kafka\n", r.cell)
	}
}
