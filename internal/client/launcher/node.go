package launcher

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/launch"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/web"
)

const (
	// quotedLines is the number of log lines in the error about a node.
	quotedLines = 15

	healthPollFirst = 2 * time.Millisecond
	healthPollMax   = 50 * time.Millisecond
)

// A node keeps its arguments, and so its directory and addresses, across its processes.
type node struct {
	id       int
	args     []string
	detached bool // see cluster.detached
	log      *log.Logger
	process  *process         // the latest one; nil before the first start
	ready    launch.Readiness // of the latest process that has served
}

// A process is one run of a node.
type process struct {
	cmd   *exec.Cmd
	input io.Closer

	serving chan struct{} // closed when ready is set
	ready   launch.Readiness
	exited  chan struct{} // closed when the whole output has been read, and cmd.ProcessState is set

	mu       sync.Mutex
	warnings []string // the last lines of the log that are not mere information
}

func (n *node) running() bool {
	if n.process == nil {
		return false
	}
	select {
	case <-n.process.exited:
		return false
	default:
		return true
	}
}

// start starts a process, and does not wait for it.
func (n *node) start(executable string, dir *launch.TempDir) error {
	cmd := exec.Command(executable, n.args...)
	cmd.Env = slices.DeleteFunc(os.Environ(), configuresAnotherBroker)
	dir.ShareWith(cmd)
	if n.detached {
		detach(cmd)
	}
	input, inputErr := cmd.StdinPipe()
	output, outputErr := cmd.StdoutPipe()
	logOutput, logErr := cmd.StderrPipe()
	err := errors.Join(inputErr, outputErr, logErr)
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return fmt.Errorf("cannot start node %d: %w", n.id, err)
	}
	p := &process{cmd: cmd, input: input, serving: make(chan struct{}), exited: make(chan struct{})}
	n.process = p
	go func() {
		if json.NewDecoder(output).Decode(&p.ready) == nil {
			close(p.serving)
		}
	}()
	go func() {
		p.copyLog(logOutput, n.log)
		_ = cmd.Wait() // the result is in ProcessState
		n.log.Printf("the process has ended (%v)", cmd.ProcessState)
		close(p.exited)
	}()
	return nil
}

// configuresAnotherBroker reports whether a variable of the developer's environment would make a test behave differently
// on their machine.
func configuresAnotherBroker(variable string) bool {
	name, _, _ := strings.Cut(variable, "=")
	return strings.HasPrefix(name, "KAFKA_") || name == "NOTIFY_SOCKET" || strings.HasPrefix(name, "GREGOR_") && name != launch.LogLevelVariable
}

func (p *process) copyLog(from io.Reader, to *log.Logger) {
	lines := bufio.NewReader(from)
	for {
		line, _ := lines.ReadString('\n')
		if line == "" {
			return
		}
		to.Print(line)
		if !strings.Contains(line, " level=INFO ") && !strings.Contains(line, " level=DEBUG ") {
			p.mu.Lock()
			p.warnings = append(p.warnings[max(len(p.warnings)+1-quotedLines, 0):], line)
			p.mu.Unlock()
		}
	}
}

// failure returns an error that ends with the node's latest warnings and errors.
func (n *node) failure(what string, cause any) error {
	n.process.mu.Lock()
	defer n.process.mu.Unlock()
	return errors.New(strings.TrimSpace(fmt.Sprintf("node %d %s (%v)\n%s", n.id, what, cause, strings.Join(n.process.warnings, ""))))
}

// awaitService waits until the node serves clients and its replicas are in sync, so that a test can stop the next node.
func (n *node) awaitService(ctx context.Context) error {
	p := n.process
	select {
	case <-p.serving:
	case <-p.exited:
		return n.failure("did not start", p.cmd.ProcessState)
	case <-ctx.Done():
		return n.failure("did not start", context.Cause(ctx))
	}
	n.ready = p.ready
	client := web.NewHTTPClient(p.ready.HTTPAddress, web.Access{})
	defer client.Close()
	var problem error
	_ = backoff.Retry(ctx, backoff.Exponential(healthPollFirst, healthPollMax), func() bool {
		problem = client.Get(ctx, "/health/rejoined", nil)
		return problem == nil || web.Unanswered(problem)
	})
	if problem != nil {
		return n.failure("did not become ready", problem)
	}
	return nil
}

// stop shuts the node down cleanly. It kills the node if ctx ends first.
func (n *node) stop(ctx context.Context) error {
	if !n.running() {
		return nil
	}
	n.process.input.Close()
	select {
	case <-n.process.exited:
		return nil
	case <-ctx.Done():
		n.kill()
		return n.failure("did not shut down, and was killed", context.Cause(ctx))
	}
}

func (n *node) kill() {
	if n.running() {
		n.log.Print("killing the process")
		_ = n.process.cmd.Process.Kill() // fails only if it has just ended
		<-n.process.exited
	}
}
