// Package tool holds what the Kafka-named tools share: their environment, the connection to a cluster, Java's
// exception names, and Java's formatting and ordering of values, on which the output of Kafka's tools depends.
package tool

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"time"
)

// KafkaVersion is the release whose options and output the tools have. --version prints it.
const KafkaVersion = "4.4.0"

// Env is the process as a tool sees it. Tests run tools in-process with their own.
type Env struct {
	Stdin          io.Reader
	Stdout, Stderr io.Writer // not buffered
	Getenv         func(key string) string

	// Dial, if set, opens all connections. It replaces both the host's network and TLS.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
}

// A Main runs a tool with the arguments after its name, and returns the exit code. ctx ends on SIGINT or SIGTERM.
type Main func(ctx context.Context, env *Env, args []string) int

// Host returns the environment of this process.
func Host() *Env {
	return &Env{Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr, Getenv: os.Getenv}
}

// Printf writes to standard output.
func (e *Env) Printf(format string, args ...any) { fmt.Fprintf(e.Stdout, format, args...) }

// Println writes a line to standard output.
func (e *Env) Println(line string) { fmt.Fprintln(e.Stdout, line) }

// Errorln writes a line to standard error.
func (e *Env) Errorln(line string) { fmt.Fprintln(e.Stderr, line) }

// Log writes a message to standard error in the layout of Kafka's tools. level is WARN or ERROR.
func (e *Env) Log(level, format string, args ...any) {
	fmt.Fprintf(e.Stderr, "[%s] %s %s\n", time.Now().Format("2006-01-02 15:04:05,000"), level, fmt.Sprintf(format, args...))
}

// Uncaught reports err as the JVM reports an exception that leaves main, without the stack. It returns exit code 1.
func (e *Env) Uncaught(err error) int {
	e.Errorln(`Exception in thread "main" ` + Trace(err))
	return 1
}

// Failed writes the message of err and then its trace to standard error, as most of Kafka's tools do before they exit.
// It returns exit code 1.
func (e *Env) Failed(err error) int {
	e.Errorln(Message(err))
	e.Errorln(Trace(err))
	return 1
}

// Unsupported reports an option of Kafka's tool that gregor's does not support, and returns exit code 1. advice says
// what to do instead.
func (e *Env) Unsupported(option, advice string) int {
	e.Errorln(option + " is not supported by gregor: " + advice)
	return 1
}
