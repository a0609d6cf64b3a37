package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	stepTimeout  = 2 * time.Minute
	retryTimeout = 30 * time.Second
	slowStep     = 5 * time.Second
)

// A side is a cluster and a directory, with the tools of either Kafka or gregor.
type side struct {
	*harness
	index      int // 0 for Kafka's tools, 1 for gregor's
	vars       map[string]string
	nodes      []*process
	background map[string]running
}

// runSection runs the steps on both sides. A failed preparation ends the section.
func (h *harness) runSection(ctx context.Context, steps []*step) {
	indexes := []int{0, 1}
	switch {
	case h.show:
		indexes = []int{0}
	case h.replay:
		indexes = []int{1}
	}
	sides := make([]*side, len(indexes))
	for i, index := range indexes {
		sides[i] = &side{harness: h, index: index, vars: map[string]string{}, background: map[string]running{}}
		defer sides[i].close()
	}
	for _, s := range steps {
		if ctx.Err() != nil {
			return
		}
		start := time.Now()
		results, err := h.runStep(ctx, sides, s)
		for end := time.Now().Add(retryTimeout); err != nil && s.retry && time.Now().Before(end) && ctx.Err() == nil; {
			time.Sleep(100 * time.Millisecond)
			results, err = h.runStep(ctx, sides, s)
		}
		if took := time.Since(start); took > slowStep {
			h.mu.Lock()
			fmt.Fprintf(h.out, "slow %s.txt:%d took %v\n", s.file, s.line, took.Round(time.Second))
			h.mu.Unlock()
		}
		s.passed = err == nil
		if h.record && s.hasRecording() {
			s.recorded = results[0]
		}
		if err != nil || s.compared() {
			h.report(s, results, err)
		}
		if err != nil && !s.compared() {
			return
		}
	}
}

// compared reports whether the results of the two sides are compared.
func (s *step) compared() bool {
	return s.background == "" && (s.verb == "$" || s.verb == "java" || s.verb == "sh" || s.verb == "interrupt")
}

// runStep runs a step on all sides concurrently, and checks the results.
func (h *harness) runStep(ctx context.Context, sides []*side, s *step) ([]result, error) {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	results, errs := make([]result, len(sides)), make([]error, len(sides))
	var wg sync.WaitGroup
	for i, side := range sides {
		wg.Go(func() {
			r, err := side.run(ctx, s)
			errs[i] = errors.Join(err, side.capture(s, r))
			results[i] = normalize(s, r, side.vars)
		})
	}
	wg.Wait()
	err := errors.Join(errs...)
	switch {
	case s.background != "" || !s.compared() && s.verb != "gregor":
		return nil, err
	case h.replay:
		pair, problem := checkReplay(s, results[0])
		return pair, cmp.Or(err, problem)
	case err != nil:
		return results, err
	}
	return results, check(s, results)
}

func (d *side) run(ctx context.Context, s *step) (result, error) {
	words, _ := splitWords(s.rest, d.vars) // checked by validate
	stdin := s.stdin(d.vars)
	switch s.verb {
	case "cluster":
		return result{}, d.startCluster(ctx, words[0], s)
	case "node":
		return result{}, d.controlNode(ctx, words[0], words[1])
	case "file":
		path := filepath.Join(d.vars["DIR"], words[0])
		return result{}, errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(stdin), 0o644))
	case "topic":
		return result{}, d.createTopic(ctx, words[0], words[1], words[2:])
	case "produce":
		return result{}, d.produce(ctx, words[0], settings(words[1:]), stdin)
	case "commit":
		return result{}, d.commit(ctx, words[0], words[1:])
	case "streams":
		return result{}, d.controlStreams(ctx, words)
	case "interrupt":
		command := d.background[words[0]]
		if command == nil {
			return result{}, fmt.Errorf("no background step is named %s", words[0])
		}
		delete(d.background, words[0])
		command.interrupt()
		return command.wait(ctx)
	}
	command, err := d.start(s, words, stdin)
	if err != nil {
		return result{}, err
	}
	if s.background != "" {
		d.background[s.background] = command
		return result{}, nil
	}
	return command.wait(ctx)
}

// start starts the command of a step.
func (d *side) start(s *step, words []string, stdin string) (running, error) {
	var cmd *exec.Cmd
	switch {
	case s.verb == "sh":
		cmd = exec.Command("bash", "-c", s.rest)
	case s.verb == "gregor":
		cmd = exec.Command(d.gregor, words...)
	case s.verb == "$" && d.index == 1, d.replay:
		cmd = &exec.Cmd{Path: d.gregor, Args: words}
	case s.process:
		cmd = d.jvm.separate(words)
	default:
		dir, err := d.newDir()
		if err != nil {
			return nil, err
		}
		return d.jvm.start(dir, words, stdin)
	}
	cmd.Dir, cmd.Stdin, cmd.Env = d.vars["DIR"], strings.NewReader(stdin), environment()
	if s.verb == "sh" || s.verb == "gregor" {
		cmd.Env = append(cmd.Env, "GREGOR_BROKER="+d.vars["BROKER"])
	}
	if s.verb == "sh" {
		for name, value := range d.vars {
			cmd.Env = append(cmd.Env, name+"="+value)
		}
	}
	return startProcess(cmd)
}

// environment returns the environment for commands and nodes, without the user's settings that would change results.
func environment() []string {
	env := slices.DeleteFunc(os.Environ(), func(entry string) bool {
		return strings.HasPrefix(entry, "GREGOR_") || strings.HasPrefix(entry, "KAFKA_") || strings.HasPrefix(entry, "CLUSTER_ID=")
	})
	return append(env, "TZ=UTC", "LC_ALL=C")
}

// capture applies the set modifiers.
func (d *side) capture(s *step, r result) error {
	for name, re := range s.sets {
		match := re.FindStringSubmatch(r.String())
		if len(match) < 2 {
			return fmt.Errorf("%s: no match with a group for $%s", sideName(d.index), name)
		}
		d.vars[name] = match[1]
	}
	return nil
}

func (d *side) close() {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	for _, command := range d.background {
		command.interrupt()
	}
	for _, command := range d.background {
		_, _ = command.wait(ctx) // the results are not compared
	}
	for _, node := range d.nodes {
		node.kill()
	}
}

func settings(words []string) map[string]string {
	m := map[string]string{}
	for _, word := range words {
		key, value, _ := strings.Cut(word, "=")
		m[key] = value
	}
	return m
}
