// Package launcher implements gregor launch, through which the test libraries of other languages run a temporary cluster,
// and gregor run.
// docs/testing-with-gregor.md describes the protocol.
//
// Each node is a child process, so that a test can really kill it. The launcher owns everything that must survive a
// node and end with the test: the ports, the directory and the log. A node reads a pipe from the launcher, and shuts
// down when that ends.
package launcher

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/gregor-kafka/gregor/internal/launch"
)

const (
	requestTimeout  = time.Minute
	requestBytesMax = 4 << 20
)

// Run responds to the requests in the input until the request exit, the end of the input, the end of ctx or the exit of the
// parent process. It leaves no process or file behind. executable is the gregor binary.
func Run(ctx context.Context, executable string, in io.Reader, out io.Writer) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	cancelWithParent(ctx, cancel)
	c := &cluster{executable: executable}
	responses := json.NewEncoder(out)
	err := serve(ctx, c, readRequests(ctx, in), responses)
	err = errors.Join(err, c.close())
	_ = responses.Encode(resultOf(err)) // after the cleanup, so that it means that nothing is left; the reader may be gone
	return err
}

// A result is a response without a ready line.
type result struct {
	Error string `json:"error,omitempty"`
}

func resultOf(err error) result {
	if err == nil {
		return result{}
	}
	return result{err.Error()}
}

// serve writes all responses except the last.
func serve(ctx context.Context, c *cluster, requests <-chan request, responses *json.Encoder) error {
	for first := true; ; first = false {
		var r request
		select {
		case r = <-requests:
		case <-ctx.Done():
			return errors.New("the launcher was interrupted, or its parent process has exited")
		}
		if r.Action == actionExit {
			return r.err
		}
		err := handle(ctx, c, r, first)
		switch {
		case err == nil:
			err = responses.Encode(c.readiness())
		case !first:
			err = responses.Encode(resultOf(err))
		}
		if err != nil {
			return err
		}
	}
}

func handle(ctx context.Context, c *cluster, r request, first bool) error {
	if r.err != nil {
		return r.err
	}
	if first != (r.Action == actionCreate) {
		return errors.New(`the first request, and no other, must have the action "create"`)
	}
	ctx, cancel := context.WithTimeoutCause(ctx, requestTimeout, fmt.Errorf("%s took longer than %v", r.Action, requestTimeout))
	defer cancel()
	nodes, err := c.selectNodes(r.Node)
	if err != nil {
		return err
	}
	switch r.Action {
	case actionCreate:
		if r.Nodes != nil && *r.Nodes == 0 { // the options take that for the default
			return fmt.Errorf("nodes is 0: want 1 to %d", launch.ClusterMax)
		}
		return c.create(ctx, r.options())
	case actionCreateTopics:
		return c.createTopics(ctx, r.Topics)
	case actionKill:
		c.kill(nodes)
		return nil
	case actionStop:
		return c.stop(ctx, nodes)
	case actionRestart:
		if err := c.stop(ctx, nodes); err != nil {
			return err
		}
	}
	return c.start(ctx, nodes)
}

// readRequests delivers a request for each line, and the request exit at the end of the input.
func readRequests(ctx context.Context, in io.Reader) <-chan request {
	requests := make(chan request)
	deliver := func(r request) {
		select {
		case requests <- r:
		case <-ctx.Done():
		}
	}
	go func() {
		lines := bufio.NewScanner(in)
		lines.Buffer(nil, requestBytesMax)
		for ctx.Err() == nil && lines.Scan() {
			if len(bytes.TrimSpace(lines.Bytes())) > 0 {
				deliver(parseRequest(lines.Bytes()))
			}
		}
		err := lines.Err()
		if errors.Is(err, bufio.ErrTooLong) {
			err = fmt.Errorf("a request is longer than %d bytes", requestBytesMax)
		}
		deliver(request{Action: actionExit, err: err})
	}()
	return requests
}
