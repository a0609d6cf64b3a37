//go:build linux

// Command containers tests gregor's image in the place of Kafka's, under package sandbox.
//
// Each YAML file below testdata is a compose file. Services whose image is not gregor, such as ZooKeeper, are not
// started. The key x-test says what to expect, and a service's x-module says what a Testcontainers module does after it
// has started the container. The directory ./secrets has generated certificates.
//
// With -drivers, the real Testcontainers modules run instead, against an imitation of Docker's API.
//
// Run it in the directory conformance. It prints "ok NAME" or "FAIL NAME" for each case, and details to standard error.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/conformance/sandbox"
)

// A suite holds what all cases share.
type suite struct {
	image   *sandbox.Image
	dir     string // for temporary files; it has the directory secrets
	secrets *secrets

	drivers           string
	recreate, verbose bool
}

type testCase struct {
	name string
	run  func(context.Context) error
}

func main() {
	log.SetFlags(0)
	only := flag.String("run", "", "run only the cases whose names match this `pattern`")
	s := new(suite)
	flag.BoolVar(&s.recreate, "recreate", false, "also recreate the containers that have volumes, and check their data")
	flag.StringVar(&s.drivers, "drivers", "", "run the real modules, which containers.sh has installed in this `directory`")
	flag.BoolVar(&s.verbose, "v", false, "print the output of all containers")
	flag.Parse()
	failed, err := s.run(*only)
	if err != nil {
		log.Fatal(err)
	}
	if failed {
		os.Exit(1)
	}
}

func (s *suite) run(only string) (failed bool, err error) {
	pattern, err := regexp.Compile(only)
	if err != nil {
		return false, err
	}
	if s.dir, err = os.MkdirTemp("", "gregor-containers-"); err != nil {
		return false, err
	}
	defer os.RemoveAll(s.dir)
	if s.secrets, err = writeSecrets(filepath.Join(s.dir, "secrets")); err != nil {
		return false, err
	}
	if s.image, err = sandbox.Open(context.Background()); err != nil {
		return false, err
	}
	defer s.image.Close()
	if s.drivers != "" {
		return runCases(s.driverCases(s.drivers), pattern, 2), nil
	}
	cases, err := s.composeCases()
	if err != nil {
		return false, err
	}
	return runCases(cases, pattern, 8), nil
}

// composeCases returns a case for each compose file of testdata and deploy.
func (s *suite) composeCases() ([]testCase, error) {
	var cases []testCase
	add := func(name, file string, want *expectations) {
		cases = append(cases, testCase{name, func(ctx context.Context) error { return s.testCompose(ctx, file, want) }})
	}
	add("deploy/compose.cluster.yaml", "../deploy/compose.cluster.yaml", &expectations{
		Clients: []client{{Host: "localhost:9096"}, {Network: "kafka-2:19092"}}, Brokers: 3, KeepsData: true,
	})
	add("deploy/compose.yaml", "../deploy/compose.yaml", &expectations{
		Clients: []client{{Host: "localhost:9092"}, {Network: "kafka:19092"}}, KeepsData: true, Dev: true,
	})
	const testdata = "containers/testdata/"
	files, _ := filepath.Glob(testdata + "*/*.yaml") // the pattern is valid
	if files == nil {
		return nil, fmt.Errorf("%s has no compose files; run this program in the directory conformance", testdata)
	}
	for _, file := range files {
		add(strings.TrimSuffix(strings.TrimPrefix(file, testdata), ".yaml"), file, nil)
	}
	return cases, nil
}

func runCases(cases []testCase, only *regexp.Regexp, parallel int) (failed bool) {
	var mu sync.Mutex
	var running sync.WaitGroup
	slots := make(chan struct{}, parallel)
	for _, c := range cases {
		if !only.MatchString(c.name) {
			continue
		}
		slots <- struct{}{}
		running.Go(func() {
			defer func() { <-slots }()
			ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
			defer cancel()
			err := c.run(ctx)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				failed = true
				fmt.Println("FAIL", c.name)
				log.Printf("== %s: %v", c.name, err)
			} else {
				fmt.Println("ok  ", c.name)
			}
		})
	}
	running.Wait()
	return failed
}

// eventually repeats f until it succeeds, and returns its last error when ctx ends.
func eventually(ctx context.Context, f func() error) error {
	for delay := 50 * time.Millisecond; ; delay = min(2*delay, time.Second) {
		err := f()
		if err == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return err
		case <-time.After(delay):
		}
	}
}
