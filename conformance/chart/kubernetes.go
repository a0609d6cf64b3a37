//go:build linux

package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
)

// options are the flags of the command.
type options struct {
	checkout, tools, archive, releases string
	kubeconfig, image                  string
	long                               bool
}

func (o options) program(name string) string { return filepath.Join(o.tools, "kubernetes/bin", name) }

// A kubernetes is the Kubernetes cluster of -kubeconfig, or else one that is started when a check first needs it.
type kubernetes struct {
	options
	controller string // the version of the StatefulSet controller; "" for the cluster's own

	starting sync.Once
	err      error
	node     *exec.Cmd // node.sh; nil with -kubeconfig
	input    io.Closer // ends node.sh
	pid      string    // of a process in the node's namespaces
	state    string    // the node's directory
}

// suffix tells the names of checks on different clusters apart.
func (k *kubernetes) suffix() string {
	if k.controller == "" {
		return ""
	}
	return ", with the StatefulSet controller of " + k.controller
}

// in returns a check that runs a scenario in a namespace of its own.
func (k *kubernetes) in(name string, scenario func(*cluster)) func() {
	return func() {
		k.starting.Do(func() {
			if k.kubeconfig == "" {
				k.err = k.start()
			}
		})
		try(k.err)
		runCluster(k, fmt.Sprintf("gregor-test-%s-%d", name, os.Getpid()), scenario)
	}
}

func (k *kubernetes) start() (err error) {
	if k.state, err = os.MkdirTemp("", "gregor-node-"); err != nil {
		return err
	}
	node := exec.Command(filepath.Join(k.checkout, "conformance/chart/node.sh"), k.state, k.archive)
	if k.long {
		images, err := filepath.Glob(filepath.Join(k.releases, "*.tar"))
		if err != nil {
			return err
		}
		node.Args = append(node.Args, images...)
	}
	node.Env, node.Stderr = append(os.Environ(), "TOOLS="+k.tools, "STATEFULSET_CONTROLLER="+k.controller), os.Stderr
	input, inputErr := node.StdinPipe()
	output, outputErr := node.StdoutPipe()
	if err := errors.Join(inputErr, outputErr); err != nil {
		return err
	}
	if err := node.Start(); err != nil {
		return err
	}
	k.node, k.input = node, input
	line, err := bufio.NewReader(output).ReadString('\n')
	if err != nil {
		return fmt.Errorf("the Kubernetes node has not started: %w", err)
	}
	k.pid, k.kubeconfig, k.image = strings.TrimSpace(line), filepath.Join(k.state, "kubeconfig"), "gregor:dev"
	return nil
}

// stop ends the node with all its pods, if it was started.
func (k *kubernetes) stop() {
	if k.node == nil {
		return
	}
	if err := errors.Join(k.input.Close(), k.node.Wait()); err != nil {
		fmt.Fprintln(os.Stderr, "node.sh:", err)
	}
}

// reaching returns a command line that runs a program where it reaches the API server.
func (k *kubernetes) reaching(args ...string) []string {
	if k.node == nil {
		return args
	}
	return append([]string{"nsenter", "--net", "--target", k.pid}, args...)
}

// growVolume does what a storage driver does after a claim was enlarged, for a volume of the class small.
func (k *kubernetes) growVolume(name string) {
	out, err := exec.Command("nsenter", "--user", "--mount", "--target", k.pid,
		"mount", "--options-source", "disable", "-o", "remount,size=600m", filepath.Join(k.state, "volumes", name)).CombinedOutput()
	require(err == nil, "enlarging %s: %v: %s", name, err, out)
}
