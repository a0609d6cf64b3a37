package main

import (
	"bufio"
	"cmp"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strconv"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A group is a consumer group of ordersTopic, with one member that commits when it stops.
type group struct {
	name  string
	start func(context.Context, *cluster) error
	stop  func(context.Context) error

	mu       sync.Mutex
	consumed map[int]bool
	err      error // the first violation or failure
}

// receive records the value of a consumed record.
func (g *group) receive(value string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	n, err := strconv.Atoi(value)
	switch {
	case err != nil:
		g.err = cmp.Or(g.err, fmt.Errorf("%s has consumed %q", g.name, value))
	case g.consumed[n]:
		g.err = cmp.Or(g.err, fmt.Errorf("%s has consumed order %d twice", g.name, n))
	}
	g.consumed[n] = true
}

func (g *group) fail(err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.err = cmp.Or(g.err, fmt.Errorf("%s: %w", g.name, err))
}

// await waits until the group has consumed the first n orders.
func (g *group) await(ctx context.Context, n int) error {
	return eventually(ctx, func() error {
		g.mu.Lock()
		defer g.mu.Unlock()
		if g.err != nil {
			return finalError{g.err}
		}
		for i := range n {
			if !g.consumed[i] {
				return fmt.Errorf("%s has not consumed order %d of %d", g.name, i, n)
			}
		}
		return nil
	})
}

func newFranzGroup() *group {
	g := &group{name: "franz-go", consumed: map[int]bool{}}
	g.start = func(_ context.Context, c *cluster) error {
		client := c.client(kgo.ConsumerGroup(g.name), kgo.ConsumeTopics(ordersTopic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
		polling, cancel := context.WithCancel(context.Background())
		var running sync.WaitGroup
		running.Go(func() {
			for polling.Err() == nil {
				fetches := client.PollFetches(polling)
				fetches.EachRecord(func(r *kgo.Record) { g.receive(string(r.Value)) })
				if err := fetches.Err(); err != nil && polling.Err() == nil {
					g.fail(err)
				}
			}
		})
		g.stop = func(ctx context.Context) error {
			cancel()
			running.Wait()
			defer client.Close()
			return client.CommitUncommittedOffsets(ctx)
		}
		return nil
	}
	return g
}

//go:embed consumer.py
var consumerScript string

func (s *suite) newLibrdkafkaGroup() *group {
	g := &group{name: "librdkafka", consumed: map[int]bool{}}
	g.start = func(_ context.Context, c *cluster) error {
		p, err := s.startProcess(g.receive, s.python, "-c", consumerScript, c.address, g.name, ordersTopic)
		g.stop = func(ctx context.Context) error { return cmp.Or(p.input.Close(), p.wait(ctx)) }
		return err
	}
	return g
}

// A jvm runs Applications.java.
type jvm struct {
	*process
	group *group
	done  chan struct{}
}

func (s *suite) startJVM() (j *jvm, err error) {
	j = &jvm{group: &group{name: "java", consumed: map[int]bool{}}, done: make(chan struct{}, 1)}
	j.group.start = func(ctx context.Context, c *cluster) error { return j.tell(ctx, "consume "+c.address) }
	j.group.stop = func(ctx context.Context) error { return j.tell(ctx, "stop-consuming") }
	j.process, err = s.startProcess(func(line string) {
		if line == "done" {
			j.done <- struct{}{}
		} else {
			j.group.receive(line)
		}
	}, s.java...)
	return j, err
}

var errJVMEnded = errors.New("the Java applications have failed; see the log")

// tell sends a command and waits until it is done.
func (j *jvm) tell(ctx context.Context, command string) error {
	if _, err := fmt.Fprintln(j.input, command); err != nil {
		return err
	}
	select {
	case <-j.done:
		return nil
	case <-j.ended:
		return errJVMEnded
	case <-ctx.Done():
		return fmt.Errorf("%s: %w", command, ctx.Err())
	}
}

// A process is a child process whose output is read line by line.
type process struct {
	cmd   *exec.Cmd
	input io.WriteCloser
	ended chan struct{}
	err   error // set before ended is closed
}

// killChildren kills the processes that are left, and waits for them.
func (s *suite) killChildren() {
	for _, p := range s.children {
		p.cmd.Process.Kill()
		<-p.ended
	}
}

func (s *suite) startProcess(each func(line string), command ...string) (*process, error) {
	p := &process{cmd: exec.Command(command[0], command[1:]...), ended: make(chan struct{})}
	p.cmd.Stderr = os.Stderr
	input, errInput := p.cmd.StdinPipe()
	output, errOutput := p.cmd.StdoutPipe()
	if err := cmp.Or(errInput, errOutput, p.cmd.Start()); err != nil {
		return nil, err
	}
	p.input, s.children = input, append(s.children, p)
	go func() {
		defer close(p.ended)
		for lines := bufio.NewScanner(output); lines.Scan(); {
			each(lines.Text())
		}
		p.err = p.cmd.Wait()
	}()
	return p, nil
}

func (p *process) wait(ctx context.Context) error {
	select {
	case <-p.ended:
		return p.err
	case <-ctx.Done():
		return fmt.Errorf("%s does not exit: %w", p.cmd.Path, ctx.Err())
	}
}
