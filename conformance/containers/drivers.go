//go:build linux

package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// driverCases returns a case for each mode of the programs in testdata/drivers, which are installed in dir.
//
// A driver takes a mode and an image name. It starts a container with a Testcontainers module, prints "bootstrap" and the
// address, and stops the container when its standard input ends.
func (s *suite) driverCases(dir string) []testCase {
	commands := map[string][]string{
		"java":   {"java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", "lib/*:.", "Driver"},
		"go":     {"./driver"},
		"python": {"venv/bin/python", "driver.py"},
		"node":   {"./node", "driver.mjs"},
	}
	const release, kraftTag = "gregor:0.1.0", "gregor:8.0.0" // some modules compare the tag with Confluent's versions
	var cases []testCase
	for _, d := range []struct {
		language, mode, image string
		client                client
	}{
		{"java", "apache", release, client{}},
		{"java", "confluent", release, client{}},
		{"java", "old", release, client{}},
		{"java", "old-kraft", kraftTag, client{}},
		{"go", "default", release, client{}},
		{"python", "default", release, client{}},
		{"python", "kraft", kraftTag, client{}},
		{"node", "default", release, client{}},
		{"node", "ports", release, client{}},
		{"node", "kraft", kraftTag, client{}},
		{"node", "sasl-ssl", kraftTag, client{TLS: true, SASL: "SCRAM-SHA-512", User: "app", Password: "app-secret"}},
	} {
		cases = append(cases, testCase{"the real module for " + d.language + ": " + d.mode, func(ctx context.Context) error {
			// Without a wait strategy from the test, the module for Node 12.2.0 waits only for its own "Waiting for script".
			// It then returns before any image has started a broker, and relies on the client's retries.
			returnsEarly := d.language == "node" && d.mode != "ports"
			command := slices.Concat(commands[d.language], []string{d.mode, d.image})
			return s.testDriver(ctx, filepath.Join(dir, d.language), command, d.client, returnsEarly)
		}})
	}
	return cases
}

func (s *suite) testDriver(ctx context.Context, dir string, command []string, c client, returnsEarly bool) error {
	home, err := os.MkdirTemp(s.dir, "home")
	if err != nil {
		return err
	}
	socket := filepath.Join(home, "docker.sock")
	e, err := newEngine(s.image, socket)
	if err != nil {
		return err
	}
	defer e.close()

	// A module that dislikes DOCKER_HOST looks for other engines. The driver cannot reach any, because it has an empty
	// /run, an empty home directory, and the network namespace of the sandbox.
	cmd := exec.CommandContext(ctx, "unshare", slices.Concat([]string{"--mount", "sh", "-c", `mount -t tmpfs tmpfs /run && exec "$@"`, "sh"}, command)...)
	cmd.Dir, cmd.Env = dir, []string{
		"PATH=" + os.Getenv("PATH"), "HOME=" + home, "JAVA_TOOL_OPTIONS=-Duser.home=" + home, "SECRETS=" + filepath.Join(s.dir, "secrets"),
		"DOCKER_HOST=unix://" + socket, "TESTCONTAINERS_RYUK_DISABLED=true", "TESTCONTAINERS_CHECKS_DISABLE=true",
		"TESTCONTAINERS_HOST_OVERRIDE=localhost", "TESTCONTAINERS_CONNECTION_MODE=docker_host",
	}
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	stdin, inErr := cmd.StdinPipe()
	stdout, outErr := cmd.StdoutPipe()
	if err := errors.Join(inErr, outErr, e.network.Enter(cmd.Start)); err != nil {
		return err
	}
	err = errors.New("the driver printed no address")
	for lines := bufio.NewScanner(stdout); lines.Scan(); {
		if address, ok := strings.CutPrefix(lines.Text(), "bootstrap "); ok {
			err = nil
			if returnsEarly {
				err = e.waitHealthy(ctx)
			}
			if err == nil {
				err = connection{c, strings.TrimPrefix(address, "PLAINTEXT://"), e.network.Dial, s.secrets}.verify(ctx, "test", 0)
			}
			stdin.Close()
		}
	}
	if err = errors.Join(err, cmd.Wait()); err != nil {
		return fmt.Errorf("%w\n%s%s", err, &stderr, e.transcript())
	}
	if s.verbose {
		log.Printf("== %s\n%s", command, e.transcript())
	}
	return nil
}
