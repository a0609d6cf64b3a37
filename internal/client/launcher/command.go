package launcher

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"strings"
	"syscall"

	"golang.org/x/term"

	"github.com/gregor-kafka/gregor/internal/support/human"
)

// ErrCannotExecute means that the cluster has started, but the command has not.
var ErrCannotExecute = errors.New("cannot execute the command")

// Interrupted is the exit code of a command that SIGINT has ended.
const Interrupted = 128 + int(syscall.SIGINT)

// logLinesShown limits the brokers' log after a failure, so that the command's own report stays in sight.
const logLinesShown = 50

// RunCommand runs cmd beside a new cluster, and returns its exit code as a shell reports it. The variables in alsoNamed get the
// bootstrap servers too. ctx only interrupts the cluster's startup, because later signals are for the command.
func RunCommand(ctx context.Context, executable string, o Options, cmd *exec.Cmd, alsoNamed []string) (code int, err error) {
	c := &cluster{executable: executable, detached: true} // the command may need the brokers for its own cleanup
	defer func() { err = errors.Join(err, c.close()) }()
	startup, cancel := context.WithTimeoutCause(ctx, requestTimeout, fmt.Errorf("the startup took longer than %v", requestTimeout))
	defer cancel()
	if err := c.create(startup, o); err != nil {
		return 0, err
	}
	cmd.Env = append(os.Environ(), c.variables(alsoNamed)...)
	if code, err = runWithSignals(ctx, cmd); err == nil && code != 0 && code != Interrupted {
		c.showLog(cmd.Stderr, code)
	}
	return code, err
}

// variables returns what tells a command about the cluster.
func (c *cluster) variables(alsoNamed []string) (list []string) {
	ready := c.readiness()
	set := func(name, value string) {
		if value != "" {
			list = append(list, name+"="+value)
		}
	}
	for _, name := range append([]string{"KAFKA_BOOTSTRAP_SERVERS", "GREGOR_BROKER"}, alsoNamed...) {
		set(name, ready.BootstrapServers)
	}
	for name, addresses := range ready.Listeners {
		set("KAFKA_BOOTSTRAP_SERVERS_"+name, addresses)
	}
	set("SCHEMA_REGISTRY_URL", ready.RegistryURL)
	set("GREGOR_SCHEMA_REGISTRY", ready.RegistryURL)
	set("KAFKA_CA_FILE", ready.CAFile)
	set("KAFKA_CLIENT_CERT_FILE", ready.ClientCertFile)
	return list
}

// runWithSignals runs cmd, and passes on the signals that ask a process to end.
func runWithSignals(ctx context.Context, cmd *exec.Cmd) (code int, _ error) {
	signals := make(chan os.Signal, 4)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM, syscall.SIGQUIT)
	if !signal.Ignored(syscall.SIGHUP) { // under nohup, the command must inherit that
		signal.Notify(signals, syscall.SIGHUP)
	}
	defer signal.Stop(signals)
	if err := ctx.Err(); err != nil { // an earlier signal
		return 0, err
	}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	endWithThread(cmd)
	if err := cmd.Start(); err != nil {
		return 0, fmt.Errorf("%w: %w", ErrCannotExecute, err)
	}
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	for {
		select {
		case s := <-signals:
			if !comesFromTerminal(s) {
				_ = cmd.Process.Signal(s) // fails only if it has just ended
			}
		case err := <-ended:
			if cmd.ProcessState == nil {
				return 0, err
			}
			return shellCode(cmd.ProcessState), nil
		}
	}
}

// comesFromTerminal reports whether the command has got the signal too. Many programs skip their cleanup after a second Ctrl-C.
func comesFromTerminal(s os.Signal) bool {
	fromKeyboard := s == os.Interrupt || s == syscall.SIGQUIT
	return fromKeyboard && term.IsTerminal(int(os.Stdin.Fd()))
}

func shellCode(state *os.ProcessState) int {
	if status, ok := state.Sys().(syscall.WaitStatus); ok && status.Signaled() {
		return 128 + int(status.Signal())
	}
	return state.ExitCode()
}

func (c *cluster) showLog(to io.Writer, code int) {
	text, err := os.ReadFile(c.logFile.Name())
	if err != nil {
		fmt.Fprintln(to, "gregor:", err)
		return
	}
	lines := strings.SplitAfter(strings.TrimSuffix(string(text), "\n"), "\n")
	lines = lines[max(0, len(lines)-logLinesShown):]
	fmt.Fprintf(to, "gregor: the command has exited with %d. The brokers' log ends with:\n%s\n", code, human.PrintableLines(strings.Join(lines, "")))
}
